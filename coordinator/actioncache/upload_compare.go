package actioncache

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/encoding/protowire"

	"gavel/cas"
	"gavel/cas/blake3names"
	"gavel/cas/tree"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// maxListingBytes bounds the trees of one result together, and all its paths.
const maxListingBytes = 64 << 20

// listing holds the parts of a result that are compared with another result: the exit code, the files and the symlinks.
// Empty directories are left out, because clients treat them differently.
type listing struct {
	exitCode int32
	leaves   map[string]leaf // by path
	declared []string        // the paths of its outputs, sorted
	blobs    []blob          // all that it needs, by SHA-256
}

// leaf is a file with its SHA-256 digest, or a symlink with its target.
type leaf struct {
	file       cas.Digest
	executable bool // false if it does not count; see isBazelOutput
	target     string
}

// isBazelOutput reports whether a path is a Bazel output. The executable bit of such a file is ignored, because Bazel sets
// the bit on every output before using it. Newer Bazel versions upload every output with the bit set. Older versions
// upload the real bit but set it on every input, so a copied source file has the bit only on the farm.
func isBazelOutput(p string) bool { return strings.Contains("/"+p, "/bazel-out/") }

func (l *listing) sum() build.ID {
	h := wire.NewHasher("listing").I64(int64(l.exitCode))
	for _, p := range slices.Sorted(maps.Keys(l.leaves)) {
		x := l.leaves[p]
		h = h.Text(p).Text(x.file.String()).Text(strconv.FormatBool(x.executable)).Text(x.target)
	}
	return h.Sum()
}

// followed reports whether path p is at or below a symlink in the farm's result that is not a symlink in the upload l.
// The uploading client may have followed that symlink, so a difference at p proves nothing.
func (l *listing) followed(p string, farm *listing) bool {
	for ; p != "." && p != "/" && path.Base(p) != ".."; p = path.Dir(p) {
		if farm.leaves[p].target != "" && l.leaves[p].target == "" {
			return true
		}
	}
	return false
}

// differsFrom says how an upload differs from the farm's result, or returns "".
func (l *listing) differsFrom(farm *listing) string {
	both := maps.Clone(farm.leaves)
	maps.Copy(both, l.leaves)
	for _, p := range slices.Sorted(maps.Keys(both)) {
		switch ours, theirs := l.leaves[p], farm.leaves[p]; {
		case ours == theirs, l.followed(p, farm):
		case ours == leaf{}:
			return fmt.Sprintf("it lacks %.200q", p)
		case theirs == leaf{}:
			return fmt.Sprintf("the build does not make %.200q", p)
		case ours.file == theirs.file && ours.target == theirs.target:
			return fmt.Sprintf("%.200q has another executable bit", p)
		default:
			return fmt.Sprintf("%.200q differs", p)
		}
	}
	return ""
}

func (l *listing) hasLinks() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(l.leaves)), func(x leaf) bool { return x.target != "" })
}

func digestOf(content []byte, blake3 bool) cas.Digest {
	if blake3 {
		return blake3names.Of(content)
	}
	return cas.Of(content)
}

func parseDigest(p *repb.Digest, blake3 bool) (d cas.Digest, err error) {
	if blake3 {
		d, err = blake3names.FromProto(p)
	} else {
		d, err = cas.FromProto(p)
	}
	return d, cas.Malformed(err)
}

// listingOf lists the files and symlinks of a result, reading its blobs with the caller's rights. If the caller cannot
// read a blob, the error is a *blake3names.MissingError. Other faults in the result wrap cas.ErrMalformed or cas.ErrTooLarge.
func (s uploads) listingOf(ctx context.Context, caller build.ID, blake3 bool, r *repb.ActionResult) (*listing, error) {
	w := &walk{ctx: ctx, from: s.config.view(caller, name{blake3: blake3}), blake3: blake3, listing: listing{exitCode: r.ExitCode, leaves: map[string]leaf{}}}
	if err := w.result(r); err != nil {
		return nil, err
	}
	needed := cas.Unique(w.needed)
	if gone, err := w.from.Missing(ctx, needed); err != nil {
		return nil, err
	} else if len(gone) > 0 {
		return nil, &blake3names.MissingError{Digests: gone}
	}
	own := make(map[cas.Digest]cas.Digest, len(needed))
	for _, d := range needed {
		own[d] = d
		if blake3 {
			o, known, err := s.config.Names.Own(d)
			if err != nil || !known {
				return nil, errors.Join(err, &blake3names.MissingError{Digests: []cas.Digest{d}})
			}
			own[d] = o
		}
		w.blobs = append(w.blobs, blob{own[d].Sum(), uint64(d.Size)})
	}
	for p, x := range w.leaves {
		w.leaves[p] = leaf{own[x.file], x.executable, x.target}
	}
	slices.Sort(w.declared)
	w.declared = slices.Compact(w.declared)
	return &w.listing, nil
}

