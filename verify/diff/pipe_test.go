//go:build linux

package diff_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"gavel/internal/testkit/longtest"
	"gavel/verify/diff"
)

// pipeOf is the path under which a process reads a pipe that another one fills.
func pipeOf(t *testing.T, content string) string {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	go func() {
		_, _ = io.WriteString(w, content) // the test sees what is missing
		w.Close()
	}()
	return fmt.Sprintf("/dev/fd/%d", r.Fd())
}

func comparePaths(t *testing.T, a, b string) *diff.Report {
	t.Helper()
	x, y, err := diff.OpenFileTrees(t.Context(), a, b, "f")
	if err != nil {
		t.Fatal(err)
	}
	defer x.Close()
	defer y.Close()
	return must(diff.Trees(t.Context(), a, b, x, y, diff.Options{}))
}

// A pipe such as <(command) must be accepted, although it can be read only once.
func TestPipes(t *testing.T) {
	longtest.Slow(t)
	long := strings.Repeat("the same line\n", 1<<19) // more than stays in memory
	for _, c := range []struct {
		a, b   string
		causes []diff.Cause
	}{{long + "2026-01-02", long + "2026-01-09", []diff.Cause{diff.Timestamp}}, {long, long, []diff.Cause{}}, {"", "", []diff.Cause{}}} {
		file := filepath.Join(t.TempDir(), "b")
		done(os.WriteFile(file, []byte(c.b), 0o755))
		for _, b := range []string{pipeOf(t, c.b), file} {
			if r := comparePaths(t, pipeOf(t, c.a), b); !slices.Equal(r.Causes, c.causes) {
				t.Errorf("%d bytes: %v, want %v", len(c.a), r.Causes, c.causes)
			}
		}
	}
	if one := pipeOf(t, "x"); !comparePaths(t, one, one).Same() {
		t.Error("a pipe differs from itself")
	}
}

// A named pipe without a writer is waited for until the context ends.
func TestAPipeWithoutAWriter(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pipe")
	done(syscall.Mkfifo(path, 0o600))
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, _, err := diff.OpenFileTrees(ctx, path, os.Args[0], "f"); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v", err)
	}
	f, err := os.OpenFile(path, os.O_WRONLY|syscall.O_NONBLOCK, 0) // lets the opening end
	if err == nil {
		f.Close()
	}
}

// diffoscope is run only for formats that this package does not read. If it fails or is missing,
// the report says so and stays valid.
func TestDiffoscopeForTheRest(t *testing.T) {
	text := map[string]string{"f": "red\n"}
	font := map[string]string{"f": "\x00\x01\x00\x00\x00\x0a\x01"}
	for name, c := range map[string]struct {
		a, b   map[string]string
		script string
		want   string
	}{
		"asked":         {font, map[string]string{"f": "\x00\x01\x00\x00\x00\x0a\x02"}, "printf 'it is a font \\342\\200\\256\\033[2J'; exit 1", `it is a font \u202e\x1b[2J`},
		"says that":     {font, map[string]string{"f": "\x00\x01\x00\x00\x00\x0a\x02"}, "exit 1", "so it asked diffoscope"},
		"fails":         {font, map[string]string{"f": "\x00\x01\x00\x00\x00\x0a\x02"}, "echo broken >&2; exit 2", "gave no answer: running diffoscope: exit status 2: \"broken\\n\""},
		"not installed": {font, map[string]string{"f": "\x00\x01\x00\x00\x00\x0a\x02"}, "", "diffoscope may: install it"},
		"not for text":  {text, map[string]string{"f": "blue\n"}, "echo asked; exit 1", ""},
	} {
		bin := t.TempDir()
		if c.script != "" {
			done(os.WriteFile(filepath.Join(bin, "diffoscope"), []byte("#!/bin/sh\n"+c.script+"\n"), 0o755))
		}
		t.Setenv("PATH", bin)
		x, y := must(diff.OpenDir(plant(t, c.a))), must(diff.OpenDir(plant(t, c.b)))
		r, err := diff.Trees(t.Context(), "a", "b", x, y, diff.Options{DiffoscopeForRest: true})
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		var out strings.Builder
		done(r.Text(&out))
		if !strings.Contains(out.String(), c.want) || c.want == "" && (r.Diffoscope != "" || len(r.Notes) > 0) {
			t.Errorf("%s: want %q in\n%s", name, c.want, out.String())
		}
		done(errors.Join(x.Close(), y.Close()))
	}
}
