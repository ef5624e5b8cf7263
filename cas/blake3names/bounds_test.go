//go:build linux

package blake3names

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"

	"gavel/cas"
	"gavel/internal/testkit/kvtest"
)

// asked are other machines that know no names, and count the questions.
type asked struct{ calls, names int }

func (a *asked) Fetch(_ context.Context, ds []cas.Digest) error {
	a.calls, a.names = a.calls+1, a.names+len(ds)
	return nil
}

func (*asked) Spread(context.Context, cas.Digest) error { return nil }

func (n naming) actionWith(root *repb.Directory) cas.Digest {
	d, err := FromProto(n.message(&repb.Action{CommandDigest: n.message(&repb.Command{}), InputRootDigest: n.message(root)}))
	if err != nil {
		n.t.Fatal(err)
	}
	return d
}

// Each malformed entry added an error to a chain, and printing the chain took quadratic time.
func TestTheFirstMalformedEntryEndsTheTranslation(t *testing.T) {
	view := New(kvtest.Open(t), t.TempDir()).View(newMemory())
	d := byBlake3(t, view).actionWith(&repb.Directory{Files: slices.Repeat([]*repb.FileNode{{}}, 1000)})
	if _, err := view.Action(t.Context(), d); !errors.Is(err, ErrMalformed) || len(err.Error()) > 200 {
		t.Errorf("got %.300v", err)
	}
}

func TestOtherMachinesAreAskedOnceForMissingFiles(t *testing.T) {
	others := &asked{}
	view := New(kvtest.Open(t), t.TempDir()).WithCopies(others).View(newMemory())
	n := byBlake3(t, view)
	root := &repb.Directory{}
	for i := range 100 {
		root.Files = append(root.Files, &repb.FileNode{Name: fmt.Sprint(i), Digest: Proto(Of([]byte{byte(i % 10)}))})
	}
	root.Directories = []*repb.DirectoryNode{{Name: "again", Digest: n.message(root)}}
	_, err := view.Action(t.Context(), n.actionWith(root))
	if missing, ok := errors.AsType[*MissingError](err); !ok || len(missing.Digests) != 10 || *others != (asked{1, 10}) {
		t.Errorf("got %v after %+v, want one call for 10 names", err, *others)
	}
}

// Any account can send a result to be translated.
func TestHostileResults(t *testing.T) {
	table := New(kvtest.Open(t), t.TempDir())
	byBlake3(t, table.View(newMemory())).put([]byte("another account's"))
	store := newMemory()
	tree := func(m *repb.Tree) *repb.ActionResult {
		return &repb.ActionResult{OutputDirectories: []*repb.OutputDirectory{{TreeDigest: bySHA256(t, store).message(m)}}}
	}
	for name, c := range map[string]struct {
		result *repb.ActionResult
		want   error
	}{
		"a file without a digest":      {&repb.ActionResult{OutputFiles: []*repb.OutputFile{{}}}, ErrMalformed},
		"a tree without a digest":      {&repb.ActionResult{OutputDirectories: []*repb.OutputDirectory{{}}}, ErrMalformed},
		"a tree without a root":        {tree(&repb.Tree{}), ErrMalformed},
		"a directory without a digest": {tree(&repb.Tree{Root: &repb.Directory{Directories: []*repb.DirectoryNode{{}}}}), ErrMalformed},
		"another account's blob":       {&repb.ActionResult{StdoutDigest: cas.Of([]byte("another account's")).Proto()}, cas.ErrNotFound},
	} {
		if _, err := table.View(store).Result(t.Context(), c.result); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
}
