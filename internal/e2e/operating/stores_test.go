package operating

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"gavel/api"
	"gavel/api/client"
	"gavel/internal/farmdir/newfarm"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/machineneeds"
	"gavel/internal/testkit/publictool"
)

// apart is a farm whose coordinators share no directory. Its nodes are started one by one.
type apart struct {
	*farmtest.Farm
	nodes map[string]*exec.Cmd
}

// newApart starts such a farm. env and flags are for the coordinators.
func newApart(t *testing.T, env []string, flags ...string) apart {
	return takeApart(farmtest.New(t, "--coordinators", "3"), env, flags...)
}

// takeApart is newApart for a farm that runs.
func takeApart(farm *farmtest.Farm, env []string, flags ...string) apart {
	f, t := apart{farm, map[string]*exec.Cmd{}}, farm.T
	nodes := f.File().Nodes
	f.Stop()
	for _, n := range nodes {
		role, _, _ := strings.Cut(n.Name, "-")
		path, from := filepath.Join(f.Dir, n.Name, newfarm.ConfigName(n.Name)), f.LogEnd(n.Name)
		c := farmtest.Play(context.Background(), role, "--config", path)
		if role == "coordinator" {
			var config map[string]any
			farmtest.ReadJSON(t, path, &config)
			config["store"], config["mirror"] = "store", true
			raw, err := json.Marshal(config)
			if err = errors.Join(err, os.WriteFile(path, raw, 0o600)); err != nil {
				t.Fatal(err)
			}
			c.Args, c.Env = append(c.Args, flags...), append(c.Env, env...)
		} else {
			defer farmtest.Eventually(t, func() bool { return f.Log(n.Name, from).Works() }, "%s does not work", n.Name)
		}
		c.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		if err := c.Start(); err != nil {
			t.Fatal(err)
		}
		f.nodes[n.Name] = c
		t.Cleanup(func() { _, _ = c.Process.Signal(syscall.SIGTERM), c.Wait() })
	}
	return f
}

// delivered checks that a build has ended well at nobody's cost, and that its log and output are there.
func (f apart) delivered(s *farmtest.Submission, log string) {
	f.T.Helper()
	r := s.Report(client.ExitDone)
	if r.Verdict != "agreed" || len(r.Fined) > 0 {
		f.T.Errorf("the build ended as %+v", r)
	}
	if got := f.Cli(0, "logs", r.Build); !strings.Contains(got, log) {
		f.T.Errorf("the log is %q, want %q", got, log)
	}
	f.Cli(0, "download", r.Build, "-o", f.T.TempDir())
}

func (f apart) farmMillis() int64 {
	c, err := api.Dial(f.T.Context(), api.Options{Endpoints: f.File().Endpoints})
	if err != nil {
		f.T.Fatal(err)
	}
	defer c.Close()
	info, err := c.Info(f.T.Context())
	if err != nil {
		f.T.Fatal(err)
	}
	return info.FarmMillis
}

func inState(state string) func(*client.Report) bool {
	return func(r *client.Report) bool { return r.State == state || r.Verdict != "" }
}

func TestBuildsWaitForAStoppedBucket(t *testing.T) {
	longtest.Long(t)
	t.Parallel()
	bucket := publictool.NewS3(t)
	f := newApart(t, []string{"AWS_ACCESS_KEY_ID=" + bucket.Access, "AWS_SECRET_ACCESS_KEY=" + bucket.Secret, "AWS_SESSION_TOKEN="}, "--store", bucket.Store)
	// The first build will have to deliver during the outage, and the second one's validators to fetch.
	first := f.Submit("echo first; sleep 4; seq 300000 > out", "--timeout", "20s")
	f.Until(first.ID(), inState("validating"))
	second := f.Submit("echo second; sleep 4; echo 2 > out", "--timeout", "20s")
	id := second.ID()
	bucket.Stop()
	f.Until(id, func(r *client.Report) bool {
		return len(r.Waiting) == 1 && strings.HasPrefix(r.Waiting[0], "the store s3://builds/farm at ")
	})
	farmtest.Eventually(t, func() bool {
		before := f.farmMillis()
		time.Sleep(time.Second)
		return f.farmMillis() == before
	}, "farm time goes on")
	time.Sleep(time.Duration(longtest.Runs(100, 4)) * time.Second) // the whole is longer than all deadlines of these builds
	bucket.Start()
	f.delivered(first, "first\n")
	f.delivered(second, "second\n")
	f.Balanced()
	f.Audits()
}

func TestMirroredFarmLosesTheCoordinatorThatTookEverything(t *testing.T) {
	machineneeds.Programs(t, "busybox")
	t.Parallel()
	f := newApart(t, nil)
	busybox, err := exec.LookPath("busybox")
	if err != nil {
		t.Fatal(err)
	}
	program, err := os.ReadFile(busybox)
	bin := filepath.Join(t.TempDir(), "bin")
	err = errors.Join(err, os.Mkdir(bin, 0o755), os.WriteFile(bin+"/busybox", program, 0o755), os.Symlink("busybox", bin+"/sh"))
	if err != nil {
		t.Fatal(err)
	}
	f.AddImage("busybox", "dir:"+filepath.Dir(bin))
	s := f.Submit("echo before; busybox sleep 3; echo after; busybox seq 300000 > out", "--image", "busybox")
	id, followed := s.ID(), &farmtest.SyncBuffer{}
	follow := farmtest.Play(t.Context(), "logs", "-f", id, "--farm", f.Dir)
	follow.Stdout = followed
	if err := follow.Start(); err != nil {
		t.Fatal(err)
	}
	farmtest.Eventually(t, func() bool { return followed.String() != "" }, "the log does not begin")
	if err := f.nodes["coordinator-1"].Process.Kill(); err != nil { // clients prefer the first
		t.Fatal(err)
	}
	f.delivered(s, "before\nafter\n")
	if err := follow.Wait(); err != nil || followed.String() != "before\nafter\n" {
		t.Errorf("gavel logs -f printed %q: %v", followed, err)
	}
	f.delivered(f.Submit("echo next | busybox tee out", "--image", "busybox"), "next\n")
	f.Audits()
}
