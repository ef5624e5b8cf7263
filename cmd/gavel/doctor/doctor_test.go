//go:build linux

package doctor

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/userns"
	"gavel/internal/testkit/machineneeds"
	"gavel/sandbox"
	"gavel/sandbox/native"
	"gavel/sandbox/process"
)

func TestMain(m *testing.M) {
	native.MaybeInit()
	process.MaybeInit()
	os.Exit(m.Run())
}

func TestJudge(t *testing.T) {
	polled, refused := []string{"limits are weaker, because …"}, errors.New("operation not permitted")
	for name, c := range map[string]struct {
		on           machine
		uid          int
		notes        []string
		failure      error
		want, change string
	}{
		"root":                {on: machine{Cgroups: 2}, uid: 1, want: full},
		"an old kernel":       {on: machine{Cgroups: 2, Systemd: true}, uid: 1, notes: []string{sandbox.NoteInputsCopied, sandbox.RuntimeNote("runc", "1.1")}, want: full},
		"an unknown note":     {on: machine{Cgroups: 2}, uid: 1, notes: []string{"something new"}, want: weaker},
		"a user, with images": {on: machine{Cgroups: 2, Systemd: true, User: 1000}, uid: -1, notes: []string{sandbox.NoteOneUser}, want: weaker, change: "as the machine's root"},
		"a user":              {on: machine{Cgroups: 2, User: 1000}, uid: -1, want: weaker, change: "as the machine's root"},
		"a user on version 1": {on: machine{Cgroups: 1, User: 1000}, uid: -1, notes: polled, want: weaker, change: "unified_cgroup_hierarchy"},
		"a shell":             {on: machine{Cgroups: 2, Systemd: true}, uid: 1, notes: polled, want: weaker, change: "use the unit"},
		"a known cause":       {failure: fmt.Errorf("starting: %w", &userns.Error{Err: refused, Change: "allow it"}), want: none, change: "allow it"},
		"no known cause":      {on: machine{Container: "docker", Seccomp: true, User: 1000}, uid: -1, failure: refused, want: none},
		"a container":         {on: machine{Container: "podman", Cgroups: 2, ReadOnly: true}, uid: 1, notes: polled, want: weaker, change: "podman run --privileged"},
		"a hardened unit":     {on: machine{Cgroups: 2, Systemd: true, ReadOnly: true}, uid: 1, notes: polled, want: weaker, change: "ProtectControlGroups="},
	} {
		r := judge(c.on, sandbox.Description{Name: "native", InputUID: c.uid, Notes: c.notes}, c.failure)
		if changes := strings.Join(r.Changes, "\n"); r.Isolation != c.want || !strings.Contains(changes, c.change) || c.change == "" && changes != "" {
			t.Errorf("%s: %+v, want %s and %q", name, r, c.want, c.change)
		}
	}
}

func TestDoctorTriesASandboxAndLeavesNothing(t *testing.T) {
	native := client.ExitFailed
	if machineneeds.HasNamespaces(t) {
		native = client.ExitDone
	}
	for flags, want := range map[string]int{
		"":                                 native,
		"--sandbox oci --runtime ./absent": client.ExitFailed,
		"--sandbox chroot":                 client.ExitUsage,
		"--runtime crun":                   client.ExitUsage,
		"--dir absent":                     client.ExitUsage,
	} {
		var out bytes.Buffer
		c, dir := Command(), t.TempDir()
		c.SilenceUsage = true
		c.SetOut(&out)
		c.SetErr(io.Discard)
		c.SetArgs(append([]string{"--json", "--dir", dir}, strings.Fields(flags)...))
		exit := &cli.Exit{}
		if err := c.ExecuteContext(t.Context()); err != nil && !errors.As(err, &exit) || exit.Code != want {
			t.Errorf("%q: exit status %d, want %d: %v\n%s", flags, exit.Code, want, err, &out)
		}
		var r report
		if err := json.Unmarshal(out.Bytes(), &r); want != client.ExitUsage && (err != nil || r.Machine.Kernel == "" || (r.Isolation == none) != (want == client.ExitFailed)) {
			t.Errorf("%q: %v\n%s", flags, err, &out)
		}
		if left, err := os.ReadDir(dir); len(left) > 0 || err != nil {
			t.Errorf("%q leaves %v: %v", flags, left, err)
		}
	}
}

// shellless is a sandbox on a machine whose tools are all outside /usr.
type shellless struct{ sandbox.Runner }

func (r shellless) Run(ctx context.Context, s sandbox.Spec) (sandbox.Result, error) {
	s.Env = []string{"PATH=/nonexistent"}
	return r.Runner.Run(ctx, s)
}

// On NixOS the doctor once said "isolation full", although no build found a shell.
func TestTheTrialRunsAShellAndTheUsersTools(t *testing.T) {
	machineneeds.Landlock(t)
	dir := t.TempDir()
	err := errors.Join(os.Mkdir(dir+"/in", 0o755), os.Mkdir(dir+"/out", 0o755), os.WriteFile(filepath.Join(dir, "mine"), []byte("#!/bin/sh\n"), 0o755))
	runner, failure := process.New(dir)
	if err != nil || failure != nil {
		t.Fatal(err, failure)
	}
	defer runner.Close()
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	try := func(runner sandbox.Runner) *report {
		ran, err := tryTools(t.Context(), runner, dir, []string{"mine --version", "echo a", "absent --version"})
		if err != nil {
			t.Fatal(err)
		}
		r := judge(machine{}, sandbox.Description{Name: "native"}, nil)
		r.addTools(ran)
		return r
	}
	if r := try(runner); r.Isolation != full || !slices.Equal(r.Runs, []string{"echo"}) || len(r.Notes) != 1 || !strings.Contains(r.Notes[0], dir+"/mine, but mine does not run") {
		t.Errorf("with a shell: %+v", r)
	}
	r := try(shellless{runner})
	if said := strings.Join(verdict(r, nil).Lines, "\n"); r.Isolation == full || !strings.Contains(said, "no shell runs in a build without an image: sh: command not found") {
		t.Errorf("without a shell: %+v\n%s", r, said)
	}
}

func TestAVerdictEndsWithTheChange(t *testing.T) {
	refused := judge(machine{}, sandbox.Description{Name: "native"}, &userns.Error{Err: errors.New("not permitted"), Change: "run this"})
	weak := judge(machine{}, sandbox.Description{Name: "process", Notes: []string{"weak"}}, nil)
	if v := verdict(weak, refused); v.Sandbox != "process" || len(v.Lines) != 1 || !strings.Contains(v.Lines[0], "only for your own code") || !strings.HasSuffix(v.Lines[0], "(not permitted). To get it, run this") {
		t.Errorf("with the weaker sandbox: %+v", v)
	}
	neither := judge(machine{}, sandbox.Description{Name: "process"}, errors.New("no Landlock"))
	if v := verdict(neither, refused); v.Sandbox != "" || len(v.Lines) != 2 || !strings.Contains(v.Lines[1], "no Landlock") {
		t.Errorf("without any sandbox: %+v", v)
	}
}

func TestTheReportHasTheProfiles(t *testing.T) {
	r := judge(machine{}, sandbox.Description{Name: "native", Profiles: []sandbox.Profile{{Number: 1}, {Number: 1, OneUser: true}}}, nil)
	if !slices.Equal(r.Profiles, []string{"1", "1-one-user"}) {
		t.Errorf("profiles %q", r.Profiles)
	}
}
