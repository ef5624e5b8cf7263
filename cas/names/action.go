package names

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/proto"

	"gavel/cas"
	"gavel/cas/tree"
)

// ErrMalformed says that a blob is not what its place in an action asks for.
var ErrMalformed = errors.New("malformed")

// MissingError names blobs, by BLAKE3, that an action needs and the store does not have.
type MissingError struct{ Digests []cas.Digest }

func (e *MissingError) Error() string {
	return fmt.Sprintf("%d blobs that the action needs are not in the store, such as %s", len(e.Digests), e.Digests[0])
}

// Unwrap makes it a cas.ErrNotFound.
func (e *MissingError) Unwrap() error { return cas.ErrNotFound }

// Action returns the SHA-256 name of the same action with its own names in place of those by
// BLAKE3: in the action and in every directory of its inputs. It stores what it has written anew.
// The same action always gives the same name.
func (v View) Action(ctx context.Context, d cas.Digest) (cas.Digest, error) {
	raw, err := read(ctx, v, d, cas.MaxActionBytes)
	if errors.Is(err, cas.ErrNotFound) {
		return cas.Digest{}, &MissingError{[]cas.Digest{d}}
	}
	if err != nil {
		return cas.Digest{}, err
	}
	var m repb.Action
	if err := proto.Unmarshal(raw, &m); err != nil {
		return cas.Digest{}, fmt.Errorf("%w: blob %s is no action", ErrMalformed, d)
	}
	w := &rewriting{View: v, done: map[cas.Digest]cas.Digest{}}
	m.CommandDigest = w.file(ctx, m.CommandDigest)
	root, err := FromProto(m.InputRootDigest)
	if err != nil {
		return cas.Digest{}, fmt.Errorf("%w: the input root: %w", ErrMalformed, err)
	}
	root, err = w.directory(ctx, root, 0)
	if err != nil {
		return cas.Digest{}, err
	}
	if err := w.check(ctx); err != nil {
		return cas.Digest{}, err
	}
	m.InputRootDigest = root.Proto()
	return w.write(ctx, &m)
}

// rewriting is the translation of one action.
type rewriting struct {
	View
	done  map[cas.Digest]cas.Digest // directories
	bytes int64                     // of them
	files []cas.Digest              // by BLAKE3
	lacks []cas.Digest              // what has no other name, or no content
	err   error                     // the first malformed name
}

// file returns the own name of a file. What is wrong with it is noted.
func (w *rewriting) file(ctx context.Context, p *repb.Digest) *repb.Digest {
	d, err := FromProto(p)
	if err != nil {
		w.err = errors.Join(w.err, fmt.Errorf("%w: %w", ErrMalformed, err))
		return p
	}
	own, ok, err := w.table.resolve(ctx, d)
	switch {
	case err != nil:
		w.err = errors.Join(w.err, err)
	case !ok:
		w.lacks = append(w.lacks, d)
	default:
		w.files = append(w.files, d)
	}
	return own.Proto()
}

func (w *rewriting) directory(ctx context.Context, d cas.Digest, depth int) (cas.Digest, error) {
	if own, ok := w.done[d]; ok {
		return own, nil
	}
	if w.bytes += d.Size; depth > tree.MaxDepth || int64(len(w.done)) >= tree.DefaultLimits.Directories || w.bytes > tree.DefaultLimits.ListBytes {
		return cas.Digest{}, fmt.Errorf("%w: the inputs have more directories than a farm takes", cas.ErrTooLarge)
	}
	raw, err := read(ctx, w, d, tree.MaxDirectoryBytes)
	if errors.Is(err, cas.ErrNotFound) {
		w.lacks = append(w.lacks, d)
		w.done[d] = cas.Empty
		return cas.Empty, nil
	}
	if err != nil {
		return cas.Digest{}, err
	}
	var m repb.Directory
	if err := proto.Unmarshal(raw, &m); err != nil {
		return cas.Digest{}, fmt.Errorf("%w: blob %s is no directory", ErrMalformed, d)
	}
	for _, f := range m.Files {
		f.Digest = w.file(ctx, f.Digest)
	}
	for _, c := range m.Directories {
		child, err := FromProto(c.Digest)
		if err != nil {
			return cas.Digest{}, fmt.Errorf("%w: %w", ErrMalformed, err)
		}
		if child, err = w.directory(ctx, child, depth+1); err != nil {
			return cas.Digest{}, err
		}
		c.Digest = child.Proto()
	}
	if len(w.lacks) > 0 || w.err != nil { // the action is refused in the end
		w.done[d] = cas.Empty
		return cas.Empty, nil
	}
	own, err := w.write(ctx, &m)
	w.done[d] = own
	return own, err
}

// write stores a message under its own name, unless it is there.
func (w *rewriting) write(ctx context.Context, m proto.Message) (cas.Digest, error) {
	raw, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		return cas.Digest{}, err
	}
	d := cas.Of(raw)
	gone, err := w.own.Missing(ctx, []cas.Digest{d})
	if err != nil || len(gone) == 0 {
		return d, err
	}
	return d, w.own.Put(ctx, d, bytes.NewReader(raw))
}

// check returns an error that names what is missing or malformed.
func (w *rewriting) check(ctx context.Context) error {
	if w.err != nil {
		return w.err
	}
	gone, err := w.Missing(ctx, w.files)
	if err != nil {
		return err
	}
	if gone = cas.Unique(append(w.lacks, gone...)); len(gone) > 0 {
		return &MissingError{gone}
	}
	return nil
}
