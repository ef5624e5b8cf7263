package sandboxtest

import (
	"errors"
	"strings"
	"testing"
	"time"

	"gavel/sandbox"
)

// apart runs s with a writer for each stream.
func (h *harness) apart(t testing.TB, s sandbox.Spec) (o outcome, stdout, stderr string) {
	t.Helper()
	var out, errs syncBuffer
	s.Stdout, s.Stderr = &out, &errs
	o = h.run(t, s)
	return o, out.String(), errs.String()
}

type fullDisk struct{ writes int }

func (d *fullDisk) Write([]byte) (int, error) { d.writes++; return 0, errors.New("the disk is full") }

// streams checks that standard output and standard error come apart, whole, and with nothing of the sandbox's.
func streams(t *testing.T, h *harness) {
	for name, c := range map[string]struct{ script, stdout, stderr string }{
		"bytes":        {`printf 'a\0\377'; printf b >&2; printf c`, "a\x00\xffc", "b"},
		"nothing":      {"true", "", ""},
		"by name":      {"echo a > /dev/stdout; echo b > /dev/stderr", "a\n", "b\n"},
		"like reports": {"echo 'ended 9 0 0' >&2", "", "ended 9 0 0\n"},
		"with orphans": {"sleep 1000 & echo a", "a\n", ""},
	} {
		t.Run(name, func(t *testing.T) {
			o, stdout, stderr := h.apart(t, h.spec(t, c.script, nil))
			o.want(t, sandbox.Exited, 0)
			if stdout != c.stdout || stderr != c.stderr || len(o.log) != len(stdout)+len(stderr) {
				t.Errorf("standard output %q, standard error %q, log %q", stdout, stderr, o.log)
			}
		})
	}
	t.Run("longer than the log", func(t *testing.T) {
		s := h.spec(t, "yes e | head -c 2000000 >&2 & yes o | head -c 3000000; wait", nil)
		s.Limits.LogBytes = 1000
		o, stdout, stderr := h.apart(t, s)
		if !o.LogTruncated || stdout != strings.Repeat("o\n", 1500000) || stderr != strings.Repeat("e\n", 1000000) {
			t.Errorf("truncated %v, %d and %d bytes", o.LogTruncated, len(stdout), len(stderr))
		}
	})
	t.Run("unknown command", func(t *testing.T) {
		s := h.spec(t, "", nil)
		s.Argv = []string{"no-such-command"}
		o, stdout, stderr := h.apart(t, s)
		o.want(t, sandbox.Exited, sandbox.ExitNotFound)
		if stdout+stderr+o.log != "" || o.Detail != "no-such-command: command not found in the sandbox" {
			t.Errorf("standard output %q, standard error %q, log %q, detail %q", stdout, stderr, o.log, o.Detail)
		}
	})
	t.Run("a writer fails", func(t *testing.T) {
		var full fullDisk
		var stderr syncBuffer
		s := h.spec(t, "yes | head -c 200000; echo b >&2", nil)
		s.Stdout, s.Stderr = &full, &stderr
		o := h.run(t, s)
		o.want(t, sandbox.Exited, 0)
		if full.writes != 1 || stderr.String() != "b\n" || len(o.log) != 200002 {
			t.Errorf("%d writes, standard error %q, %d bytes of log", full.writes, &stderr, len(o.log))
		}
	})
	t.Run("optional outputs", func(t *testing.T) {
		s := h.spec(t, "echo a > a", nil)
		s.Outputs, s.Optional = []string{"a", "b"}, true
		o := h.run(t, s)
		o.want(t, sandbox.Exited, 0)
		if o.Detail != "" || o.file(t, "a") != "a\n" {
			t.Errorf("detail %q", o.Detail)
		}
		s = h.spec(t, "mkfifo p", nil)
		s.Outputs, s.Optional = []string{"b", "p"}, true
		o = h.run(t, s)
		o.want(t, sandbox.MissingOutput, 0)
		if o.Detail != `"p" is a fifo, not a file, directory or symlink` {
			t.Errorf("detail %q", o.Detail)
		}
	})
}

// grace checks that a command at its time limit may clean up, and that its outputs are collected.
func grace(t *testing.T, h *harness) {
	// The child starts first: one that starts with the signal may miss it, and would use up the grace.
	const cleans = `sleep 1000 & trap 'sleep 0.2; echo last > out; echo bye >&2; exit 0' TERM; echo ready; wait`
	for name, c := range map[string]struct {
		script, out, stderr string
		grace               time.Duration
	}{
		"exits in time":      {cleans, "last\n", "bye\n", timeout},
		"outlives its shell": {`sh -c "` + cleans + `"; exit 1`, "last\n", "bye\n", timeout},
		"ignores it":         {"trap '' TERM; echo first > out; echo ready; sleep 1000", "first\n", "", 100 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			ready := make(chan struct{})
			stdout, stderr := &syncBuffer{text: "ready\n", seen: ready}, &syncBuffer{}
			s := h.spec(t, c.script, nil)
			s.Outputs, s.Grace, s.Stdout, s.Stderr = []string{"out"}, c.grace, stdout, stderr
			begun := time.Now()
			s.Limits.TimeMillis = 50
			s.Lost = func() time.Duration { // the time does not run until the script is ready
				select {
				case <-ready:
					return 0
				default:
					return min(time.Since(begun), timeout)
				}
			}
			o := h.run(t, s)
			o.want(t, sandbox.Timeout, 0)
			if got := o.file(t, "out"); got != c.out || stdout.String() != "ready\n" || stderr.String() != c.stderr || time.Duration(o.RunNanos) >= timeout {
				t.Errorf("output %q, standard output %q, standard error %q after %v", got, stdout, stderr, time.Duration(o.RunNanos))
			}
			next, _, _ := h.apart(t, h.spec(t, "exit 3", nil))
			next.want(t, sandbox.Exited, 3)
		})
	}
}
