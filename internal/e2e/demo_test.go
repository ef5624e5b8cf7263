package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"gavel/cmd/gavel/up"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/machineneeds"
)

// demoBinary is a copy of this binary, which plays gavel, where every user can run it.
func demoBinary(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "gavel-demo-test-") // t.TempDir is for its owner alone
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	binary := filepath.Join(dir, "gavel")
	program, err := os.ReadFile(os.Args[0])
	if err = errors.Join(err, os.Chmod(dir, 0o755), os.WriteFile(binary, program, 0o755)); err != nil {
		t.Fatal(err)
	}
	return binary
}

// demoRuns runs a demo whose first build is project, and checks everything in its JSON.
func demoRuns(t *testing.T, project string, argv []string, env ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), up.DemoTimeout+time.Minute)
	defer cancel()
	c := exec.CommandContext(ctx, argv[0], argv[1:]...)
	c.Env = append(append(os.Environ(), farmtest.PlayVariable+"=1"), env...)
	c.Dir = "/"
	var out, story bytes.Buffer
	c.Stdout, c.Stderr = &out, &story
	if err := c.Run(); err != nil {
		t.Fatalf("%q: %v\n%s", argv, err, &story)
	}
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	if err := demoJSON([]byte(lines[len(lines)-1])); err != nil {
		t.Errorf("%v\n%s\n%s", err, lines[len(lines)-1], &story)
	}
	for _, want := range []string{"Build 1 of 3: " + project + ",", "Vickrey", "the leader of Raft, while the build is", "has caught up", "slashed", "All as promised", "worker-8 → treasury", "escrow → requester", "\n  verified, but its command is the requester's: release.tar", " of commit ", "steps: 2,"} {
		if !strings.Contains(story.String(), want) {
			t.Errorf("the story lacks %q:\n%s", want, &story)
		}
	}
	t.Logf("%s", &story)
}

// demoJSON checks each field of the last line. It reads the names as other programs would, and
// shares no type with the code that wrote them.
func demoJSON(line []byte) error {
	type seat struct {
		Worker, Operator, Digest string
		Agreed                   bool
	}
	var got struct {
		Builds []struct {
			Build, State, Verdict, Reason, Winner, Auctioneer string
			Price, Payment, Reference                         *int64
			Validators, Panel                                 []seat
			Outputs                                           []struct {
				Path, Digest string
				Size         int64
			}
			Bill struct {
				Lines []struct{ Rate, Forgone_Rate, Paid_Millis int64 }
			}
			Exit_Code    *int
			Attestations []string
		}
		Slashed    []string
		Ledger_OK  bool
		Audit_OK   bool
		Elapsed_MS int64
	}
	if err := json.Unmarshal(line, &got); err != nil {
		return fmt.Errorf("the last line is no JSON: %w", err)
	}
	if len(got.Builds) != 3 || !slices.Equal(got.Slashed, []string{"worker-8"}) || !got.Ledger_OK || !got.Audit_OK || got.Elapsed_MS < 1000 {
		return fmt.Errorf("%d builds, slashed %q, ledger %v, %d ms", len(got.Builds), got.Slashed, got.Ledger_OK, got.Elapsed_MS)
	}
	for i, want := range []struct {
		verdict string
		panel   int
	}{{"judged", 5}, {"agreed", 0}, {"non-deterministic", 0}} {
		b := got.Builds[i]
		switch {
		case len(b.Build) != 64 || b.State != "settled" || b.Verdict != want.verdict || b.Winner == "" || !strings.HasPrefix(b.Auctioneer, "coordinator-"):
			return fmt.Errorf("build %d: %+v", i, b)
		case b.Price == nil || b.Payment == nil || b.Reference == nil || b.Exit_Code == nil || *b.Exit_Code != 0:
			return fmt.Errorf("build %d lacks an amount or its exit code: %+v", i, b)
		case len(b.Validators) != 2 || len(b.Panel) != want.panel || len(b.Outputs) != 1 || b.Outputs[0].Size <= 0 || !strings.HasPrefix(b.Outputs[0].Digest, "sha256:"):
			return fmt.Errorf("build %d: validators %v, panel %v, outputs %v", i, b.Validators, b.Panel, b.Outputs)
		case len(b.Attestations) == 0:
			return fmt.Errorf("build %d: no attestation", i)
		}
		for _, s := range slices.Concat(b.Validators, b.Panel) {
			if s.Worker == b.Winner || s.Operator == "" || !strings.HasPrefix(s.Digest, "sha256:") || s.Agreed != (want.verdict != "non-deterministic") {
				return fmt.Errorf("build %d: seat %+v", i, s)
			}
		}
	}
	// Each build declares 75 s, and offers 6.0004 for its timeout of 300 s. The forger asks a tenth of its rate of 0.017.
	const declaredMillis, maximumPrice = 75_000, 6_000_400
	forged, bought := got.Builds[0], got.Builds[1]
	if forged.Winner != "worker-8" || *forged.Price != farmtest.RunPay(1_700, declaredMillis) || *forged.Payment != 0 || !strings.Contains(forged.Reason, "differs at byte") {
		return fmt.Errorf("the forged build: %+v", forged)
	}
	if bought.Winner != "worker-1" || *bought.Price != farmtest.RunPay(10_000, declaredMillis) ||
		*bought.Reference != maximumPrice-farmtest.RunPay(11_000, declaredMillis) || len(bought.Bill.Lines) != 3 {
		return fmt.Errorf("the build that was bought: %+v", bought)
	}
	// Seven sellers are left, so the winner gives up 2/6 of a validation, which would earn 0.009 above the second price.
	if l := bought.Bill.Lines[0]; l.Rate != 14_000 || l.Forgone_Rate != 3_000 || *bought.Payment != farmtest.RunPay(l.Rate, l.Paid_Millis) {
		return fmt.Errorf("the builder was paid %d for %+v", *bought.Payment, l)
	}
	return nil
}