// walk holds the state for building a result's listing. It refers to blobs by the client's digest function.
type walk struct {
	listing
	ctx     context.Context
	from    cas.Store
	blake3  bool
	needed  []cas.Digest
	budget  tree.Budget
	bytes   int64 // of trees and paths
	entries int
}

func malformed(format string, args ...any) error { return cas.Malformed(fmt.Errorf(format, args...)) }

func (w *walk) result(r *repb.ActionResult) error {
	for _, p := range []*repb.Digest{r.StdoutDigest, r.StderrDigest} {
		if p.GetHash() != "" || p.GetSizeBytes() != 0 { // some clients leave an empty message for no output
			if _, err := w.requireBlob(p); err != nil {
				return fmt.Errorf("stdout or stderr: %w", err)
			}
		}
	}
	output := func(p string, add func(clean string) error) error {
		w.declared = append(w.declared, p)
		if path.IsAbs(p) || strings.ContainsRune(p, 0) {
			return malformed("output %.200q is not a relative path", p)
		}
		if err := add(path.Clean(p)); err != nil {
			return fmt.Errorf("output %.200q: %w", p, err)
		}
		return nil
	}
	for _, f := range r.OutputFiles {
		if err := output(f.Path, func(p string) error { return w.file(p, f.Digest, f.IsExecutable) }); err != nil {
			return err
		}
	}
	//lint:ignore SA1019 clients before REAPI 2.1 have two lists
	for _, l := range slices.Concat(r.OutputSymlinks, r.OutputFileSymlinks, r.OutputDirectorySymlinks) {
		if err := output(l.Path, func(p string) error { return w.link(p, l.Target) }); err != nil {
			return err
		}
	}
	for _, d := range r.OutputDirectories {
		if err := output(d.Path, func(p string) error { return w.output(p, d) }); err != nil {
			return err
		}
	}
	return nil
}

// requireBlob parses a digest, and adds it to the blobs that the store must have.
func (w *walk) requireBlob(p *repb.Digest) (cas.Digest, error) {
	d, err := parseDigest(p, w.blake3)
	if err == nil {
		w.needed = append(w.needed, d)
	}
	return d, err
}

// checkLimits adds one entry of the given size to the walk's totals, and fails if they exceed the limits. Limits are needed
// because a small tree can refer to the same directory very many times.
func (w *walk) checkLimits(bytes int64) error {
	if w.entries++; w.entries > 2*build.MaxOutputs || bytes > maxListingBytes-w.bytes {
		return fmt.Errorf("%w: more than %d paths, or %d bytes of trees and paths", cas.ErrTooLarge, 2*build.MaxOutputs, maxListingBytes)
	}
	w.bytes += bytes
	return w.ctx.Err()
}

func (w *walk) file(p string, digest *repb.Digest, executable bool) error {
	d, err := w.requireBlob(digest)
	if err != nil {
		return err
	}
	return w.add(p, leaf{file: d, executable: executable && !isBazelOutput(p)})
}

func (w *walk) link(p, target string) error {
	if target == "" {
		return malformed("link %.200q has no target", p)
	}
	return w.add(p, leaf{target: target})
}

func (w *walk) add(p string, x leaf) error {
	if p == "." {
		return malformed("only a directory may have an empty path")
	}
	if old, twice := w.leaves[p]; twice && old != x {
		return malformed("%.200q is listed twice with different contents", p)
	}
	w.leaves[p] = x
	return w.checkLimits(int64(len(p)))
}

