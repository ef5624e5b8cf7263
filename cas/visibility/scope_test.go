//go:build linux

package visibility

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/proto"

	"gavel/cas"
	"gavel/cas/disk"
	"gavel/cas/tree"
	"gavel/internal/store/kv"
	"gavel/internal/testkit/kvtest"
)

var alice, bob = [32]byte{1}, [32]byte{2}

type farm struct {
	*testing.T
	store    cas.Store
	accounts *Accounts
	db       *kv.DB
}

func newFarm(t *testing.T) farm {
	t.Helper()
	s, err := disk.Open(t.TempDir(), disk.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	db := kvtest.Open(t)
	return farm{t, s, NewAccounts(db), db}
}

func (f farm) view(account [32]byte) View { return NewView(f.store, f.accounts, account) }

func (f farm) put(v cas.Store, b []byte) cas.Digest {
	f.Helper()
	if err := v.Put(f.Context(), cas.Of(b), bytes.NewReader(b)); err != nil {
		f.Fatal(err)
	}
	return cas.Of(b)
}

func (f farm) message(v cas.Store, m proto.Message) cas.Digest {
	raw, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		f.Fatal(err)
	}
	return f.put(v, raw)
}

// sees returns whether v shows d, and checks that Missing and Open agree.
func (f farm) sees(v cas.Store, d cas.Digest) bool {
	f.Helper()
	missing, err := v.Missing(f.Context(), []cas.Digest{d})
	if err != nil {
		f.Fatal(err)
	}
	r, err := v.Open(f.Context(), d)
	if err == nil {
		_, err = io.ReadAll(r)
		r.Close()
	} else if err.Error() != cas.NotFound(d).Error() {
		f.Errorf("the error reveals more than that the blob is missing: %v", err)
	}
	if (err == nil) != (len(missing) == 0) {
		f.Errorf("%s: missing %v, but reading says %v", d, missing, err)
	}
	return err == nil
}

func TestAccountsAreSeparate(t *testing.T) {
	f := newFarm(t)
	a, b := f.view(alice), f.view(bob)
	secret := []byte("alice's secret")
	d := f.put(a, secret)
	if !f.sees(a, d) || f.sees(b, d) {
		t.Error("alice must see her blob and bob must not")
	}
	// Knowing a blob's digest does not prove that one has its content.
	for _, lie := range []string{"", "alice's secreT", "alice's secret and more"} {
		if err := b.Put(t.Context(), d, strings.NewReader(lie)); !errors.Is(err, cas.ErrDigestMismatch) {
			t.Errorf("bob uploaded %q for it: %v", lie, err)
		}
		if f.sees(b, d) {
			t.Fatalf("bob sees the blob after uploading %q", lie)
		}
	}
	f.put(b, secret)
	if !f.sees(b, d) {
		t.Error("bob has uploaded the content, but does not see the blob")
	}
	if !f.sees(b, cas.Empty) {
		t.Error("the empty blob is missing")
	}
	other := NewAccounts(f.db)
	if !f.sees(NewView(f.store, other, alice), d) {
		t.Error("the engine does not have the grant")
	}
	if f.sees(NewView(f.store, other, [32]byte{3}), d) {
		t.Error("an account that never did anything sees the blob")
	}
}

func TestGrant(t *testing.T) {
	f := newFarm(t)
	d := f.put(f.view(alice), []byte("output"))
	gone := cas.Of([]byte("never uploaded"))
	for range 2 {
		if err := f.accounts.Grant(t.Context(), bob, []cas.Digest{d, gone}); err != nil {
			t.Fatal(err)
		}
	}
	if !f.sees(f.view(bob), d) {
		t.Error("the blob was granted, but is not seen")
	}
	if f.sees(f.view(bob), gone) {
		t.Error("a grant for a missing blob made it appear")
	}
	lie := cas.Digest{Hash: d.Hash, Size: d.Size + 1}
	if f.sees(f.view(bob), lie) {
		t.Error("seen under a false size")
	}
	if err := f.accounts.Grant(t.Context(), bob, []cas.Digest{{Hash: "../../x", Size: 1}}); err == nil {
		t.Error("granted a path")
	}
}

// Whoever only names a blob may not read it: its content must have come, whole, in whatever way.
func TestOnlyContentGrants(t *testing.T) {
	f := newFarm(t)
	for _, size := range []int{10, 1 << 20} {
		secret := bytes.Repeat([]byte("s"), size)
		d := f.put(f.view(alice), secret)
		for name, sent := range map[string][]byte{"other content": bytes.Repeat([]byte("t"), size), "a part": secret[:size-1], "nothing": nil} {
			err := f.view(bob).Put(t.Context(), d, bytes.NewReader(sent))
			buffered := f.view(bob).Put(t.Context(), d, bytes.NewBuffer(bytes.Clone(sent)))
			own := []byte(name + fmt.Sprint(size))
			errs := f.view(bob).PutAll(t.Context(), []cas.Content{{Digest: d, Data: sent}, {Digest: cas.Of(own), Data: own}})
			if err == nil || buffered == nil || errs[0] == nil || errs[1] != nil {
				t.Errorf("%d bytes, %s: %v, %v, %v", size, name, err, buffered, errs)
			}
			if f.sees(f.view(bob), d) || !f.sees(f.view(bob), cas.Of(own)) {
				t.Errorf("%d bytes, %s: bob sees what he did not send, or not what he did", size, name)
			}
		}
		if errs := f.view(bob).PutAll(t.Context(), []cas.Content{{Digest: d, Data: secret}}); errs[0] != nil || !f.sees(f.view(bob), d) {
			t.Errorf("%d bytes: sent, but not seen: %v", size, errs)
		}
	}
}

