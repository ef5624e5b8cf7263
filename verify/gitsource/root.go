package gitsource

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"gavel/internal/base/gitcheckout"
	"gavel/internal/base/machinefault"
	"gavel/internal/proof/lineage"
	"gavel/verify/attest"
)

// ErrOtherRoot says that a build's input root is not the commit's tree.
var ErrOtherRoot = errors.New("the input root is not the commit's tree")

// Root is the input root of a commit: the digest of a REAPI Directory.
type Root struct {
	SHA256      [32]byte
	SizeBytes   int64
	Files       int64 // in the tree, including symbolic links
	TotalBytes  int64 // of all files
	Directories int64 // without the root
}

// Tree computes the input root of a commit, given by its whole id in hex. dir is a checkout, its
// .git, or a bare clone; a commit with submodules needs a checkout that has them. It takes about as
// long as reading and hashing every file. Errors about the clone's content wrap ErrRepository or ErrTree.
func Tree(ctx context.Context, dir, commit string) (*Root, error) {
	raw, err := hex.DecodeString(commit)
	if err != nil || hex.EncodeToString(raw) != commit || len(raw) != 20 && len(raw) != 32 {
		return nil, fmt.Errorf("%w: %q is not a full commit id of 40 or 64 lower-case hex digits", ErrRepository, commit)
	}
	if info, err := os.Stat(dir); err != nil || !info.IsDir() {
		return nil, fmt.Errorf("%w: %s is not a directory; give a local clone (a checkout, its .git, or a bare repository) that has commit %s", ErrRepository, dir, commit)
	}
	top, err := (&maker{ctx: ctx, dir: dir, done: make(map[string]subtree)}).commit(commit, 0)
	if err := errors.Join(err, ctx.Err()); err != nil {
		return nil, fmt.Errorf("reading commit %s of %s: %w", commit, dir, err)
	}
	root := top.counted
	root.SHA256, root.SizeBytes = top.digest.SHA256, top.digest.SizeBytes
	return &root, nil
}

// Check computes the input root of a commit and compares it with the one in a provenance. Errors
// wrap ErrOtherRoot, ErrRepository or ErrTree.
func Check(ctx context.Context, dir, commit string, sum [32]byte, sizeBytes int64) (*Root, error) {
	root, err := Tree(ctx, dir, commit)
	if err != nil {
		return nil, err
	}
	if root.SHA256 != sum || root.SizeBytes != sizeBytes {
		return nil, fmt.Errorf("%w: commit %s gives the input root %x (%d bytes), but the build's input root is %x (%d bytes)", ErrOtherRoot, commit, root.SHA256, root.SizeBytes, sum, sizeBytes)
	}
	return root, nil
}

// CheckBeside is like Check, but for a build with dependencies. The input root must consist of the commit's tree as
// attest.SourceDir, and the directory with the digest `dependencies` as attest.DependenciesDir.
func CheckBeside(ctx context.Context, dir, commit string, sum [32]byte, sizeBytes int64, dependencies attest.Digest) (*Root, error) {
	root, err := Tree(ctx, dir, commit)
	if err != nil {
		return nil, err
	}
	top := lineage.Directory{Directories: []lineage.File{
		{Path: attest.SourceDir, Digest: lineage.Digest{SHA256: root.SHA256, SizeBytes: root.SizeBytes}},
		{Path: attest.DependenciesDir, Digest: dependencies},
	}}
	if both := lineage.DigestOf(top.Encode()); both != (lineage.Digest{SHA256: sum, SizeBytes: sizeBytes}) {
		return nil, fmt.Errorf("%w: commit %s and the dependencies give the input root %x (%d bytes), but the build's input root is %x (%d bytes)", ErrOtherRoot, commit, both.SHA256, both.SizeBytes, sum, sizeBytes)
	}
	return root, nil
}

// subtree is the computed result for one Git tree: its digest, and its numbers of files and bytes.
type subtree struct {
	digest  lineage.Digest
	counted Root
}

// maker converts Git trees to REAPI directories. It processes each distinct subtree and file only once.
type maker struct {
	ctx     context.Context
	dir     string // of the repository
	objects *objects
	done    map[string]subtree // by type and id, because a forged tree could use one id as both
}

