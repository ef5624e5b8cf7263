package reapi

import (
	"path/filepath"
	"strings"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
)

// The owner learns values, its team names, and another account nothing.
func TestWhoLearnsWhyItRanAgain(t *testing.T) {
	f := farmtest.New(t, "--private", "--workers", "3", "--coordinators", "1")
	r := dial(t, f.Proxy())
	key := func(name string) string { return filepath.Join(f.Dir, "keys", name) }
	for _, name := range []string{"first", "second"} {
		m, _ := proto.Marshal(&repb.RequestMetadata{ToolInvocationId: name + "-run", TargetId: "//:a"})
		ctx := metadata.AppendToOutgoingContext(t.Context(), "build.bazel.remote.execution.v2.requestmetadata-bin", string(m))
		d, err := r.action(ctx, name+"-secret", 0)
		if err == nil {
			_, err = r.run(ctx, d)
		}
		if err != nil {
			t.Fatal(err)
		}
		farmtest.Eventually(t, func() bool {
			code, _, _ := farmtest.Call(t.Context(), "explain", name+"-run", "--farm", f.Dir)
			return code == client.ExitDone
		}, "the farm does not hear of the %s invocation", name)
	}
	if said := f.Cli(client.ExitDone, "explain", "--key", key("requester")); !strings.Contains(said, "1 action ran again because argument") || !strings.Contains(said, "second-secret") {
		t.Errorf("the owner is told: %s", said)
	}
	f.Cli(client.ExitUsage, "explain", "second-run", "--key", key("local"))
	f.Cli(client.ExitDone, "team", "set", "web", "local", "requester")
	if said := f.Cli(client.ExitDone, "explain", "second-run", "--json", "--key", key("local")); !strings.Contains(said, "an argument changed") || strings.Contains(said, "secret") {
		t.Errorf("the team is told: %s", said)
	}

	a, b := f.Submit("echo a >out").Report(client.ExitDone).Build, f.Submit("echo b >out").Report(client.ExitDone).Build
	if said := f.Cli(client.ExitDone, "explain"); !strings.Contains(said, "This build ran again because build.sh changed") {
		t.Errorf("about the newest build: %s", said)
	}
	if said := f.Cli(client.ExitFailed, "diff", a[:8], b); !strings.Contains(said, "build.sh changed") || !strings.Contains(said, `"a\n" / "b\n"`) {
		t.Errorf("gavel diff: %s", said)
	}
	f.Cli(client.ExitUsage, "explain", b, "--key", key("local"))
	f.Cli(client.ExitUsage, "diff", a, b, "--key", key("local"))
}
