//go:build linux

package sandbox

import (
	"errors"
	"fmt"
	"path"

	"golang.org/x/sys/unix"

	"gavel/internal/base/symlinks"
)

// checkLink refuses the symlink at rel if it points outside the outputs' base directory. The parent directories
// of rel must not be symlinks.
func (c *collector) checkLink(rel, target string) error {
	if path.IsAbs(target) {
		return refusal{rel, fmt.Sprintf("is a symlink to %q, an absolute path, which leads elsewhere outside of the build: have the command make it relative (ln -sr), or copy the file", target)}
	}
	dirs := []string{"."}
	for i := range len(rel) {
		if rel[i] == '/' {
			dirs = append(dirs, rel[:i])
		}
	}
	err := symlinks.ErrEscapes
	if !symlinks.Winds(target) {
		err = new(symlinks.Walker[string]).Check(dirs, target) // a purely lexical check
	} else if c.spec.Wide {
		err = c.links.Check(dirs, target)
	}
	switch {
	case errors.Is(err, symlinks.ErrEscapes):
		return refusal{rel, fmt.Sprintf("is a symlink to %q, out of the tree", target)}
	case err != nil:
		return refusal{rel, fmt.Sprintf("is a symlink to %q, which %v", target, err)}
	}
	return nil
}

// linksBelow returns a Walker over the files below a directory.
func linksBelow(base int) *symlinks.Walker[string] {
	var target [maxPathBytes + 1]byte
	return &symlinks.Walker[string]{Enter: func(dir, name string) (string, string) {
		p := dir + "/" + name // the Walker has checked that no part of dir is a link
		switch n, err := unix.Readlinkat(base, p, target[:]); err {
		case nil:
			return "", string(target[:n])
		case unix.EINVAL, unix.ENOENT, unix.ENOTDIR:
			return p, ""
		}
		return "", "/" // treat an unreadable entry as a link that leaves the tree
	}}
}
