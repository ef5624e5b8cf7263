package gitsource

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"gavel/internal/base/gitcheckout"
)

// ErrTree says that a commit has no input root: its tree contains something that an input tree
// cannot have, or is not a valid Git tree.
var ErrTree = errors.New("the commit's tree cannot be an input root")

// The types of Git objects.
const (
	typeCommit = "commit"
	typeTree   = "tree"
	typeBlob   = "blob"
)

// treeOf returns the id of a commit's tree, from its first line.
func treeOf(commit []byte, idBytes int) (id string, err error) {
	line, _, ok := bytes.Cut(commit, []byte{'\n'})
	text, isTree := strings.CutPrefix(string(line), "tree ")
	if raw, err := hex.DecodeString(text); !ok || !isTree || err != nil || len(raw) != idBytes || hex.EncodeToString(raw) != text {
		return "", errors.New("the first line of the commit object has no valid tree id")
	}
	return text, nil
}

// kind is the type of an entry in a tree.
type kind uint8

const (
	kindFile kind = iota
	kindExecutable
	kindSymlink
	kindTree
	kindSubmodule
)

// These are the file modes that Git writes in trees, and one that old versions of Git wrote.
var kinds = map[string]kind{"100644": kindFile, "100664": kindFile, "100755": kindExecutable, "120000": kindSymlink, "40000": kindTree, "160000": kindSubmodule}

// entry is one name in a Git tree.
type entry struct {
	kind kind
	name string
	id   string // hex
}

// splitTree reads a tree object: a sequence of "mode name\0id", in Git's order.
func splitTree(raw []byte, idBytes int) ([]entry, error) {
	var out []entry
	for len(raw) > 0 {
		mode, rest, ok := bytes.Cut(raw, []byte{' '})
		name, rest, okName := bytes.Cut(rest, []byte{0})
		if !ok || !okName || len(rest) < idBytes {
			return nil, fmt.Errorf("%w: a tree object ends in the middle of an entry", ErrTree)
		}
		e := entry{name: string(name), id: hex.EncodeToString(rest[:idBytes])}
		// Git reads modes as octal numbers, and some tools wrote them with leading zeros (git
		// fsck: zeroPaddedFilemode).
		mode = bytes.TrimLeft(mode, "0")
		if e.kind, ok = kinds[string(mode)]; !ok {
			return nil, fmt.Errorf("%w: %q has the unknown mode %q", ErrTree, e.name, mode)
		}
		out, raw = append(out, e), rest[idBytes:]
	}
	return out, nil
}

// parseTree parses a Git tree object that must be part of an input root. In addition to the checks of splitTree, it
// rejects invalid and repeated names.
func parseTree(raw []byte, idBytes int) ([]entry, error) {
	out, err := splitTree(raw, idBytes)
	if err != nil {
		return nil, err
	}
	seen := make(map[string]bool)
	for _, e := range out {
		if err := checkName(e.name); err != nil {
			return nil, err
		}
		if seen[e.name] {
			return nil, fmt.Errorf("%w: %q appears twice in one directory", ErrTree, e.name)
		}
		seen[e.name] = true
	}
	return out, nil
}

// checkName rejects names that an input tree cannot contain. It also rejects ".git", which every checkout already has.
func checkName(name string) error {
	switch {
	case name == "", name == ".", name == "..", len(name) > 255, strings.ContainsRune(name, '/'), !utf8.ValidString(name):
		return fmt.Errorf("%w: %q is not a valid file name in UTF-8", ErrTree, name)
	case strings.EqualFold(name, ".git"):
		return fmt.Errorf("%w: %q is reserved for Git", ErrTree, name)
	}
	return nil
}

// checkTarget refuses targets that an input tree cannot have. It accepts links that lead out of
// the tree; whoever unpacks the tree must refuse them.
func checkTarget(target string) error {
	if target == "" || strings.HasPrefix(target, "/") || strings.ContainsRune(target, 0) || !utf8.ValidString(target) {
		return fmt.Errorf("%w: a symbolic link points to %q, but a link target must be relative and in UTF-8", ErrTree, target)
	}
	return nil
}

// BlobID returns the id, in hex, that Git gives a file's content. commit is any id of the same
// repository; its length decides between SHA-1 and SHA-256.
func BlobID(commit string, content []byte) string {
	h := gitcheckout.NewHash(len(commit)/2, typeBlob, int64(len(content)))
	_, _ = h.Write(content) // never fails
	return hex.EncodeToString(h.Sum(nil))
}
