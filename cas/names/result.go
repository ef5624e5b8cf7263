package names

import (
	"bytes"
	"context"
	"fmt"
	"io"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"github.com/zeebo/blake3"
	"google.golang.org/protobuf/proto"

	"gavel/cas"
	"gavel/cas/tree"
)

// maxTreeBytes bounds the listings of a result's output directories together.
const maxTreeBytes = 64 << 20

// Result returns the result of an action with names by BLAKE3. An output that has none yet is read
// for that. Trees of output directories are stored with their new names.
func (v View) Result(ctx context.Context, r *repb.ActionResult) (*repb.ActionResult, error) {
	out := proto.CloneOf(r)
	for _, f := range out.OutputFiles {
		if err := v.rename(ctx, &f.Digest); err != nil {
			return nil, err
		}
	}
	for _, d := range []**repb.Digest{&out.StdoutDigest, &out.StderrDigest} {
		if *d == nil {
			continue
		}
		if err := v.rename(ctx, d); err != nil {
			return nil, err
		}
	}
	w := &renaming{View: v, trees: map[cas.Digest]*repb.OutputDirectory{}}
	for _, d := range out.OutputDirectories {
		if err := w.tree(ctx, d); err != nil {
			return nil, fmt.Errorf("output directory %q: %w", d.Path, err)
		}
	}
	return out, nil
}

// rename replaces a blob's own name by the one by BLAKE3.
func (v View) rename(ctx context.Context, p **repb.Digest) error {
	own, err := cas.FromProto(*p)
	if err != nil {
		return err
	}
	other, ok, err := v.table.other(own)
	if err != nil {
		return err
	}
	if !ok {
		r, err := v.own.Open(ctx, own)
		if err != nil {
			return err
		}
		h := blake3.New()
		n, err := io.Copy(h, r)
		if closing := r.Close(); err == nil {
			err = closing
		}
		if err != nil {
			return err
		}
		other = named(h.Sum(nil), n)
	}
	*p = Proto(other)
	if !ok {
		return v.table.record(ctx, other, own)
	}
	return v.table.add(other, own) // also if it was found: a sweep may have taken one of the two names
}

// renaming is the translation of a result's output directories, whose messages it changes.
type renaming struct {
	View
	trees    map[cas.Digest]*repb.OutputDirectory // those that are translated, by their own names
	bytes    int64                                // of them
	children map[cas.Digest]*repb.Directory       // of the present one, by their own names
	done     map[cas.Digest]cas.Digest            // those that have their new names inside
}

// tree writes the tree of an output directory anew.
func (w *renaming) tree(ctx context.Context, d *repb.OutputDirectory) error {
	at, err := cas.FromProto(d.TreeDigest)
	if err != nil {
		return err
	}
	if same := w.trees[at]; same != nil {
		d.TreeDigest, d.RootDirectoryDigest = same.TreeDigest, same.RootDirectoryDigest
		return nil
	}
	raw, err := read(ctx, w.own, at, maxTreeBytes-w.bytes)
	if err != nil {
		return err
	}
	w.bytes += at.Size
	var t repb.Tree
	if err := proto.Unmarshal(raw, &t); err != nil {
		return fmt.Errorf("%w: blob %s is no tree", ErrMalformed, at)
	}
	w.children, w.done = map[cas.Digest]*repb.Directory{}, map[cas.Digest]cas.Digest{}
	for _, c := range t.Children {
		raw, err := proto.MarshalOptions{Deterministic: true}.Marshal(c)
		if err != nil {
			return err
		}
		w.children[cas.Of(raw)] = c
	}
	root, err := w.directory(ctx, t.Root, 0)
	if err != nil {
		return err
	}
	if raw, err = (proto.MarshalOptions{Deterministic: true}).Marshal(&t); err != nil {
		return err
	}
	name := Of(raw)
	d.TreeDigest = Proto(name)
	if d.RootDirectoryDigest != nil {
		d.RootDirectoryDigest = Proto(root)
	}
	w.trees[at] = d
	return w.Put(ctx, name, bytes.NewReader(raw))
}

// directory gives all that a directory lists its new name, and returns that of the directory.
func (w *renaming) directory(ctx context.Context, m *repb.Directory, depth int) (cas.Digest, error) {
	if depth > tree.MaxDepth {
		return cas.Digest{}, fmt.Errorf("%w: directories are nested deeper than %d", cas.ErrTooLarge, tree.MaxDepth)
	}
	for _, f := range m.Files {
		if err := w.rename(ctx, &f.Digest); err != nil {
			return cas.Digest{}, err
		}
	}
	for _, c := range m.Directories {
		own, err := cas.FromProto(c.Digest)
		if err != nil {
			return cas.Digest{}, err
		}
		name, ok := w.done[own]
		if !ok {
			child := w.children[own]
			if child == nil {
				return cas.Digest{}, fmt.Errorf("%w: the tree lacks directory %s", ErrMalformed, own)
			}
			if name, err = w.directory(ctx, child, depth+1); err != nil {
				return cas.Digest{}, err
			}
			w.done[own] = name
		}
		c.Digest = Proto(name)
	}
	raw, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	return Of(raw), err
}
