package worker

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"syscall"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/sandbox"
)

// reasonFarm records reasons, and then fails like a coordinator that does not know them.
type reasonFarm struct {
	*fakeFarm
	reasons []string
}

func (f *reasonFarm) GiveReason(_ context.Context, in *gavelv1.GiveReasonRequest) error {
	if len(f.of(build.TypeAbandon)) == 0 {
		f.reasons = append(f.reasons, in.Text)
	}
	return errors.ErrUnsupported
}

func TestSaysWhyBeforeItGivesUp(t *testing.T) {
	for _, builder := range []bool{true, false} {
		b := newBench(t, nil)
		farm := &reasonFarm{fakeFarm: b.farm}
		b.w.executor.cluster = farm
		b.runner.run = func(_ context.Context, s sandbox.Spec) (sandbox.Result, error) {
			return sandbox.Result{}, fmt.Errorf("%w: mounting %s: no such device", sandbox.ErrRefused, s.OutputDir)
		}
		if err := b.w.executor.serve(t.Context(), b.parsed(b.assignment("l", builder))); err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(farm.reasons, "|"); got != "refused by the sandbox: mounting [path]: no such device" || len(b.farm.of(build.TypeAbandon)) != 1 {
			t.Errorf("the worker says %q, and gives up %d times", got, len(b.farm.of(build.TypeAbandon)))
		}
	}
}

func TestAReasonLacksTheMachinesDetails(t *testing.T) {
	env := []string{"HOME=/home/a user", "REGISTRY_TOKEN=hunter2hunter2", "USE_PROXY=no"}
	reason := func(err error) string { return publicReason(err, "/srv/my farm/work/1", env) }
	for text, want := range map[string]string{
		"mkdir /srv/my farm/work/1/out: no space left":           "mkdir [path]: no space left",
		`mount "/home/a user/x" (lowerdir=/a/b:/c): busy`:        "mount '[path]' (lowerdir=[path]): busy",
		"fork/exec /usr/bin/sh: input/output error":              "fork/exec /usr/bin/sh: input/output error",
		"open /proc/sys/user/max_user_namespaces: denied":        "open /proc/sys/user/max_user_namespaces: denied",
		"Get https://u:pw@cache.example/v2?sig=1: refused":       "Get [address]: refused",
		"dial unix:///run/user/1000/docker.sock: refused":        "dial [address]: refused",
		"read 10.0.0.5:4312->[fd00::1]:7500, db.example:443":     "read [address]->[address], [address]",
		"lookup store.example on 10.0.0.2:53: no such host":      "lookup [address] on [address]: no such host",
		"hunter2hunter2 and Bearer abc.def were refused":         "[secret] and Bearer [secret] were refused",
		"unpacking image sha256:1234abcd: src/main.c is missing": "unpacking image sha256:1234abcd: src/main.c is missing",
	} {
		if got := reason(errors.New(text)); got != want {
			t.Errorf("%s becomes\n%s, want\n%s", text, got, want)
		}
	}
	if got := reason(&fs.PathError{Op: "open", Path: "/mnt/other disk/x", Err: syscall.EIO}); got != "open [path]: input/output error" {
		t.Error(got)
	}
}