// read returns the content of a Tree or Directory blob, and counts it against the walk's limits.
func (w *walk) read(p *repb.Digest) ([]byte, error) {
	d, err := w.requireBlob(p)
	if err == nil {
		err = w.checkLimits(d.Size)
	}
	if err != nil || d.Size == 0 {
		return nil, err
	}
	raw, err := cas.ReadAll(w.ctx, w.from, d)
	if errors.Is(err, cas.ErrNotFound) {
		err = &blake3names.MissingError{Digests: []cas.Digest{d}}
	}
	return raw, err
}

// output adds an output directory to the listing. The directory is given as a Tree, as Directory messages in the store,
// or as both.
func (w *walk) output(p string, d *repb.OutputDirectory) error {
	if d.TreeDigest == nil && d.RootDirectoryDigest == nil {
		return malformed("it has no digest")
	}
	var root []byte
	if d.TreeDigest != nil {
		raw, err := w.read(d.TreeDigest)
		if err != nil {
			return err
		}
		var children map[cas.Digest][]byte
		if root, children, err = w.split(raw); err != nil {
			return err
		}
		err = w.directory(p, root, 0, func(of *repb.Digest) ([]byte, error) {
			d, err := parseDigest(of, w.blake3)
			if child, ok := children[d]; ok || err != nil || d.Size == 0 {
				return child, err
			}
			return nil, malformed("its tree lacks directory %s", d)
		})
		if err != nil || d.RootDirectoryDigest == nil {
			return err
		}
		if said, _ := parseDigest(d.RootDirectoryDigest, w.blake3); said != digestOf(root, w.blake3) {
			return malformed("its root directory does not match its tree")
		}
	}
	root, err := w.read(d.RootDirectoryDigest)
	if err != nil {
		return err
	}
	return w.directory(p, root, 0, w.read)
}

// split returns the encoded Directory messages of an encoded Tree. It does not decode them, because their digests are
// computed over those exact bytes.
func (w *walk) split(raw []byte) (root []byte, children map[cas.Digest][]byte, _ error) {
	const rootField, childField = 1, 2
	children = map[cas.Digest][]byte{}
	for len(raw) > 0 {
		number, kind, n := protowire.ConsumeTag(raw)
		if n < 0 || kind != protowire.BytesType {
			return nil, nil, malformed("its tree is not a Tree message")
		}
		value, size := protowire.ConsumeBytes(raw[n:])
		if size < 0 || number != rootField && number != childField {
			return nil, nil, malformed("its tree is not a Tree message")
		}
		raw = raw[n+size:]
		if number == rootField {
			if root != nil { // a client would merge them, and get files that were never compared
				return nil, nil, malformed("its tree has two roots")
			}
			root = value
		}
		children[digestOf(value, w.blake3)] = value
		if err := w.checkLimits(0); err != nil {
			return nil, nil, err
		}
	}
	return root, children, nil
}

func (w *walk) directory(at string, raw []byte, depth int, child func(*repb.Digest) ([]byte, error)) error {
	if depth > tree.MaxDepth {
		return cas.Malformed(tree.ErrTooDeep)
	}
	var m repb.Directory
	if err := cmp.Or(w.checkLimits(int64(len(at)+len(raw))), w.budget.Decode(raw, &m)); err != nil {
		return err
	}
	entry := func(name string, add func(p string) error) error {
		if _, err := tree.NewComponent(name); err != nil {
			return cas.Malformed(fmt.Errorf("in directory %q: %w", at, err))
		}
		return add(path.Join(at, name))
	}
	for _, f := range m.Files {
		if err := entry(f.Name, func(p string) error { return w.file(p, f.Digest, f.IsExecutable) }); err != nil {
			return err
		}
	}
	for _, l := range m.Symlinks {
		if err := entry(l.Name, func(p string) error { return w.link(p, l.Target) }); err != nil {
			return err
		}
	}
	for _, d := range m.Directories {
		below, err := child(d.Digest)
		if err == nil {
			err = entry(d.Name, func(p string) error { return w.directory(p, below, depth+1, child) })
		}
		if err != nil {
			return err
		}
	}
	return nil
}
