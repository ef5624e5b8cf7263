package gitsource

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"hash"
	"io"
	"strings"
)

// Listing is the content of one commit, without the content of its submodules. The name of an entry is its whole path.
type Listing struct {
	Files      []Listed // including symbolic links
	Submodules []Entry
	Trees      []string // the ids of all its directories
}

// Listed is a file or a symbolic link of a Listing.
type Listed struct {
	Entry
	File
}

var errTooManyEntries = fmt.Errorf("%w: the tree has more than %d entries or %d directory levels", ErrTree, maxEntries, maxDepth)

// List reads every tree and every file of the commit, and checks each against its id. It puts prefix, which is empty or
// ends in a slash, before each path. After an error the repository can only be closed.
func (r *Repository) List(prefix string) (*Listing, error) {
	l := &Listing{}
	var blobs []entry
	seen := 0
	for level := []entry{{id: r.Tree, name: prefix}}; len(level) > 0; {
		var next []entry
		err := r.objects.each(level, func(dir entry) error {
			entries, err := r.objects.readTree(dir.id)
			seen += len(entries)
			if seen > maxEntries || strings.Count(dir.name, "/") > maxDepth {
				return errTooManyEntries
			}
			l.Trees = append(l.Trees, dir.id)
			for _, e := range entries {
				e.name = dir.name + e.name
				switch e.kind {
				case kindTree:
					next = append(next, entry{id: e.id, name: e.name + "/"})
				case kindSubmodule:
					l.Submodules = append(l.Submodules, Entry{e.name, e.id, modes[e.kind]})
				default:
					blobs = append(blobs, e)
				}
			}
			return err
		})
		if err != nil {
			return nil, err
		}
		level = next
	}
	var err error
	l.Files, err = r.objects.hash(blobs)
	return l, err
}

// readTree reads a tree that was already requested from git.
func (o *objects) readTree(id string) ([]entry, error) {
	var raw bytes.Buffer
	if _, err := o.readAnswer(id, typeTree, maxTreeBytes, &raw); err != nil {
		return nil, err
	}
	return splitTree(raw.Bytes(), o.idBytes)
}

// hash reads each distinct blob once.
func (o *objects) hash(blobs []entry) ([]Listed, error) {
	done := map[entry]Listed{}
	var distinct []entry
	for _, e := range blobs {
		key := entry{kind: e.kind, id: e.id}
		if _, listed := done[key]; !listed {
			done[key] = Listed{}
			distinct = append(distinct, e)
		}
	}
	c := &content{sum: sha256.New()}
	err := o.each(distinct, func(e entry) error {
		c.sum.Reset()
		c.start = c.start[:0]
		size, err := o.readAnswer(e.id, typeBlob, maxBytes, c)
		f := File{SHA256: [32]byte(c.sum.Sum(nil)), Executable: e.kind == kindExecutable, SizeBytes: size}
		if e.kind == kindSymlink && size <= maxTargetBytes {
			f.Target = string(c.start)
		} else if size <= maxTextBytes {
			f.Written = writtenDigest(c.start)
		}
		done[entry{kind: e.kind, id: e.id}] = Listed{File: f}
		return at(e.name, err)
	})
	if err != nil {
		return nil, err
	}
	files := make([]Listed, len(blobs))
	for i, e := range blobs {
		files[i] = done[entry{kind: e.kind, id: e.id}]
		files[i].Entry = Entry{e.name, e.id, modes[e.kind]}
	}
	return files, nil
}

// each requests all entries from git at once, and then calls visit for each entry. visit must read git's answer. The
// requests are batched because a round trip takes longer than hashing a source file.
func (o *objects) each(entries []entry, visit func(entry) error) error {
	var ids strings.Builder
	for _, e := range entries {
		ids.WriteString(e.id + "\n")
	}
	go func() { _, _ = io.WriteString(o.ask, ids.String()) }() // if this fails, an answer is missing; Close ends it
	for _, e := range entries {
		if err := visit(e); err != nil {
			return err
		}
	}
	return nil
}

// content is a writer that hashes a blob, and stores the blob's first maxTextBytes.
type content struct {
	sum   hash.Hash
	start []byte
}

func (c *content) Write(piece []byte) (int, error) {
	c.start = append(c.start, piece[:min(len(piece), maxTextBytes-len(c.start))]...)
	return c.sum.Write(piece)
}

// writtenDigest computes File.Written for a blob. It returns zero for a blob that contains NUL or CR, because Git does not
// convert the line endings of such a file.
func writtenDigest(blob []byte) (sum [32]byte) {
	if bytes.HasPrefix(blob, []byte("version https://git-lfs.github.com/spec/v1\n")) {
		_, oid, _ := bytes.Cut(blob, []byte("\noid sha256:"))
		if n, _ := hex.Decode(sum[:], oid[:min(len(oid), 2*len(sum))]); n == len(sum) {
			return sum
		}
	}
	if bytes.IndexByte(blob, 0) >= 0 || bytes.IndexByte(blob, '\r') >= 0 || bytes.IndexByte(blob, '\n') < 0 {
		return [32]byte{}
	}
	return sha256.Sum256(bytes.ReplaceAll(blob, []byte("\n"), []byte("\r\n")))
}
