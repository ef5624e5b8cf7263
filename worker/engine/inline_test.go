package engine

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"gavel/api/action"
	"gavel/raftfsm/build"
	"gavel/sandbox"
)

// Workers that take outputs inline and workers that copy them must agree on every result.
func TestInlineOutputsGiveTheSameResult(t *testing.T) {
	paths, inlined, inDirectories := []string{"a", "bb", "d", "d/x", "d/e/y", "f/long/name", "g/z"}, 0, 0
	for seed := range uint64(300) {
		r, dir := rand.New(rand.NewPCG(seed, 0)), t.TempDir()
		s := sandbox.Spec{Wide: r.IntN(2) == 0, Optional: r.IntN(2) == 0, Grace: 1, Limits: sandbox.Limits{DiskBytes: 1 + r.Int64N(3000)}}
		for _, p := range paths {
			at := filepath.Join(dir, p)
			err := os.MkdirAll(filepath.Dir(at), 0o755)
			switch kind := r.IntN(8); {
			case p == "d" || kind == 0:
				err = errors.Join(err, os.Mkdir(at, 0o755))
			case kind == 1:
				err = errors.Join(err, os.Symlink([]string{"other", "/outside"}[r.IntN(2)], at))
			case kind > 2:
				err = errors.Join(err, os.WriteFile(at, []byte(p + string(make([]byte, 600)))[:r.IntN(4)*200], []os.FileMode{0o600, 0o700}[r.IntN(2)]))
			}
			if err != nil {
				t.Fatal(err)
			}
			if whole := seed%2 == 0 && strings.HasPrefix(p, "d/"); !whole && r.IntN(3) > 0 { // nested outputs are never inline
				s.Outputs = append(s.Outputs, p)
			}
		}
		status := []sandbox.Status{sandbox.Exited, sandbox.Exited, sandbox.Signaled, sandbox.Timeout}[r.IntN(4)]
		var got [2][]any
		for i, bytes := range []int64{0, r.Int64N(2000)} {
			res := sandbox.Result{Status: status, Signal: 9}
			s.OutputDir, s.InlineBytes = t.TempDir(), bytes
			work, err := os.Open(dir)
			err = errors.Join(err, res.Collect(t.Context(), work, s), work.Close())
			m, note, listed := Manifest(t.Context(), res, s.OutputDir, s.Outputs)
			if err != nil || listed != nil {
				t.Fatalf("seed %d: %v, %v", seed, err, listed)
			}
			for _, f := range res.Inline {
				inlined++
				if !slices.Contains(s.Outputs, f.Path) {
					inDirectories++
				}
				if bytes -= int64(len(f.Content)); bytes < 0 || status == sandbox.Timeout {
					t.Errorf("seed %d: %s must not be inline", seed, f.Path)
				}
			}
			res.Inline = nil
			got[i] = []any{*m, note, res}
		}
		if !reflect.DeepEqual(got[0], got[1]) {
			t.Errorf("seed %d:\ncopied %+v\ninline %+v", seed, got[0], got[1])
		}
	}
	if inlined < 100 || inDirectories < 20 {
		t.Errorf("only %d files were inline, %d of them in directories", inlined, inDirectories)
	}
}

func TestARefusedDirectoryLeavesNoInlineFile(t *testing.T) {
	dir := t.TempDir()
	work, err := os.Open(dir)
	err = errors.Join(err, os.Mkdir(dir+"/out", 0o755))
	for _, name := range []string{"a", "out/b", "out/c", "out/d"} {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), make([]byte, 300), 0o644))
	}
	res := sandbox.Result{Status: sandbox.Exited}
	s := sandbox.Spec{Outputs: []string{"a", "out"}, OutputDir: t.TempDir(), InlineBytes: 1 << 20, Limits: sandbox.Limits{DiskBytes: 1000}}
	if err := errors.Join(err, res.Collect(t.Context(), work, s), work.Close()); err != nil {
		t.Fatal(err)
	}
	if len(res.Inline) != 1 || res.Inline[0].Path != "a" || !slices.Equal(res.Missing, []string{"out"}) {
		t.Errorf("%d files are inline, and %q are missing; want only a, and out", len(res.Inline), res.Missing)
	}
}

// collecting is a runner whose commands leave the directory that their first argument names.
type collecting struct{ sandbox.Runner }

func (collecting) Run(ctx context.Context, s sandbox.Spec) (sandbox.Result, error) {
	res := sandbox.Result{Status: sandbox.Exited}
	s.InlineBytes = 1 << 10
	work, err := os.Open(s.Argv[0])
	err = errors.Join(err, res.Collect(ctx, work, s), work.Close())
	return res, err
}

// A row whose outputs are all inline leaves its directory to the next row.
func TestARowInheritsNoDirectoryOfAnother(t *testing.T) {
	s := Shift{Runner: collecting{}, OutputDir: t.TempDir(), AtOnce: 1, Inputs: func(context.Context, int) (string, func(), error) { return t.TempDir(), func() {}, nil }}
	for _, sub := range []string{"one", "other"} {
		dir := t.TempDir()
		if err := errors.Join(os.MkdirAll(filepath.Join(dir, "out", sub), 0o755), os.WriteFile(dir+"/out/file", []byte(sub), 0o644)); err != nil {
			t.Fatal(err)
		}
		s.Rows = append(s.Rows, &action.Action{Root: sandbox.HostRoot, Argv: []string{dir}, Outputs: []string{"out"}, TimeoutMillis: 1000})
	}
	m, err := s.Run(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, o := range m.Outputs {
		if rest, ok := strings.CutPrefix(o.Path, action.RowOutputs(1)+"/"); ok {
			got = append(got, rest)
		}
	}
	if want := []string{"out", "out/file", "out/other"}; !slices.Equal(got, want) {
		t.Errorf("the second row has %q, want %q", got, want)
	}
}

// The output "link/x" was listed through the symlink only if "d/x" was on the disk. So two releases had two results.
func TestAnOutputBehindASymlinkGivesTheSameResult(t *testing.T) {
	dir := t.TempDir()
	err := errors.Join(os.Mkdir(dir+"/d", 0o755), os.WriteFile(dir+"/d/x", []byte("x"), 0o644), os.Symlink("d", dir+"/link"))
	var got [2]*build.Manifest
	for i := range got {
		s := sandbox.Spec{Outputs: []string{"d/x", "link", "link/x"}, OutputDir: t.TempDir(), InlineBytes: int64(i) << 10}
		res := sandbox.Result{Status: sandbox.Exited}
		work, opened := os.Open(dir)
		if err := errors.Join(err, opened, res.Collect(t.Context(), work, s), work.Close()); err != nil {
			t.Fatal(err)
		}
		if got[i], _, err = Manifest(t.Context(), res, s.OutputDir, s.Outputs); err != nil {
			t.Fatal(err)
		}
	}
	if !reflect.DeepEqual(got[0], got[1]) {
		t.Errorf("copied %+v\ninline %+v", got[0], got[1])
	}
}
