//go:build linux

package sandbox

import (
	"crypto/sha256"
	"fmt"

	"golang.org/x/sys/unix"
)

const (
	// toInline is passed instead of a target directory for a file that is returned in Result.Inline.
	toInline = -1
	// inlineEntryBytes is added to the size of each inline file, as its overhead.
	inlineEntryBytes = 128
)

// fitsInline reports whether a declared output goes to Result.Inline.
func (c *collector) fitsInline(parent int, name string) bool {
	var st unix.Stat_t
	if c.inlineLeft > 0 && unix.Fstatat(parent, name, &st, unix.AT_SYMLINK_NOFOLLOW) == nil &&
		st.Mode&unix.S_IFMT == unix.S_IFREG && st.Size <= c.inlineLeft-inlineEntryBytes {
		c.inlineLeft -= st.Size + inlineEntryBytes
		return true
	}
	return false
}

// readInline adds an open file to the inline outputs.
func (c *collector) readInline(fd int, rel string, st *unix.Stat_t) error {
	content := make([]byte, 0, st.Size)
	for len(content) < cap(content) {
		n, err := unix.Read(fd, content[len(content):cap(content)])
		if err != nil && err != unix.EINTR {
			return fmt.Errorf("reading %q: %w", rel, err)
		}
		if n == 0 {
			break
		}
		content = content[:len(content)+max(n, 0)]
	}
	c.inline = append(c.inline, InlineFile{Path: rel, Executable: st.Mode&0o100 != 0, Content: content, Sum: sha256.Sum256(content)})
	return nil
}
