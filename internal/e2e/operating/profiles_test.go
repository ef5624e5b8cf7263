package operating

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/opencontainers/go-digest"

	"gavel/api/client"
	"gavel/cmd/gavel/cluster"
	"gavel/internal/farmdir"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/longtest"
)

// nextRelease builds today's source with one more behaviour of the sandbox. Under number 3 a command has the variable BEHAVIOUR.
func nextRelease(t *testing.T) string {
	t.Helper()
	root, dir, replace := farmtest.Root(t), t.TempDir(), map[string]string{}
	for file, change := range map[string][2]string{
		"sandbox/native/users.go": {"all := []sandbox.Profile{", "all := []sandbox.Profile{{Number: 3}, {Number: 3, OneUser: true}, "},
		"sandbox/environment.go":  {"\tlast := make(", "\tif s.Profile.Number == 3 {\n\t\tall = append(all, \"BEHAVIOUR=3\")\n\t}\n\tlast := make("},
	} {
		source, patched := filepath.Join(root, file), filepath.Join(dir, filepath.Base(file))
		text, err := os.ReadFile(source)
		if err != nil || strings.Count(string(text), change[0]) != 1 {
			t.Fatalf("%s must have %q once (%v)", file, change[0], err)
		}
		if err := os.WriteFile(patched, []byte(strings.Replace(string(text), change[0], change[1], 1)), 0o644); err != nil {
			t.Fatal(err)
		}
		replace[source] = patched
	}
	overlay, program := filepath.Join(dir, "overlay.json"), filepath.Join(dir, "gavel")
	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err := errors.Join(err, os.WriteFile(overlay, text, 0o644)); err != nil {
		t.Fatal(err)
	}
	c := exec.Command("go", "build", "-overlay", overlay, "-ldflags", "-s -w", "-o", program, "./cmd/gavel")
	c.Dir = root
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("building the next release: %v\n%s", err, out)
	}
	return program
}

// rollout is a farm whose nodes are processes of the test, so that each can run another release.
type rollout struct {
	*farmtest.Farm
	running map[string]*exec.Cmd
	want    string // the behaviour that a build gets if it is submitted now
	builds  uint64
}

func (r *rollout) start(n farmdir.Node, program string) {
	c := farmtest.Play(context.Background(), n.Role, "--config", filepath.Join(r.Dir, n.Name, n.Name+".json"))
	if program != "" {
		c = exec.Command(program, c.Args[1:]...)
	}
	if err := c.Start(); err != nil {
		r.T.Fatal(err)
	}
	r.running[n.Name] = c
}

func (r *rollout) stop(name string) {
	if c := r.running[name]; errors.Join(c.Process.Signal(syscall.SIGTERM), c.Wait()) != nil {
		r.T.Errorf("%s ended with %v", name, c.ProcessState)
	}
	delete(r.running, name)
}

func (r *rollout) workers() (all []client.Worker) {
	r.Ask(&all, "worker", "list")
	return all
}

func (r *rollout) admin(args ...string) (code int, said string) {
	code, _, said = farmtest.Call(r.T.Context(), append(args, "--farm", r.Dir)...)
	return code, said
}

// await returns when all coordinators answer, and the named worker has stated a profile.
func (r *rollout) await(worker, profile string) {
	farmtest.Eventually(r.T, func() bool {
		var status cluster.ClusterReport
		_, out, _ := farmtest.Call(r.T.Context(), "cluster", "status", "--json", "--farm", r.Dir)
		if json.Unmarshal([]byte(out), &status) != nil || status.Leader == "" {
			return false
		}
		for _, n := range status.Nodes {
			if n.State != "leader" && n.State != "follower" {
				return false
			}
		}
		return !slices.ContainsFunc(r.workers(), func(w client.Worker) bool { return w.Name == worker && !slices.Contains(w.Profiles, profile) })
	}, "%s is back", worker)
}

// during runs a step while two builds that show the behaviour are under way, one in an image and one without.
func (r *rollout) during(what string, step func()) {
	r.T.Helper()
	want, under := r.want, []*farmtest.Submission{}
	for _, flags := range [][]string{nil, {"--image", "tools:1"}} {
		r.builds++
		s := r.Submit(fmt.Sprintf("mkdir out; echo ${BEHAVIOUR:-2} >out/seen # build %d", r.builds), flags...)
		s.ID()
		under = append(under, s)
	}
	step()
	for _, s := range under {
		r.check(what, s.Report(client.ExitDone), want)
	}
}

