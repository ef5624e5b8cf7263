package lineage

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
)

// EmptySum is the SHA-256 of no bytes: of the empty file, and of the empty directory.
var EmptySum Sum = sha256.Sum256(nil)

// Blobs holds actions, commands and directories by their SHA-256. The empty blob need not be among them.
type Blobs map[Sum][]byte

// MissingError reports a blob that is needed but is not in Blobs.
type MissingError struct{ Digest }

func (e *MissingError) Error() string { return fmt.Sprintf("the blob %x is missing", e.SHA256) }

// NewBlobs indexes the blobs of a proof by their SHA-256.
func NewBlobs(list [][]byte) Blobs {
	b := make(Blobs, len(list))
	b.Add(list...)
	return b
}

// Add indexes more blobs by their SHA-256.
func (b Blobs) Add(list ...[]byte) {
	for _, raw := range list {
		if len(raw) > 0 {
			b[sha256.Sum256(raw)] = raw
		}
	}
}

func (b Blobs) get(d Digest) ([]byte, error) {
	raw, ok := b[d.SHA256]
	if !ok && d.SHA256 != EmptySum {
		return nil, &MissingError{d}
	}
	return raw, nil
}

// Recipe reads an action and its command. Only a withheld command may be missing, and never that of a shift.
func (b Blobs) Recipe(action Sum) (*Recipe, error) {
	raw, err := b.get(Digest{SHA256: action})
	if err != nil {
		return nil, err
	}
	r, err := ParseAction(raw)
	if err != nil {
		return nil, err
	}
	raw, err = b.get(r.Command)
	if err != nil && r.Withheld && r.Rows == 0 {
		return r, nil
	}
	if err != nil {
		return nil, err
	}
	return r, r.readCommand(raw)
}

// Directory reads one directory.
func (b Blobs) Directory(d Digest) (*Directory, error) {
	raw, err := b.get(d)
	if err != nil {
		return nil, err
	}
	return ParseDirectory(raw)
}

// Inputs lists the files and symbolic links below an input root, sorted by path.
func (b Blobs) Inputs(root Digest) (files []File, _ error) {
	err := b.Visit(root, func(f File, isDir bool) {
		if !isDir {
			files = append(files, f)
		}
	})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(files, func(a, b File) int { return strings.Compare(a.Path, b.Path) })
	return files, nil
}

// Visit calls visit for each entry below an input root, with its whole path.
func (b Blobs) Visit(root Digest, visit func(f File, isDir bool)) error {
	entries := 0
	var list func(d Digest, prefix string, depth int) error
	list = func(d Digest, prefix string, depth int) error {
		dir, err := b.Directory(d)
		if err != nil {
			return err
		}
		if entries += len(dir.Files) + len(dir.Directories); entries > MaxEntries || depth > MaxDepth || len(prefix) > MaxPathBytes {
			return fmt.Errorf("a step's inputs have more than %d entries, %d levels or %d bytes in a path", MaxEntries, MaxDepth, MaxPathBytes)
		}
		for _, f := range dir.Files {
			f.Path = prefix + f.Path
			visit(f, false)
		}
		for _, sub := range dir.Directories {
			sub.Path = prefix + sub.Path
			visit(sub, true)
			if err := list(sub.Digest, sub.Path+"/", depth+1); err != nil {
				return err
			}
		}
		return nil
	}
	return list(root, "", 0)
}