// The demonstration comes true in each of these surroundings; where tests do not run
// whole, one of them is tried.
func TestDemo(t *testing.T) {
	longtest.Long(t)
	machineneeds.Programs(t, "cc")
	machineneeds.Namespaces(t)
	t.Parallel()
	type surroundings struct {
		name string
		run  func(*testing.T)
	}
	for _, s := range longtest.Some(t, 1, []surroundings{
		{"native", demoNative}, {"unprivileged", demoUnprivileged}, {"without compiler", demoWithoutCompiler}, {"docker", demoDocker},
	}) {
		t.Run(s.name, s.run)
	}
}

func demoNative(t *testing.T) {
	t.Parallel()
	demoRuns(t, "hello-c", []string{demoBinary(t), "demo", "--json"})
}

// The demo needs no root: it also works for a user without any group or capability.
func demoUnprivileged(t *testing.T) {
	machineneeds.Root(t)
	t.Parallel()
	binary := demoBinary(t)
	home := filepath.Join(filepath.Dir(binary), "home")
	if err := os.Mkdir(home, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Chown(home, 1000, 1000); err != nil {
		t.Fatal(err)
	}
	demoRuns(t, "hello-c", []string{"setpriv", "--reuid=1000", "--regid=1000", "--clear-groups", "--bounding-set=-all", binary, "demo", "--json"}, "HOME="+home, "TMPDIR="+home)
}

// Without a C compiler the first build is the small Go program, with its cache.
func demoWithoutCompiler(t *testing.T) {
	machineneeds.Root(t)
	t.Parallel()
	hidden := `set -e
for tool in cc gcc c99; do
	path=$(command -v $tool) || continue
	mount --bind /dev/null "$(readlink -f "$path")"
done
exec "$0" demo --json`
	demoRuns(t, "tiny-go", []string{"unshare", "--mount", "sh", "-c", hidden, demoBinary(t)})
}

// The same three verdicts in a Debian image.
func demoDocker(t *testing.T) {
	machineneeds.Docker(t)
	t.Parallel()
	c := exec.Command("../../testdata/images/debian.sh", "--go")
	c.Stderr = os.Stderr
	id, err := c.Output()
	if err != nil {
		t.Fatalf("making the image: %v", err)
	}
	demoRuns(t, "hello-c", []string{demoBinary(t), "demo", "--json", "--sandbox", "docker", "--image", strings.TrimSpace(string(id))})
}