func TestAssignments(t *testing.T) {
	f := newFarm(t)
	assigned, other := f.put(f.view(alice), []byte("input")), f.put(f.view(alice), []byte("other"))
	wanted := []byte("output")
	access := WithLeases(f.accounts,
		func(_ context.Context, account [32]byte, d cas.Digest) (bool, error) {
			return account == bob && d == assigned, nil
		},
		func(_ context.Context, account [32]byte, d cas.Digest) error {
			if account == bob && d != cas.Of(wanted) {
				return fmt.Errorf("no lease asks for %s: %w", d, ErrDenied)
			}
			return nil
		})
	b := NewView(f.store, access, bob)
	if !f.sees(b, assigned) || f.sees(b, other) {
		t.Error("the worker must see its lease's blobs and no others")
	}
	if f.sees(NewView(f.store, access, [32]byte{9}), assigned) {
		t.Error("another worker sees the lease's blobs")
	}
	f.put(b, wanted)
	if err := b.Put(t.Context(), cas.Of([]byte("junk")), strings.NewReader("junk")); !errors.Is(err, ErrDenied) {
		t.Errorf("junk: %v", err)
	}
	if f.sees(f.view(bob), assigned) {
		t.Error("a lease left a grant behind")
	}
}

// A command that copies a file makes an output which another running build may have as its input.
// The worker of both was told that nothing is missing, and could not deliver until that build had ended.
func TestAnOutputThatIsAnotherAssignmentsInputIsUploaded(t *testing.T) {
	f := newFarm(t)
	content := []byte("input and output")
	both := f.put(f.view(alice), content)
	worker := NewView(f.store, WithLeases(f.accounts,
		func(context.Context, [32]byte, cas.Digest) (bool, error) { return true, nil },
		func(context.Context, [32]byte, cas.Digest) error { return nil }), bob)
	if missing, err := worker.Missing(t.Context(), []cas.Digest{both}); err != nil || len(missing) != 1 {
		t.Fatalf("before the upload %v are missing: %v", missing, err)
	}
	if r, err := worker.Open(t.Context(), both); err != nil || r.Close() != nil {
		t.Errorf("the input cannot be read: %v", err)
	}
	f.put(worker, content)
	if !f.sees(worker, both) || !f.sees(f.view(bob), both) {
		t.Error("the upload does not count")
	}
}

// action uploads an action with the tree under v and returns it.
func (f farm) action(v cas.Store, root cas.Digest, salt string) cas.Digest {
	command := f.message(v, &repb.Command{Arguments: []string{"make"}})
	return f.message(v, &repb.Action{CommandDigest: command.Proto(), InputRootDigest: root.Proto(), Salt: []byte(salt)})
}

func (f farm) directory(v cas.Store, d *repb.Directory) cas.Digest { return f.message(v, d) }

func TestReach(t *testing.T) {
	f := newFarm(t)
	a := f.view(alice)
	file, deep, unrelated := f.put(a, []byte("main.c")), f.put(a, []byte("deep.c")), f.put(a, []byte("unrelated"))
	sub := f.directory(a, &repb.Directory{Files: []*repb.FileNode{{Name: "deep.c", Digest: deep.Proto()}}})
	root := f.directory(a, &repb.Directory{
		Files:       []*repb.FileNode{{Name: "main.c", Digest: file.Proto()}},
		Directories: []*repb.DirectoryNode{{Name: "s", Digest: sub.Proto()}, {Name: "t", Digest: sub.Proto()}},
	})
	action := f.action(a, root, "")
	sets := NewReaches(f.store, f.accounts, tree.Limits{})
	for range 2 { // computed, then remembered
		for d, want := range map[cas.Digest]bool{action: true, sub: true, deep: true, unrelated: false} {
			if has, err := sets.Has(t.Context(), alice, action, d); has != want || err != nil {
				t.Errorf("the action has %s: %v (%v), want %v", d, has, err, want)
			}
		}
		s, err := sets.Of(t.Context(), alice, action)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range []cas.Digest{action, cas.Of(mustMarshal(&repb.Command{Arguments: []string{"make"}})), root, sub, file, deep} {
			if !s.Has(d) {
				t.Errorf("%s is not reached", d)
			}
		}
		if s.Has(unrelated) || s.Has(cas.Digest{Hash: file.Hash, Size: 1}) || s.Has(cas.Digest{}) || s.Len() != 6 {
			t.Errorf("reaches too much: %d blobs", s.Len())
		}
		if s.Totals != (tree.Totals{Entries: 5, Bytes: file.Size + 2*deep.Size}) {
			t.Errorf("totals %+v", s.Totals)
		}
	}
	// The set for alice's action is cached, but bob must not see the blobs by it.
	var missing *MissingError
	if _, err := sets.Of(t.Context(), bob, action); !errors.As(err, &missing) || missing.Digests[0] != action {
		t.Errorf("bob's view of alice's action: %v", err)
	}
}

