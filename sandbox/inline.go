//go:build linux

package sandbox

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	// toInline is passed instead of a target directory for a file that is returned in Result.Inline.
	toInline = -1
	// maxInlineFileBytes is the size of the largest inline file.
	maxInlineFileBytes = 64 << 10
	// inlineEntryBytes is added to the size of each inline file, as its overhead.
	inlineEntryBytes = 128
)

// nested reports whether one output lies inside another. No output is inline then, because the inner path may lead
// to any other output through a symlink.
func nested(outputs []string) bool {
	sorted := slices.Sorted(slices.Values(outputs))
	return slices.ContainsFunc(sorted, func(out string) bool {
		i, _ := slices.BinarySearch(sorted, out+"/")
		return out == "." || i < len(sorted) && strings.HasPrefix(sorted[i], out+"/")
	})
}

// reserveInline reports whether an entry goes to Result.Inline, and if so takes room for it there.
func (c *collector) reserveInline(st *unix.Stat_t) bool {
	if st.Mode&unix.S_IFMT != unix.S_IFREG || st.Size > min(maxInlineFileBytes, c.inlineLeft-inlineEntryBytes) {
		return false
	}
	c.inlineLeft -= st.Size + inlineEntryBytes
	return true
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
