//go:build linux

package doctor

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/sandboxnote"
	"gavel/sandbox"
	"gavel/sandbox/native"
)

func TestMain(m *testing.M) {
	native.MaybeInit()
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
		"an old kernel":       {on: machine{Cgroups: 2, Systemd: true}, uid: 1, notes: []string{sandboxnote.InputsCopied, sandboxnote.Runtime("runc", "1.1")}, want: full},
		"an unknown note":     {on: machine{Cgroups: 2}, uid: 1, notes: []string{"something new"}, want: weaker},
		"a user, with images": {on: machine{Cgroups: 2, Systemd: true, User: 1000}, uid: -1, notes: []string{sandboxnote.OneUser}, want: weaker, change: "as the machine's root"},
		"a user":              {on: machine{Cgroups: 2, User: 1000}, uid: -1, want: weaker, change: "as the machine's root"},
		"a user on version 1": {on: machine{Cgroups: 1, User: 1000}, uid: -1, notes: polled, want: weaker, change: "unified_cgroup_hierarchy"},
		"a shell":             {on: machine{Cgroups: 2, Systemd: true}, uid: 1, notes: polled, want: weaker, change: "use the unit"},
		"a pod":               {on: machine{Container: kubernetes, Seccomp: true}, failure: refused, want: none, change: "privileged: true"},
		"a container":         {on: machine{Container: "podman", Cgroups: 2, ReadOnly: true}, uid: 1, notes: polled, want: weaker, change: "podman run --privileged"},
		"a hardened unit":     {on: machine{Cgroups: 2, Systemd: true, Seccomp: true}, failure: refused, want: none, change: "RestrictNamespaces="},
	} {
		r := judge(c.on, sandbox.Description{Name: "native", InputUID: c.uid, Notes: c.notes}, c.failure)
		if changes := strings.Join(r.Changes, "\n"); r.Isolation != c.want || !strings.Contains(changes, c.change) || c.change == "" && changes != "" {
			t.Errorf("%s: %+v, want %s and %q", name, r, c.want, c.change)
		}
	}
}

func TestDoctorTriesASandboxAndLeavesNothing(t *testing.T) {
	for flags, want := range map[string]int{
		"":                                 client.ExitDone,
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