// commit returns the tree of a commit that lies depth levels below the root.
func (m *maker) commit(id string, depth int) (_ subtree, err error) {
	if m.objects, err = openObjects(m.ctx, m.dir, len(id)/2); err != nil {
		return subtree{}, err
	}
	defer m.objects.Close() // every answer was checked, so git's exit status does not matter
	raw, err := m.objects.readAll(id, typeCommit, maxCommitBytes)
	if err != nil {
		return subtree{}, err
	}
	tree, err := treeOf(raw, m.objects.idBytes)
	if err != nil {
		return subtree{}, err
	}
	return m.tree(tree, "", depth)
}

// submodule returns the tree of a submodule's commit, from the repository that is checked out at path.
func (m *maker) submodule(id, path string, depth int) (subtree, error) {
	top, err := gitcheckout.Git(m.ctx, m.dir, "rev-parse", "--show-toplevel").Output()
	if machinefault.Is(err) {
		return subtree{}, fmt.Errorf("starting git: %w", err)
	}
	dir := filepath.Join(strings.TrimSuffix(string(top), "\n"), filepath.FromSlash(path))
	if _, absent := os.Stat(filepath.Join(dir, ".git")); err != nil || absent != nil || !filepath.IsLocal(path) {
		return subtree{}, fmt.Errorf("%w: submodule %q is not checked out; run `git submodule update --init --recursive` in a checkout", ErrRepository, path)
	}
	below, err := (&maker{ctx: m.ctx, dir: dir, done: m.done}).commit(id, depth)
	return below, at(path, err)
}

func (m *maker) tree(id, path string, depth int) (subtree, error) {
	if depth > maxDepth {
		return subtree{}, fmt.Errorf("%w: %q… is nested deeper than %d levels", ErrTree, path[:min(len(path), 64)], maxDepth)
	}
	if was, ok := m.done[typeTree+id]; ok {
		return was, nil
	}
	raw, err := m.objects.readAll(id, typeTree, maxTreeBytes)
	if err != nil {
		return subtree{}, err
	}
	entries, err := parseTree(raw, m.objects.idBytes)
	if err != nil {
		return subtree{}, fmt.Errorf("directory %q: %w", path, err)
	}
	var out subtree
	var dir lineage.Directory
	for _, e := range entries {
		n, counted, err := m.node(e, path+e.name, depth)
		if err != nil {
			return subtree{}, err
		}
		if e.kind == kindTree || e.kind == kindSubmodule {
			dir.Directories = append(dir.Directories, n)
		} else {
			dir.Files = append(dir.Files, n)
		}
		out.counted.Files += counted.Files
		out.counted.Directories += counted.Directories
		out.counted.TotalBytes += counted.TotalBytes
		if c := &out.counted; c.Files+c.Directories > maxEntries || c.TotalBytes > maxBytes {
			return subtree{}, fmt.Errorf("%w: the tree expands to more than %d entries or %d bytes", ErrTree, maxEntries, int64(maxBytes))
		}
	}
	out.digest = lineage.DigestOf(dir.Encode())
	m.done[typeTree+id] = out
	return out, nil
}

// node converts one entry of a Git tree to a REAPI node. It also returns the entry's numbers of files and bytes.
func (m *maker) node(e entry, path string, depth int) (lineage.File, Root, error) {
	n := lineage.File{Path: e.name, Executable: e.kind == kindExecutable}
	switch e.kind {
	case kindTree:
		below, err := m.tree(e.id, path+"/", depth+1)
		below.counted.Directories++
		n.Digest = below.digest
		return n, below.counted, err
	case kindSubmodule:
		below, err := m.submodule(e.id, path, depth+1)
		below.counted.Directories++
		n.Digest = below.digest
		return n, below.counted, err
	case kindSymlink:
		target, err := m.objects.readAll(e.id, typeBlob, maxTargetBytes)
		if err == nil {
			err = checkTarget(string(target))
		}
		n.Target = string(target)
		return n, Root{Files: 1}, at(path, err)
	}
	was, ok := m.done[typeBlob+e.id]
	if !ok {
		h := sha256.New()
		size, err := m.objects.read(e.id, typeBlob, maxBytes, io.Writer(h))
		if err != nil {
			return n, Root{}, at(path, err)
		}
		was.digest = lineage.Digest{SHA256: [32]byte(h.Sum(nil)), SizeBytes: size}
		m.done[typeBlob+e.id] = was
	}
	n.Digest = was.digest
	return n, Root{Files: 1, TotalBytes: was.digest.SizeBytes}, nil
}

func at(path string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%q: %w", path, err)
}
