package reapi

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"

	"gavel/api/client"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/testkit/farmtest"
)

// withToken sends a token with each call.
type withToken string

func (withToken) RequireTransportSecurity() bool { return false }
func (t withToken) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{"authorization": "Bearer " + strings.TrimSpace(string(t))}, nil
}

// onPool executes a command that prints a word, with the platform property Pool.
func (r *remote) onPool(t *testing.T, pool, word string, test bool) (*repb.ExecuteResponse, error) {
	c := &repb.Command{Arguments: []string{"/bin/sh", "-c", "echo " + word}}
	if test {
		c.EnvironmentVariables = []*repb.Command_EnvironmentVariable{{Name: "TEST_SRCDIR", Value: "."}, {Name: "TEST_TMPDIR", Value: "."}}
	}
	d, err := r.put(t.Context(), c)
	if err == nil {
		platform := &repb.Platform{Properties: []*repb.Platform_Property{{Name: "Pool", Value: pool}, {Name: "dockerNetwork", Value: "standard"}}}
		d, err = r.put(t.Context(), &repb.Action{CommandDigest: d, InputRootDigest: r.root, Platform: platform})
	}
	if err != nil {
		return nil, err
	}
	answer, err := r.run(t.Context(), d)
	if err == nil && answer.Status.GetCode() != 0 {
		err = fmt.Errorf("%v", answer.Status)
	}
	return answer, err
}

func TestRoutesAndTestsOnceOnEveryWayIn(t *testing.T) {
	f := farmtest.New(t, "--private", "--workers", "4", "--coordinators", "1", "--tests", "once")
	code, token, said := farmtest.Call(t.Context(), "keys", "token", "--farm", f.Dir, "--validators", "1", "--tests", "once")
	if code != 0 {
		t.Fatal(said)
	}
	ways := map[string]*remote{
		"local": dial(t, f.File().Endpoints[0]),
		"token": dial(t, f.File().Endpoints[0], grpc.WithPerRPCCredentials(withToken(token))),
		"proxy": dial(t, f.Proxy("--validators", "1", "--tests", "once")),
	}
	for way, r := range ways {
		if _, err := r.onPool(t, "gpu", way, false); !strings.Contains(fmt.Sprint(err), "gavel platform set Pool=gpu") {
			t.Errorf("%s, before the table has the row: %v", way, err)
		}
	}
	gpu := []string{"worker-2", "worker-4"}
	f.Cli(0, "worker", "kind", gpu[0], gpu[1], "gpu")
	f.Cli(0, "platform", "set", "Pool=gpu", "kind=gpu")
	for way, r := range ways {
		for test, runs := range map[bool]int{false: 2, true: 1} {
			answer, err := r.onPool(t, "gpu", way, test)
			if err != nil || !strings.Contains(answer.Message, "no network") {
				t.Fatalf("%s: %v, with the message %q", way, err, answer.GetMessage())
			}
			id, _, _ := pipeline.BuildOf(answer.Result.ExecutionMetadata.Worker)
			var b client.Report
			args := []string{"status", fmt.Sprintf("%x", id)}
			if way == "local" {
				args = append(args, "--key", filepath.Join(f.Dir, "keys", "local"))
			}
			f.Ask(&b, args...)
			ran := append([]client.Seat{{Worker: b.Winner}}, b.Validators...)
			for _, a := range ran {
				if !slices.Contains(gpu, a.Worker) {
					t.Errorf("%s: %s has run the action", way, a.Worker)
				}
			}
			if again, err := r.onPool(t, "gpu", way, test); len(ran) != runs || !again.GetCachedResult() {
				t.Errorf("%s, test %t: %d runs, want %d; the second time %v, %v", way, test, len(ran), runs, again, err)
			}
		}
	}
	farmtest.Eventually(t, func() bool { // workers name their memory soon after their start
		_, _, said = farmtest.Call(t.Context(), "platform", "limits", "--memory", "15TiB", "--farm", f.Dir)
		return strings.Contains(said, "no worker has")
	}, "a default memory that no worker has is taken")
	f.Cli(0, "platform", "limits", "--memory", "1GiB")
	f.Cli(0, "platform", "unset", "Pool=gpu")
	var list struct {
		MemoryBytes int64 `json:"memory_bytes"`
		Rows        []struct{ Default bool }
	}
	f.Ask(&list, "platform", "list")
	if list.MemoryBytes != 1<<30 || !list.Rows[0].Default {
		t.Errorf("the default memory is %d bytes, and the first row is %+v", list.MemoryBytes, list.Rows[0])
	}
	f.Audits()
}
