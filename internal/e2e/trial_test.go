package e2e

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"gavel/api/client"
	"gavel/internal/protocol/trialfarm"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/machineneeds"
)

// withoutNamespaces starts a program as root of an ordinary container, whose native sandbox does not start.
var withoutNamespaces = []string{"setpriv", "--bounding-set", "-sys_admin", "--inh-caps", "-sys_admin"}

// capabilitiesAs asks a server for its capabilities, over a connection of another user of this machine.
func capabilitiesAs(t *testing.T, uid int, address string) error {
	t.Helper()
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithContextDialer(farmtest.DialAs(uid)))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_, err = repb.NewCapabilitiesClient(conn).GetCapabilities(t.Context(), &repb.GetCapabilitiesRequest{})
	return err
}

func TestAFarmWithoutNamespacesServesOnlyItsOwner(t *testing.T) {
	machineneeds.Root(t)
	f := farmtest.NewWrapped(t, withoutNamespaces, "--private", "--coordinators", "1", "--workers", "3")
	if said := f.Said.String(); !strings.Contains(said, "the weaker sandbox process") || !strings.Contains(said, "To get it, ") {
		t.Errorf("gavel up names neither the sandbox nor the change:\n%s", said)
	}
	if r := f.Submit(farmtest.Honest).Report(client.ExitDone); r.Verdict != "agreed" || f.Kind(r.Winner) != "process" {
		t.Errorf("a build: %+v", r)
	}
	for _, address := range []string{f.File().Endpoints[0], f.Proxy()} {
		if err := capabilitiesAs(t, 0, address); err != nil {
			t.Errorf("the owner at %s: %v", address, err)
		}
		if err := capabilitiesAs(t, 4711, address); status.Code(err) != codes.PermissionDenied {
			t.Errorf("another user at %s: %v", address, err)
		}
	}

	project := t.TempDir()
	if err := os.WriteFile(filepath.Join(project, "gavel.toml"), []byte("[jobs.build]\ncommand = 'date >out'\noutputs = ['out']\n[release]\njobs = ['build']\nfarm = '"+
		strings.Repeat("ab", 32)+"'\naccount = '"+strings.Repeat("cd", 32)+"'\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	commit := exec.Command("sh", "-c", "git init -q && git add . && git -c user.name=a -c user.email=a@example.org commit -qm a && git tag v1")
	commit.Dir = project
	if commit.Run() != nil {
		t.Fatal("git makes no commit")
	}
	t.Chdir(project)
	t.Setenv("GAVEL_FARM", f.Dir)
	fresh := t.TempDir()
	if err := os.WriteFile(filepath.Join(fresh, "Makefile"), []byte("out:\n\ttouch out\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	_, _, said := farmtest.Call(t.Context(), "init", "--write", "--output", "out", fresh)
	if jobs, err := os.ReadFile(filepath.Join(fresh, "gavel.toml")); err != nil || strings.Contains(string(jobs), "[release]") || !strings.Contains(said, "takes no releases") {
		t.Errorf("gavel init has written %q (%v), and said: %s", jobs, err, said)
	}
	for lacks, args := range map[string]string{
		"images":         "submit --image debian . -- true",
		"variation":      "submit --vary=clock --output out . -- touch out",
		"releases":       "release",
		"other machines": "cluster invite --worker --operator acme",
	} {
		if code, _, said := farmtest.Call(t.Context(), strings.Fields(args)...); code != client.ExitUsage || !strings.Contains(said, "weaker sandbox, so it takes no "+lacks) {
			t.Errorf("gavel %s: exit status %d: %s", args, code, said)
		}
	}
}

// Only a new farm on loopback falls back, and only if its owner has not chosen a sandbox.
func TestNoOtherFarmFallsBackToTheWeakSandbox(t *testing.T) {
	machineneeds.Root(t)
	small := []string{"--private", "--coordinators", "1", "--workers", "3"}
	existing := farmtest.New(t, small...)
	existing.Cli(client.ExitDone, "pool", "create", "weak", "--lane", "spot", "--own", "--class", trialfarm.Class)
	code, _, said := farmtest.Call(t.Context(), "worker", "--config", filepath.Join(existing.Dir, "worker-1", "worker-1.json"), "--dir", t.TempDir(), "--pool", "weak", "--sandbox", trialfarm.Sandbox)
	if code == client.ExitDone || !strings.Contains(said, "too weak for other people's builds") {
		t.Errorf("a weak worker in a later pool of its class: exit status %d: %s", code, said)
	}
	existing.Stop()
	for name, args := range map[string][]string{
		"an existing farm":   {"--dir", existing.Dir},
		"a chosen sandbox":   {"--dir", t.TempDir(), "--listen", "127.0.0.1:0", "--sandbox", "native"},
		"for other machines": {"--dir", t.TempDir(), "--listen", "0.0.0.0:0"},
	} {
		ctx, cancel := context.WithTimeout(t.Context(), farmtest.FarmTimeout)
		defer cancel()
		up := farmtest.Play(ctx, slices.Concat([]string{"up"}, args, small)...)
		wrapped := exec.CommandContext(ctx, withoutNamespaces[0], slices.Concat(withoutNamespaces[1:], up.Args)...)
		wrapped.Env = up.Env
		said, err := wrapped.CombinedOutput()
		if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != client.ExitFailed || !strings.Contains(string(said), "the sandbox native does not start here") {
			t.Errorf("%s: %v\n%s", name, err, said)
		}
	}
}
