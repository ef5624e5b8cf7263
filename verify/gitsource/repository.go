package gitsource

import (
	"context"
	"fmt"
	"io"
)

// Repository reads single objects of a clone, and hashes each of them again. It is not safe for concurrent use. Errors
// about the clone's content wrap ErrRepository or ErrTree.
type Repository struct {
	objects *objects
	stop    context.CancelFunc
	// Commit is the content of the commit's object, and Tree the id of its tree.
	Commit []byte
	Tree   string
}

// Entry is one name in a tree.
type Entry struct {
	Name, ID string
	Mode     uint32 // as Git's index has it; a directory has 0o40000
}

var modes = map[kind]uint32{kindFile: 0o100644, kindExecutable: 0o100755, kindSymlink: 0o120000, kindTree: 0o40000, kindSubmodule: 0o160000}

// OpenRepository reads a commit, by its whole id in hex. The caller closes the repository unless there is an error.
func OpenRepository(ctx context.Context, dir, commit string) (*Repository, error) {
	r, err := openRepository(ctx, dir, commit)
	if err != nil {
		return nil, fmt.Errorf("reading commit %s of %s: %w", commit, dir, err)
	}
	return r, nil
}

func openRepository(ctx context.Context, dir, commit string) (r *Repository, err error) {
	r = &Repository{}
	ctx, r.stop = context.WithCancel(ctx)
	if r.objects, err = openObjects(ctx, dir, len(commit)/2); err != nil {
		r.stop()
		return nil, err
	}
	if r.Commit, err = r.objects.readAll(commit, typeCommit, maxCommitBytes); err == nil {
		r.Tree, err = treeOf(r.Commit, r.objects.idBytes)
	}
	if err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

// Close ends git. Every answer was checked, so git's exit status does not matter.
func (r *Repository) Close() {
	r.stop()
	_ = r.objects.Close()
}

// Directory returns the content of a tree's object, and its entries.
func (r *Repository) Directory(id string) (raw []byte, list []Entry, err error) {
	if raw, err = r.TreeObject(id); err != nil {
		return nil, nil, err
	}
	entries, err := parseTree(raw, r.objects.idBytes)
	for _, e := range entries {
		list = append(list, Entry{e.name, e.id, modes[e.kind]})
	}
	return raw, list, err
}

// TreeObject returns the content of a tree's object. Unlike Directory, it accepts every name that Git accepts.
func (r *Repository) TreeObject(id string) ([]byte, error) {
	return r.objects.readAll(id, typeTree, maxTreeBytes)
}

// Blob writes the content of a file or a link, which may have at most limitBytes.
func (r *Repository) Blob(id string, limitBytes int64, to io.Writer) (sizeBytes int64, _ error) {
	return r.objects.read(id, typeBlob, limitBytes, to)
}
