package blake3names

import (
	"bytes"
	"cmp"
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

// Result returns a copy of an action's result with BLAKE3 digests. An output whose BLAKE3 digest is unknown is read and
// hashed. The Tree messages of output directories are rewritten and stored.
func (v View) Result(ctx context.Context, r *repb.ActionResult) (*repb.ActionResult, error) {
	out := proto.CloneOf(r)
	w := &renaming{View: v, files: map[cas.Digest]cas.Digest{}, trees: map[cas.Digest]*repb.OutputDirectory{}}
	for _, f := range out.OutputFiles {
		if err := w.rename(ctx, &f.Digest); err != nil {
			return nil, err
		}
	}
	for _, d := range []**repb.Digest{&out.StdoutDigest, &out.StderrDigest} {
		if *d == nil {
			continue
		}
		if err := w.rename(ctx, d); err != nil {
			return nil, err
		}
	}
	for _, d := range out.OutputDirectories {
		if err := w.tree(ctx, d); err != nil {
			return nil, fmt.Errorf("output directory %q: %w", d.Path, err)
		}
	}
	return out, nil
}

// rename replaces the SHA-256 digest at p with the blob's BLAKE3 digest.
func (w *renaming) rename(ctx context.Context, p **repb.Digest) error {
	own, err := cas.FromProto(*p)
	if err != nil {
		return cas.Malformed(err)
	}
	other, ok := w.files[own]
	if !ok {
		if other, err = w.otherName(ctx, own); err != nil {
			return err
		}
		w.files[own] = other
	}
	*p = Proto(other)
	return nil
}

// otherName returns the BLAKE3 digest of the blob with the SHA-256 digest `own`. If the table lacks the answer,
// otherName reads and hashes the blob.
func (v View) otherName(ctx context.Context, own cas.Digest) (cas.Digest, error) {
	gone, err := v.own.Missing(ctx, []cas.Digest{own}) // the table also knows the blobs of other accounts
	if err != nil || len(gone) > 0 {
		return cas.Digest{}, cmp.Or(err, cas.NotFound(own))
	}
	other, ok, err := v.table.blake3Of(own)
	if err != nil {
		return cas.Digest{}, err
	}
	if ok {
		if _, both, err := v.table.Own(other); both || err != nil {
			return other, err
		}
		return other, v.table.Add(other, own) // a sweep has taken one of the two names
	}
	r, err := v.own.Open(ctx, own)
	if err != nil {
		return cas.Digest{}, err
	}
	defer r.Close()
	h := blake3.New()
	n, err := io.Copy(h, r)
	if err != nil {
		return cas.Digest{}, err
	}
	other = named(h.Sum(nil), n)
	return other, v.table.record(ctx, other, own)
}

// renaming is the state of translating one result from SHA-256 to BLAKE3. It changes the result's messages in place.
type renaming struct {
	View
	budget   tree.Budget
	files    map[cas.Digest]cas.Digest            // the new names of blobs, by their own
	trees    map[cas.Digest]*repb.OutputDirectory // those that are translated, by their own names
	bytes    int64                                // of them
	children map[cas.Digest]*repb.Directory       // of the present one, by their own names
	done     map[cas.Digest]cas.Digest            // those that have their new names inside
	apart    bool                                 // its client wants each directory as a blob too
}

// tree rewrites the Tree message of an output directory with BLAKE3 digests, stores it, and updates d.
func (w *renaming) tree(ctx context.Context, d *repb.OutputDirectory) error {
	at, err := cas.FromProto(d.TreeDigest)
	if err != nil {
		return cas.Malformed(err)
	}
	if same := w.trees[at]; same != nil {
		d.TreeDigest, d.RootDirectoryDigest = same.TreeDigest, same.RootDirectoryDigest
		return nil
	}
	raw, err := readLimited(ctx, w.own, at, maxTreeBytes-w.bytes)
	if err != nil {
		return err
	}
	w.bytes += at.Size
	var t repb.Tree
	if err := w.budget.Decode(raw, &t); err != nil {
		return fmt.Errorf("tree %s: %w", at, err)
	}
	if t.Root == nil {
		return fmt.Errorf("%w: tree %s has no root", ErrMalformed, at)
	}
	w.children, w.done = map[cas.Digest]*repb.Directory{}, map[cas.Digest]cas.Digest{}
	for _, c := range t.Children {
		raw, err := proto.MarshalOptions{Deterministic: true}.Marshal(c)
		if err != nil {
			return err
		}
		w.children[cas.Of(raw)] = c
	}
	w.apart = d.RootDirectoryDigest != nil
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

// directory replaces all digests in m and its subdirectories with BLAKE3 digests. It returns the BLAKE3 digest of m.
func (w *renaming) directory(ctx context.Context, m *repb.Directory, depth int) (cas.Digest, error) {
	if depth > tree.MaxDepth {
		return cas.Digest{}, tree.ErrTooDeep
	}
	for _, f := range m.Files {
		if err := w.rename(ctx, &f.Digest); err != nil {
			return cas.Digest{}, err
		}
	}
	for _, c := range m.Directories {
		own, err := cas.FromProto(c.Digest)
		if err != nil {
			return cas.Digest{}, cas.Malformed(err)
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
	if err == nil && w.apart {
		err = w.Put(ctx, Of(raw), bytes.NewReader(raw))
	}
	return Of(raw), err
}
