package rebuild

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"gavel/cas"
	"gavel/cas/plaindir"
	"gavel/cas/tree"
)

// source is an input tree and where its blobs come from.
type source struct {
	root cas.Digest
	from cas.Fetcher
}

// statedInputs returns the input tree that the provenance statement names.
func (p *Plan) statedInputs() source {
	return source{p.tree.Root, cas.InProcess{Store: p.inputs}}
}

// actualInputs returns the input tree with the files that are really present, in place of those that the statement names. The
// tree has a different root digest. It fails if a file is missing.
func (p *Plan) actualInputs() (source, error) {
	var entries []tree.Entry
	err := p.tree.Walk(func(e tree.Entry) error {
		if f, bad := p.bad[e.Digest]; bad && e.Type == tree.File {
			if f.Absent() {
				return fmt.Errorf("%w: %s", ErrInputs, Changed{e.Path, f.Want, f.Got})
			}
			e.Digest = f.Got
		}
		entries = append(entries, e)
		return nil
	})
	if err != nil {
		return source{}, err
	}
	slices.SortFunc(entries, func(a, b tree.Entry) int { return cmp.Compare(a.Path, b.Path) })
	root, lists, err := tree.Directories(entries)
	if err != nil {
		return source{}, fmt.Errorf("listing the changed inputs: %w", err)
	}
	s := &patched{Dir: p.inputs, lists: lists, found: make(map[cas.Digest]plaindir.Finding)}
	for _, f := range p.bad {
		s.found[f.Got] = f
	}
	return source{root, cas.InProcess{Store: s}}, nil
}

// patched is a store that serves the changed input files under their actual digests.
type patched struct {
	*plaindir.Dir
	lists map[cas.Digest][]byte
	found map[cas.Digest]plaindir.Finding
}

// Open implements cas.Store.
func (s *patched) Open(ctx context.Context, d cas.Digest) (io.ReadCloser, error) {
	if raw, ok := s.lists[d]; ok {
		return io.NopCloser(bytes.NewReader(raw)), nil
	}
	if f, ok := s.found[d]; ok {
		return s.OpenFound(f)
	}
	return s.Dir.Open(ctx, d)
}
