//go:build linux

package blake3names

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/proto"

	"gavel/cas"
	"gavel/internal/testkit/kvtest"
)

// memory is a store in memory.
type memory struct {
	mu    sync.Mutex
	blobs map[cas.Digest][]byte
}

func newMemory() *memory { return &memory{blobs: map[cas.Digest][]byte{cas.Empty: nil}} }

func (m *memory) Missing(_ context.Context, ds []cas.Digest) (out []cas.Digest, _ error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, d := range cas.Unique(ds) {
		if _, ok := m.blobs[d]; !ok {
			out = append(out, d)
		}
	}
	return out, nil
}

func (m *memory) Open(_ context.Context, d cas.Digest) (io.ReadCloser, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	raw, ok := m.blobs[d]
	if !ok {
		return nil, cas.NotFound(d)
	}
	return io.NopCloser(bytes.NewReader(raw)), nil
}

func (m *memory) Put(_ context.Context, d cas.Digest, r io.Reader) error {
	raw, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	if cas.Of(raw) != d {
		return cas.ErrDigestMismatch
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.blobs[d] = raw
	return nil
}

func (m *memory) has(d cas.Digest) bool {
	gone, _ := m.Missing(context.Background(), []cas.Digest{d}) // it never fails
	return len(gone) == 0
}

// naming puts messages and files into a store under the names of one function.
type naming struct {
	t     *testing.T
	to    cas.Store
	of    func([]byte) cas.Digest
	proto func(cas.Digest) *repb.Digest
}

func byBlake3(t *testing.T, to cas.Store) naming { return naming{t, to, Of, Proto} }
func bySHA256(t *testing.T, to cas.Store) naming { return naming{t, to, cas.Of, cas.Digest.Proto} }

func (n naming) put(raw []byte) *repb.Digest {
	n.t.Helper()
	if err := n.to.Put(n.t.Context(), n.of(raw), bytes.NewReader(raw)); err != nil {
		n.t.Fatal(err)
	}
	return n.proto(n.of(raw))
}

func (n naming) message(m proto.Message) *repb.Digest {
	raw, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		n.t.Fatal(err)
	}
	return n.put(raw)
}

// directory makes the same random directory from the same seed, whatever names it gives.
func (n naming) directory(r *rand.Rand, depth int) *repb.Digest {
	m := &repb.Directory{}
	for i := range r.IntN(4) {
		m.Files = append(m.Files, &repb.FileNode{Name: string(rune('a' + i)), IsExecutable: r.IntN(2) == 0, Digest: n.put(make([]byte, r.IntN(3)))})
	}
	for i := range r.IntN(4) {
		if depth > 0 {
			m.Directories = append(m.Directories, &repb.DirectoryNode{Name: string(rune('k' + i)), Digest: n.directory(r, depth-1)})
		}
	}
	return n.message(m)
}

func (n naming) action(seed uint64) *repb.Digest {
	return n.message(&repb.Action{
		CommandDigest: n.message(&repb.Command{Arguments: []string{"make"}}), InputRootDigest: n.directory(rand.New(rand.NewPCG(seed, 0)), 3), Salt: []byte{byte(seed)},
	})
}

// A translated action is what a client that uses SHA-256 would have sent.
func TestActionIsThatOfSHA256(t *testing.T) {
	for seed := range uint64(40) {
		store := newMemory()
		view := New(kvtest.Open(t), t.TempDir()).View(store)
		d, err := FromProto(byBlake3(t, view).action(seed))
		if err != nil {
			t.Fatal(err)
		}
		got, err := view.Action(t.Context(), d)
		if want := bySHA256(t, newMemory()).action(seed); err != nil || got.Hash != want.Hash {
			t.Fatalf("seed %d: %v, %v; want %v", seed, got, err, want)
		}
		if gone, err := store.Missing(t.Context(), []cas.Digest{got}); err != nil || len(gone) > 0 {
			t.Fatalf("seed %d: the action is not stored: %v", seed, err)
		}
	}
}

