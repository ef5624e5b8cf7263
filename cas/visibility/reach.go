package visibility

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/proto"

	"gavel/cas"
	"gavel/cas/tree"
)

// Set has all blobs that an action needs: itself, its command, and all directories and files of
// its input root. It never changes.
type Set struct {
	blobs           map[key]kind
	action, command key
	Totals          tree.Totals // of the input root, expanded
}

// kind is a blob's role in a Set: a file, a directory, or the action or command message.
type kind uint8

const (
	kindFile kind = iota
	kindDirectory
	kindMessage // the action or its command
)

// key is a valid digest in 40 bytes, with no pointer for the collector to follow.
type key struct {
	sum  [sha256.Size]byte
	size int64
}

func keyOf(d cas.Digest) key { return key{d.Sum(), d.Size} }

// Has reports whether d is in the set.
func (s *Set) Has(d cas.Digest) bool {
	if d.Validate() != nil {
		return false
	}
	_, ok := s.blobs[keyOf(d)]
	return ok
}

// Len is the number of distinct blobs.
func (s *Set) Len() int { return len(s.blobs) }

// Digests returns the blobs of the set, in any order.
func (s *Set) Digests() []cas.Digest {
	out := make([]cas.Digest, 0, len(s.blobs))
	for b := range s.blobs {
		out = append(out, cas.OfSum(b.sum, b.size))
	}
	return out
}

func (s *Set) add(as kind, ds ...cas.Digest) {
	for _, d := range ds {
		s.blobs[keyOf(d)] = as
	}
}

// MissingError lists blobs that an action needs and that its account has not uploaded or may not read. The two cases
// are not distinguished. The error wraps cas.ErrNotFound.
type MissingError struct{ Digests []cas.Digest }

func (e *MissingError) Error() string {
	return fmt.Sprintf("%d blobs are missing, the first is %s: upload them and try again", len(e.Digests), e.Digests[0])
}

// Unwrap returns cas.ErrNotFound.
func (e *MissingError) Unwrap() error { return cas.ErrNotFound }

// Reach returns the set of blobs that an action needs, and checks that view can read each of them. Without this check,
// somebody could put the digest of another account's blob into a tree, and have a worker read it.
func Reach(ctx context.Context, view cas.Store, action cas.Digest, l tree.Limits) (*Set, error) {
	s, files, err := named(ctx, view, action, l)
	if err != nil {
		return nil, err
	}
	missing, err := view.Missing(ctx, files)
	if err != nil {
		return nil, err
	}
	if len(missing) > 0 {
		return nil, &MissingError{missing}
	}
	return s, nil
}

// named implements Named. It also returns the digests of the input files, whose presence it does not check.
func named(ctx context.Context, view cas.Store, action cas.Digest, l tree.Limits) (*Set, []cas.Digest, error) {
	var a repb.Action
	if err := readMessage(ctx, view, action, cas.MaxActionBytes, &a); err != nil {
		return nil, nil, fmt.Errorf("action: %w", err)
	}
	command, err := cas.FromProto(a.CommandDigest)
	if err != nil {
		return nil, nil, fmt.Errorf("action's command: %w", cas.Malformed(err))
	}
	root, err := cas.FromProto(a.InputRootDigest)
	if err != nil {
		return nil, nil, fmt.Errorf("action's input root: %w", cas.Malformed(err))
	}
	if err := readMessage(ctx, view, command, cas.MaxWideCommandBytes, &repb.Command{}); err != nil {
		return nil, nil, fmt.Errorf("command: %w", err)
	}
	inputs, err := tree.Load(ctx, cas.InProcess{Store: view}, root, l)
	if err != nil {
		return nil, nil, err
	}
	files := inputs.Files()
	s := &Set{blobs: make(map[key]kind, len(files)+len(inputs.Directories())+2), action: keyOf(action), command: keyOf(command), Totals: inputs.Totals}
	s.add(kindFile, files...)
	s.add(kindDirectory, inputs.Directories()...)
	s.add(kindMessage, action, command)
	return s, files, nil
}

func readMessage(ctx context.Context, view cas.Store, d cas.Digest, maxBytes int64, m proto.Message) error {
	if d.Size > maxBytes {
		return fmt.Errorf("blob %s: %w: the limit is %d bytes", d, cas.ErrTooLarge, maxBytes)
	}
	r, err := view.Open(ctx, d)
	if errors.Is(err, cas.ErrNotFound) {
		return &MissingError{[]cas.Digest{d}}
	}
	if err != nil {
		return err
	}
	defer r.Close()
	raw := make([]byte, d.Size)
	if _, err := io.ReadFull(r, raw); err != nil {
		return err
	}
	if err := cas.Unmarshal(raw, m); err != nil {
		return fmt.Errorf("blob %s is not a valid message: %w", d, err)
	}
	return nil
}
