package sideoutputs

import (
	"errors"
	"fmt"
	"math"
	"path"
	"slices"

	"gavel/api/action"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Digest returns the digest of a build's list of side outputs (the Annex). The argument x is the description of that
// list that the worker revealed with its result.
func Digest(x *build.Annexed) cas.Digest { return cas.OfSum(x.Sum, int64(x.Bytes)) }

// Name returns the digest and the size of the encoded Annex, and the total size of the blobs that it lists. A worker
// states these values when it reveals its result.
func (a *Annex) Name() build.Annexed {
	d := cas.Of(wire.Encode(a))
	x := build.Annexed{Sum: d.Sum(), Bytes: uint64(d.Size)}
	for _, b := range a.Blobs() {
		x.BlobBytes += uint64(b.Size)
	}
	return x
}

// Claim returns the description of the side outputs that a worker reveals with its result. The arguments `actions` and
// `results` must have one element for each run. A run's stdout and stderr are not compared between workers if the run
// is a test, hit a limit or did not happen. Nor are they if the callback `skip` returns true.
func (a *Annex) Claim(actions []*action.Action, results []*build.Manifest, skip func(run int) bool) build.Annexed {
	x := a.Name()
	x.Tests, x.Skipped = make([]byte, (len(a.Runs)+7)/8), make([]byte, (len(a.Runs)+7)/8)
	for i := range a.Runs {
		if actions[i].Test {
			x.Tests[i/8] |= 1 << (i % 8)
		}
		if actions[i].Test || results[i].Status.ResourceLimit() || a.Runs[i].TookMillis == 0 || skip(i) {
			x.Skipped[i/8] |= 1 << (i % 8)
		}
	}
	for x.Width = 1; ; x.Width *= 2 { // groups of 128 always fit
		if x.Streams = a.digests(&x); len(x.Streams) <= build.MaxStreamDigests(len(a.Runs)) {
			return x
		}
	}
}

// digests returns the hashes by which workers compare what their commands printed. The runs are taken in groups of
// x.Width. Each group gets one digest for stdout and one for stderr.
//
// A digest is a hash of the label "streams", the width, and four values for each stream: the run's index, the size, the
// SHA-256, and whether the stream was truncated. Streams that are empty or that x skips are left out. A digest is
// omitted if no stream is left for it.
func (a *Annex) digests(x *build.Annexed) (out []build.StreamDigest) {
	width := int(x.Width)
	for place := 0; place/2*width < len(a.Runs); place++ {
		var h *wire.Hasher
		for i := place / 2 * width; i < min(len(a.Runs), (place/2+1)*width); i++ {
			s := a.Runs[i].Streams()[place%2]
			if x.Skips(i) || s.Plain.Size == 0 && !s.Cut {
				continue
			}
			if h == nil {
				h = wire.NewHasher("streams").U64(uint64(width))
			}
			var cut uint64
			if s.Cut {
				cut = 1
			}
			h.U64(uint64(i)).U64(s.Plain.Size).Fixed(s.Plain.Sum).U64(cut)
		}
		if h != nil {
			out = append(out, build.StreamDigest{Place: uint16(place), Digest: h.Sum()})
		}
	}
	return out
}

// Check verifies a worker's side outputs. They must fit the actions that were run and their results. They must also
// match x, the description that the worker revealed with its result. If the argument `sealed` is true, stdout and
// stderr must be encrypted.
func (a *Annex) Check(x *build.Annexed, actions []*action.Action, results []*build.Manifest, sealed bool) error {
	if len(a.Runs) != len(actions) {
		return fmt.Errorf("the side outputs have %d runs, but the build has %d actions", len(a.Runs), len(actions))
	}
	for i := range a.Runs {
		if err := a.Runs[i].Check(actions[i], results[i], sealed); err != nil {
			return fmt.Errorf("run %d of the side outputs: %w", i, err)
		}
	}
	want := a.Claim(actions, results, x.Skips)
	if !slices.Equal(wire.Encode(&want), wire.Encode(x)) {
		return errors.New("the side outputs do not match the worker's revealed result")
	}
	return nil
}

// Check returns an error unless the side outputs of one run are allowed for its action and its result. For example,
// each file must be below a path that the action declares. The argument `sealed` says whether stdout and stderr must be
// encrypted.
func (r *Run) Check(of *action.Action, result *build.Manifest, sealed bool) error {
	for _, s := range r.Streams() {
		switch encrypted := s.Sealed.Size > 0; {
		case !encrypted && sealed && s.Plain.Size > 0:
			return errors.New("a stream is not encrypted, but a pool with prices requires encryption")
		case encrypted && (!sealed || s.Plain.Size == 0):
			return errors.New("a stream is encrypted, but only non-empty streams in a pool with prices may be encrypted")
		case encrypted && s.Sealed.Size != s.Plain.Size+sealBytes:
			return errors.New("an encrypted stream's size does not match the size of its plain text")
		}
	}
	switch {
	case of.Test && len(result.Outputs) > 0:
		return errors.New("a test's result must not have outputs")
	case len(r.Files) > 0 && len(of.NotCompared()) == 0 && result.Status != build.StatusTimeout:
		return errors.New("the run lists files, which is allowed only for a test, an action with reports or an action that timed out")
	}
	for i := range r.Files {
		if f := &r.Files[i]; !declares(of.NotCompared(), f.Path) && (result.Status != build.StatusTimeout || !declares(of.Outputs, f.Path)) {
			return fmt.Errorf("the file %q is not a declared output", f.Path)
		}
	}
	return CheckFiles(r.Files)
}

// CheckFiles returns an error unless a client can safely write the given files to its disk. The files come from a
// single worker, and no second machine has reproduced them. So only this check stops a symlink that leads out of the
// build's directory.
func CheckFiles(files []build.Output) error { return tree.CheckAlone(Entries(files), tree.Limits{}) }

// Entries returns outputs as entries of a tree.
func Entries(outputs []build.Output) []tree.Entry {
	types := map[build.OutputType]tree.Type{build.OutputFile: tree.File, build.OutputDir: tree.Dir, build.OutputSymlink: tree.Symlink}
	out := make([]tree.Entry, len(outputs))
	for i, o := range outputs {
		out[i] = tree.Entry{Path: o.Path, Type: types[o.Type], Executable: o.Executable, Target: o.Target}
		if o.Type == build.OutputFile {
			out[i].Digest = cas.OfSum(o.Digest, int64(min(o.Size, math.MaxInt64)))
		}
	}
	return out
}

// declares reports whether a clean path is among sorted paths, or lies below one.
func declares(paths []string, p string) bool {
	for ; ; p = path.Dir(p) {
		if _, found := slices.BinarySearch(paths, p); found || p == "." {
			return found
		}
	}
}

// Failed returns placeholder results for a shift (a build that runs many short actions) that failed as a whole. The
// argument `rows` is the number of actions. Each result says that its action hit a limit. So no action's stdout or
// stderr is compared, and only a test or an action with reports may have files among its side outputs.
func Failed(rows int) []*build.Manifest {
	return slices.Repeat([]*build.Manifest{{Status: build.StatusOOM}}, rows)
}
