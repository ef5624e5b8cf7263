package blake3names

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/proto"

	"gavel/cas"
	"gavel/cas/tree"
)

// ErrMalformed says that a blob does not hold the expected kind of message. For example, an action's input root is not
// a Directory.
var ErrMalformed = cas.ErrMalformed

// MissingError lists the BLAKE3 digests of blobs that an action needs and the store does not have.
type MissingError struct{ Digests []cas.Digest }

func (e *MissingError) Error() string {
	return fmt.Sprintf("%d blobs that the action needs are not in the store, such as %s", len(e.Digests), e.Digests[0])
}

// Unwrap returns cas.ErrNotFound.
func (e *MissingError) Unwrap() error { return cas.ErrNotFound }

// Action translates the action with the BLAKE3 digest d to SHA-256, and returns its new digest. It replaces the digests
// in the action and in every input directory, and stores the rewritten messages. The same action always gives the same
// digest.
func (v View) Action(ctx context.Context, d cas.Digest) (cas.Digest, error) {
	raw, err := readLimited(ctx, v, d, cas.MaxActionBytes)
	if errors.Is(err, cas.ErrNotFound) {
		return cas.Digest{}, &MissingError{[]cas.Digest{d}}
	}
	if err != nil {
		return cas.Digest{}, err
	}
	var m repb.Action
	if err := cas.Unmarshal(raw, &m); err != nil {
		return cas.Digest{}, fmt.Errorf("blob %s is not an action: %w", d, err)
	}
	command, err := FromProto(m.CommandDigest)
	if err != nil {
		return cas.Digest{}, fmt.Errorf("%w: the action's command digest: %w", ErrMalformed, err)
	}
	root, err := FromProto(m.InputRootDigest)
	if err != nil {
		return cas.Digest{}, fmt.Errorf("%w: the action's input root digest: %w", ErrMalformed, err)
	}
	w := &rewriting{View: v, done: map[cas.Digest]cas.Digest{}, found: map[cas.Digest]cas.Digest{}}
	if err := w.resolveFiles(ctx, []cas.Digest{command}); err != nil {
		return cas.Digest{}, err
	}
	if root, err = w.directory(ctx, root, make(dirPath, 0, tree.MaxDepth+1)); err != nil {
		return cas.Digest{}, err
	}
	if err := w.checkMissing(ctx); err != nil {
		return cas.Digest{}, err
	}
	m.CommandDigest, m.InputRootDigest = w.found[command].Proto(), root.Proto()
	return w.write(ctx, &m)
}

// rewriting is the state of translating one action from BLAKE3 to SHA-256. It stops at the first malformed blob. It
// continues after a missing blob, so that the error can list all of them. Each blob is looked up only once.
type rewriting struct {
	View
	budget tree.Budget
	done   map[cas.Digest]cas.Digest // the own names of directories
	found  map[cas.Digest]cas.Digest // the own names of files; the zero Digest if there is none
	files  []cas.Digest              // those that have an own name, by BLAKE3
	lacks  []cas.Digest              // what has no other name, or no content
}

// resolveFiles looks up the SHA-256 digests of files that are named by BLAKE3. It asks the other machines once for all unknown
// files.
func (w *rewriting) resolveFiles(ctx context.Context, files []cas.Digest) error {
	files = slices.DeleteFunc(cas.Unique(files), func(d cas.Digest) bool { _, ok := w.found[d]; return ok })
	if err := w.table.fetch(ctx, files...); err != nil {
		return err
	}
	for _, d := range files {
		own, ok, err := w.table.Own(d)
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		if ok {
			w.found[d], w.files = own, append(w.files, d)
		} else {
			w.found[d], w.lacks = cas.Digest{}, append(w.lacks, d)
		}
	}
	return nil
}

// dirPath lists the names on the path from the input root to a directory. They are joined only for an error message,
// because a tree may have a million long paths.
type dirPath []string

func (p dirPath) String() string { return cmp.Or(strings.Join(p, "/"), ".") }

func (w *rewriting) directory(ctx context.Context, d cas.Digest, at dirPath) (cas.Digest, error) {
	if own, ok := w.done[d]; ok {
		return own, nil
	}
	if len(at) > tree.MaxDepth {
		return cas.Digest{}, fmt.Errorf("%w at %.64q…", tree.ErrTooDeep, at)
	}
	if err := cmp.Or(ctx.Err(), w.budget.Admit(d)); err != nil {
		return cas.Digest{}, fmt.Errorf("at %q: %w", at, err)
	}
	raw, err := cas.ReadAll(ctx, w, d)
	if errors.Is(err, cas.ErrNotFound) {
		w.lacks = append(w.lacks, d)
		w.done[d] = cas.Empty
		return cas.Empty, nil
	}
	if err != nil {
		return cas.Digest{}, err
	}
	var m repb.Directory
	if err := w.budget.Decode(raw, &m); err != nil {
		return cas.Digest{}, fmt.Errorf("in %q, directory %s: %w", at, d, err)
	}
	files := make([]cas.Digest, len(m.Files))
	for i, f := range m.Files {
		if files[i], err = FromProto(f.Digest); err != nil {
			return cas.Digest{}, fmt.Errorf("%w: file %q in %q: %w", ErrMalformed, f.Name, at, err)
		}
	}
	if err := w.resolveFiles(ctx, files); err != nil {
		return cas.Digest{}, err
	}
	for i, f := range m.Files {
		f.Digest = w.found[files[i]].Proto()
	}
	for _, c := range m.Directories {
		child, err := FromProto(c.Digest)
		if err != nil {
			return cas.Digest{}, fmt.Errorf("%w: directory %q in %q: %w", ErrMalformed, c.Name, at, err)
		}
		if child, err = w.directory(ctx, child, append(at, c.Name[:min(len(c.Name), tree.MaxNameBytes)])); err != nil {
			return cas.Digest{}, err
		}
		c.Digest = child.Proto()
	}
	if len(w.lacks) > 0 { // the action is refused in the end
		w.done[d] = cas.Empty
		return cas.Empty, nil
	}
	own, err := w.write(ctx, &m)
	w.done[d] = own
	return own, err
}

// write stores a message under its SHA-256 digest, unless the store already has it, and returns the digest.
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

// checkMissing returns a *MissingError if the store lacks any blob that the action needs.
func (w *rewriting) checkMissing(ctx context.Context) error {
	gone, err := w.Missing(ctx, w.files)
	if err != nil {
		return err
	}
	if gone = cas.Unique(append(w.lacks, gone...)); len(gone) > 0 {
		return &MissingError{gone}
	}
	return nil
}