func TestMissingInputsAreNamed(t *testing.T) {
	store := newMemory()
	view := New(kvtest.Open(t), t.TempDir()).View(store)
	n := byBlake3(t, view)
	swept, never := n.put([]byte("swept")), Proto(Of([]byte("never sent")))
	delete(store.blobs, cas.Of([]byte("swept")))
	root := n.message(&repb.Directory{Files: []*repb.FileNode{{Name: "a", Digest: never}, {Name: "b", Digest: swept}}, Directories: []*repb.DirectoryNode{{Name: "c", Digest: Proto(Of([]byte("no directory")))}}})
	d, err := FromProto(n.message(&repb.Action{CommandDigest: n.message(&repb.Command{}), InputRootDigest: root}))
	if err != nil {
		t.Fatal(err)
	}
	var missing *MissingError
	if _, err := view.Action(t.Context(), d); !errors.As(err, &missing) || !errors.Is(err, cas.ErrNotFound) || len(missing.Digests) != 3 {
		t.Errorf("got %v", err)
	}
	if _, err := view.Action(t.Context(), Of([]byte("x"))); !errors.As(err, &missing) {
		t.Errorf("a missing action: %v", err)
	}
	// Directories that are listed many times are read once, also if something below them is missing.
	deep := n.message(&repb.Directory{Files: []*repb.FileNode{{Name: "a", Digest: never}}})
	for range 60 {
		deep = n.message(&repb.Directory{Directories: []*repb.DirectoryNode{{Name: "a", Digest: deep}, {Name: "b", Digest: deep}}})
	}
	if d, err = FromProto(n.message(&repb.Action{CommandDigest: n.message(&repb.Command{}), InputRootDigest: deep})); err != nil {
		t.Fatal(err)
	}
	if _, err := view.Action(t.Context(), d); !errors.As(err, &missing) || len(missing.Digests) != 1 {
		t.Errorf("2^60 ways to a missing file: %v", err)
	}
	for name, m := range map[string]proto.Message{
		"no root":      &repb.Action{CommandDigest: n.message(&repb.Command{})},
		"a short name": &repb.Action{CommandDigest: &repb.Digest{Hash: "12", SizeBytes: 1}, InputRootDigest: n.message(&repb.Directory{})},
		"no directory": &repb.Action{CommandDigest: n.message(&repb.Command{}), InputRootDigest: n.put([]byte("\xff\xff"))},
	} {
		d, err := FromProto(n.message(m))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := view.Action(t.Context(), d); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// What is stored has the name that its uploader gave, whatever its size.
func TestPut(t *testing.T) {
	table := New(kvtest.Open(t), t.TempDir())
	store := newMemory()
	view := table.View(store)
	for _, size := range []int{0, 1, maxHeldBytes, maxHeldBytes + 1} {
		content := bytes.Repeat([]byte{'x'}, size)
		d := Of(content)
		if gone, err := view.Missing(t.Context(), []cas.Digest{d, d}); err != nil || len(gone) != min(size, 1) {
			t.Errorf("%d bytes, before: %v, %v", size, gone, err)
		}
		if err := view.Put(t.Context(), d, io.MultiReader(bytes.NewReader(content), strings.NewReader("more"))); !errors.Is(err, cas.ErrDigestMismatch) {
			t.Errorf("%d bytes and more: %v", size, err)
		}
		if size > 0 {
			if err := view.Put(t.Context(), d, bytes.NewReader(content[1:])); !errors.Is(err, cas.ErrDigestMismatch) {
				t.Errorf("%d bytes, one missing: %v", size, err)
			}
		}
		if err := view.Put(t.Context(), d, bytes.NewReader(content)); err != nil {
			t.Errorf("%d bytes: %v", size, err)
		}
		got, err := readLimited(t.Context(), view, d, int64(size))
		if err != nil || !bytes.Equal(got, content) {
			t.Errorf("%d bytes come back as %d: %v", size, len(got), err)
		}
	}
	delete(store.blobs, cas.Of([]byte("x")))
	if _, err := view.Open(t.Context(), Of([]byte("x"))); !errors.Is(err, cas.ErrNotFound) || strings.Contains(err.Error(), cas.Of([]byte("x")).Hash) {
		t.Errorf("a blob that is gone, or another account's: %v", err)
	}
	huge := cas.Digest{Hash: Of([]byte("x")).Hash, Size: cas.MaxBlobBytes + 1}
	if err := view.Put(t.Context(), huge, nil); !errors.Is(err, cas.ErrTooLarge) { // nothing is read
		t.Errorf("a huge blob: %v", err)
	}
	if _, err := view.Open(t.Context(), cas.Of([]byte("x"))); !errors.Is(err, cas.ErrNotFound) {
		t.Errorf("a blob under its own name: %v", err)
	}
}

// Names go when their blobs have gone, and not before.
func TestSweep(t *testing.T) {
	table := New(kvtest.Open(t), t.TempDir())
	store := newMemory()
	view := table.View(store)
	if err := table.Sweep(t.Context(), time.Now(), store.has); err != nil {
		t.Errorf("an unused table: %v", err)
	}
	byBlake3(t, view).put([]byte("stays"))
	byBlake3(t, view).put([]byte("goes"))
	delete(store.blobs, cas.Of([]byte("goes")))
	known := func(content string) bool {
		t.Helper()
		_, a, err := table.Own(Of([]byte(content)))
		_, b, berr := table.blake3Of(cas.Of([]byte(content)))
		if err != nil || berr != nil || a != b {
			t.Fatalf("%s: %v %v, %v %v", content, a, b, err, berr)
		}
		return a
	}
	if err := table.Sweep(t.Context(), time.Now().Add(-time.Hour), store.has); err != nil || !known("stays") || !known("goes") {
		t.Errorf("young names went: %v", err)
	}
	if err := table.Sweep(t.Context(), time.Now().Add(time.Hour), store.has); err != nil || !known("stays") || known("goes") {
		t.Errorf("after the sweep: %v", err)
	}
}