func mustMarshal(m proto.Message) []byte {
	raw, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		panic(err)
	}
	return raw
}

// Bob knows the digest of alice's secret and puts it into a tree of his own, so that a worker
// would read the secret for him.
func TestReachOpensNoStrangersBlob(t *testing.T) {
	f := newFarm(t)
	secret := f.put(f.view(alice), []byte("alice's secret"))
	secretDir := f.directory(f.view(alice), &repb.Directory{Files: []*repb.FileNode{{Name: "s", Digest: secret.Proto()}}})
	b := f.view(bob)
	for name, root := range map[string]cas.Digest{
		"file":      f.directory(b, &repb.Directory{Files: []*repb.FileNode{{Name: "s", Digest: secret.Proto()}}}),
		"directory": f.directory(b, &repb.Directory{Directories: []*repb.DirectoryNode{{Name: "s", Digest: secretDir.Proto()}}}),
		"root":      secretDir,
	} {
		_, err := Reach(t.Context(), b, f.action(b, root, name), tree.Limits{})
		if !errors.Is(err, cas.ErrNotFound) {
			t.Errorf("%s: %v", name, err)
		}
		if has, _ := NewReaches(f.store, f.accounts, tree.Limits{}).Has(t.Context(), bob, f.action(b, root, name), secret); has {
			t.Errorf("%s: a worker of bob may read the secret", name)
		}
		nobody := f.action(b, cas.Of([]byte("what nobody has")), name)
		if _, other := Reach(t.Context(), b, nobody, tree.Limits{}); !errors.Is(other, cas.ErrNotFound) {
			t.Errorf("%s: a blob that nobody has: %v", name, other)
		}
	}
}

// A farm refused an Action of more than 64 KiB which a worker's engine builds: both now
// take what cas.MaxActionBytes allows.
func TestReachTakesTheLargestAction(t *testing.T) {
	f := newFarm(t)
	a := f.view(alice)
	of := &repb.Action{CommandDigest: f.message(a, &repb.Command{}).Proto(), InputRootDigest: f.directory(a, &repb.Directory{}).Proto()}
	of.Salt = make([]byte, cas.MaxActionBytes-proto.Size(of)-4) // its tag and length
	large := f.message(a, of)
	if large.Size != cas.MaxActionBytes {
		t.Fatalf("the action has %d bytes, want %d", large.Size, cas.MaxActionBytes)
	}
	if set, err := Reach(t.Context(), a, large, tree.Limits{}); err != nil || !set.Has(large) {
		t.Error(err)
	}
}

func TestReachRefuses(t *testing.T) {
	f := newFarm(t)
	a := f.view(alice)
	command := f.message(a, &repb.Command{})
	bomb := &repb.Directory{Files: []*repb.FileNode{{Name: "f", Digest: f.put(a, []byte("x")).Proto()}}}
	for range 40 {
		d := f.directory(a, bomb).Proto()
		bomb = &repb.Directory{Directories: []*repb.DirectoryNode{{Name: "a", Digest: d}, {Name: "b", Digest: d}}}
	}
	for name, c := range map[string]struct {
		action cas.Digest
		want   string
	}{
		"no action":       {cas.Of([]byte("none")), "missing"},
		"not an action":   {f.put(a, []byte("\xff\xff\xff")), "not a valid message"},
		"no command":      {f.message(a, &repb.Action{InputRootDigest: cas.Empty.Proto()}), "command: digest is missing"},
		"no root":         {f.message(a, &repb.Action{CommandDigest: command.Proto()}), "input root: digest is missing"},
		"command missing": {f.message(a, &repb.Action{CommandDigest: cas.Of([]byte("none")).Proto(), InputRootDigest: cas.Empty.Proto()}), "command: 1 blobs are missing"},
		"root missing":    {f.action(a, cas.Of([]byte("none")), ""), "not found"},
		"bomb":            {f.action(a, f.directory(a, bomb), ""), "entries when expanded"},
		"huge action":     {cas.Digest{Hash: command.Hash[:63] + "a", Size: cas.MaxActionBytes + 1}, "too large"},
	} {
		if _, err := Reach(t.Context(), a, c.action, tree.Limits{}); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}
