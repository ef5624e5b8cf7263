package diff

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"

	"gavel/raftfsm/build"
	"gavel/verify/compareresults"
)

// Opener reads a blob from a store by its SHA-256 and size. The reader must fail if the content
// does not match.
type Opener func(ctx context.Context, sum [32]byte, size uint64) (io.ReadCloser, error)

// ManifestTree is a build's result in a store. Only opened files are fetched, each into memory or
// an unlinked temporary file.
type ManifestTree struct {
	Manifest *build.Manifest
	Blobs    Opener
}

// Entries implements Tree; a manifest's outputs are sorted already.
func (t *ManifestTree) Entries(context.Context) ([]Entry, error) {
	kinds := map[build.OutputType]Kind{build.OutputFile: File, build.OutputDir: Dir, build.OutputSymlink: Symlink}
	out := make([]Entry, 0, len(t.Manifest.Outputs))
	for i := range t.Manifest.Outputs {
		o := &t.Manifest.Outputs[i]
		e := Entry{Path: o.Path, Kind: kinds[o.Type], Executable: o.Executable, Mode: -1, Target: o.Target}
		if o.Type == build.OutputFile {
			e.Size, e.Digest = int64(o.Size), hex.EncodeToString(o.Digest[:])
		}
		out = append(out, e)
	}
	return out, nil
}

// Open implements Tree.
func (t *ManifestTree) Open(ctx context.Context, e *Entry) (OpenFile, error) {
	sum, err := hex.DecodeString(e.Digest)
	if err != nil || len(sum) != 32 {
		return nil, fmt.Errorf("%s has no 32-byte digest", Quote(e.Path))
	}
	r, err := t.Blobs(ctx, [32]byte(sum), uint64(e.Size))
	if err != nil {
		return nil, err
	}
	s := newSession(ctx, Options{})
	s.bytes = e.Size // refuse more bytes than that
	content, err := s.spool(r)
	if err := errors.Join(err, r.Close()); err != nil {
		return nil, fmt.Errorf("fetching %s: %w", Quote(e.Path), err)
	}
	return content, nil
}

// Results compares two results of a build. It first compares how their commands ended, which yields differences without
// a path, and then compares their output trees.
func Results(ctx context.Context, nameA, nameB string, a, b *build.Manifest, blobs Opener, o Options) (*Report, error) {
	r, err := Trees(ctx, nameA, nameB, &ManifestTree{a, blobs}, &ManifestTree{b, blobs}, o)
	if err != nil {
		return nil, err
	}
	if ends := Manifests(nameA, nameB, &build.Manifest{Status: a.Status, ExitCode: a.ExitCode, Signal: a.Signal}, &build.Manifest{Status: b.Status, ExitCode: b.ExitCode, Signal: b.Signal}); !ends.Same() {
		r.Differences = append(ends.Differences, r.Differences...)
		r.finish()
	}
	return r, nil
}

// Manifests compares two results without reading their files.
func Manifests(nameA, nameB string, a, b *build.Manifest) *Report {
	r := &Report{A: nameA, B: nameB}
	for _, d := range compareresults.Compare(a, b) {
		shown := &Difference{Name: d.Path, Kind: string(d.Why), SizeA: -1, SizeB: -1, Findings: []Finding{{Cause: Unknown, A: Quote(d.A), B: Quote(d.B)}}}
		if d.Path == "" {
			shown.Name, shown.Kind = string(d.Why), commandEnd
			shown.Findings[0].ofEnd = true
		}
		if len(r.Differences) < maxListedPaths {
			r.Differences = append(r.Differences, shown)
		} else {
			r.Omitted++
		}
	}
	return r.finish()
}

const (
	// commandEnd is the Kind of a difference in the exit status, the signal or a limit.
	commandEnd = "end of the command"
	// endedDifferently stands in place of a cause for such a difference, because only the logs can give one.
	endedDifferently = "the command ended differently"
)

// maxListedPaths limits the number of differences in a report from Manifests.
const maxListedPaths = 100