func (r *rollout) check(what string, got *client.Report, want string) {
	r.T.Helper()
	if len(got.Outputs) != 1 || got.Outputs[0].Digest != digest.FromString(want+"\n") {
		r.T.Errorf("%s: build %s has the outputs %+v, want behaviour %s", what, got.Build, got.Outputs, want)
	}
	if len(got.Panel) > 0 || slices.ContainsFunc(got.Validators, func(s client.Seat) bool { return s.Digest != "" && !s.Agreed }) {
		r.T.Errorf("%s: the workers of build %s disagreed: %+v, panel %+v", what, got.Build, got.Validators, got.Panel)
	}
}

// upgrade replaces the program of one node. Without drain it does as a package does, which restarts a busy worker.
func (r *rollout) upgrade(n farmdir.Node, next string, drain bool) {
	drained := func(more ...string) {
		if !drain || n.Role != "worker" {
			return
		}
		if code, said := r.admin(append([]string{"worker", "drain", n.Name}, more...)...); code != client.ExitDone {
			r.T.Fatalf("draining %s %v: %s", n.Name, more, said)
		}
	}
	drained()
	r.stop(n.Name)
	r.start(n, next)
	r.await(n.Name, "3")
	drained("--undo")
}

// raise asks for number 3. The farm refuses while too few workers give it.
func (r *rollout) raise(upgraded int) {
	code, said := r.admin("pool", "set", r.Pool(r.T), "--sandbox-profile", "3")
	if code == client.ExitDone {
		r.want = "3"
		r.T.Logf("the pool has number 3, with %d upgraded workers", upgraded)
	} else if !strings.Contains(said, "do not give it") {
		r.T.Fatalf("raising the profile with %d upgraded workers: %s", upgraded, said)
	}
}

// A worker that was upgraded before the others was once slashed for the right result, and later the last old one.
func TestAFarmGoesToANewSandboxInAnyOrder(t *testing.T) {
	longtest.Long(t)
	next := nextRelease(t)
	workersFirst := func(a, b farmdir.Node) int { return strings.Compare(b.Role, a.Role) }
	for name, c := range map[string]struct {
		order        func([]farmdir.Node)
		early, drain bool // early: the admin asks for number 3 after each step, and not only at the end
	}{
		"workers first":      {order: func(n []farmdir.Node) { slices.SortStableFunc(n, workersFirst) }, drain: true},
		"coordinators first": {order: func([]farmdir.Node) {}, early: true, drain: true},
		"mixed": {order: func(n []farmdir.Node) {
			rand.New(rand.NewPCG(longtest.Seed(t), 0)).Shuffle(len(n), func(i, j int) { n[i], n[j] = n[j], n[i] })
		}, early: true},
	} {
		t.Run(name, func(t *testing.T) {
			r := &rollout{Farm: farmtest.New(t), running: map[string]*exec.Cmd{}, want: "2"}
			r.AddImage("tools:1", farmtest.Busybox(t, ""))
			const repeated = "mkdir out; echo ${BEHAVIOUR:-2} >out/seen"
			first := r.Submit(repeated).Report(client.ExitDone)
			r.check("at first", first, "2")
			nodes := r.File().Nodes
			r.Stop()
			t.Cleanup(func() {
				for name := range r.running {
					r.stop(name)
				}
			})
			for _, n := range nodes {
				r.start(n, "")
			}
			r.await("", "")

			c.order(nodes)
			upgraded := 0
			for i, n := range nodes {
				r.during("upgrading "+n.Name, func() { r.upgrade(n, next, c.drain) })
				if n.Role == "worker" {
					upgraded++
				}
				if r.want == "2" && (i == len(nodes)-1 || c.early && n.Role == "worker") {
					r.during("raising the number", func() { r.raise(upgraded) })
				}
			}
			r.during("afterwards", func() {})
			again := r.Submit(repeated).Report(client.ExitDone)
			r.check("the first build again", again, "3")
			for _, build := range []string{first.Build, again.Build} {
				if out, err := exec.Command(next, "rebuild", build, "--farm", r.Dir).CombinedOutput(); err != nil {
					t.Errorf("the next release rebuilds %s: %v\n%s", build, err, out)
				}
			}
			if code, out, _ := farmtest.Call(t.Context(), "rebuild", again.Build, "--farm", r.Dir); code != client.ExitFailed || !strings.Contains(out, "under sandbox profile 3") {
				t.Errorf("this release rebuilds a build of number 3: exit status %d\n%s", code, out)
			}
			for _, w := range r.workers() {
				if len(w.Slashes) > 0 {
					t.Errorf("%s was slashed: %+v", w.Name, w.Slashes)
				}
			}
			r.Conserved()
			farmtest.CheckAudit(t, r.Farm, r.builds)
			t.Logf("%d builds", r.builds+2)
		})
	}
}
