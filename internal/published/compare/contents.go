package compare

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"

	"gavel/internal/published/archive"
	"gavel/verify/diff"
)

// contents are the files of an archive, without their times, owners and order. Many archives have no entries for
// directories, so a directory is listed only if it is empty or everybody may write to it.
type contents struct {
	file      string
	members   map[string]member
	faults    []string
	ambiguous bool
}

// member is one file of an archive. Two members compare equal if they unpack to the same file.
type member struct {
	kind      string // in words, such as "an executable file"
	isFile    bool
	sizeBytes int64
	sum       [32]byte
}

// read lists a zip, a tar, or a compressed tar or file.
func read(ctx context.Context, name string, keep func(archive.Member) bool) (*archive.Archive, error) {
	a, err := archive.Read(ctx, name, keep)
	if errors.Is(err, archive.ErrNoArchive) {
		return archive.ReadCompressed(ctx, name, keep, maxFileBytes)
	}
	return a, err
}

func contentsOf(ctx context.Context, name string) (*contents, error) {
	a, err := read(ctx, name, nil)
	if err != nil {
		return nil, err
	}
	c := &contents{file: name, members: map[string]member{}, faults: a.Faults, ambiguous: a.Ambiguous}
	filled := map[string]bool{".": true}
	for _, m := range a.Members {
		for dir := path.Dir(m.Path); !filled[dir]; dir = path.Dir(dir) {
			filled[dir] = true
		}
	}
	for _, m := range a.Members {
		switch {
		case m.Kind == archive.File:
			c.members[m.Path] = member{kindOf(m), true, m.SizeBytes, m.SHA256}
		case m.Kind == archive.Link:
			c.members[m.Path] = member{kind: "a link to " + diff.QuoteWhole(m.Target)}
		case m.WorldWritable:
			c.members[m.Path+" (a directory that everybody may change)"] = member{kind: "a directory"}
		case !filled[m.Path]:
			c.members[m.Path] = member{kind: "an empty directory"}
		}
	}
	return c, nil
}

// kindOf describes the significant bits of a file's mode in words: executable and world-writable. The other bits depend
// only on the umask.
func kindOf(m archive.Member) string {
	kind := "a file that is not executable"
	if m.Executable {
		kind = "an executable file"
	}
	if m.WorldWritable {
		kind += ", open to changes by everybody"
	}
	return kind
}

// copyOut reads the archive again, and writes some files into dir, as many as fit into maxFileBytes. The files of both sides may share dir.
func (c *contents) copyOut(ctx context.Context, names []string, dir string) error {
	var chosen []string
	leftBytes := int64(maxFileBytes)
	for _, name := range names {
		if m := c.members[name]; m.isFile && m.sizeBytes <= leftBytes {
			chosen, leftBytes = append(chosen, name), leftBytes-m.sizeBytes
		}
	}
	if len(chosen) == 0 {
		return nil
	}
	leftBytes = maxFileBytes // a name may stand twice
	a, err := read(ctx, c.file, func(m archive.Member) bool {
		if !slices.Contains(chosen, m.Path) || m.SizeBytes > leftBytes {
			return false
		}
		leftBytes -= m.SizeBytes
		return true
	})
	if err != nil {
		return err
	}
	for _, m := range a.Members {
		if m.Content == nil {
			continue
		}
		if err := os.WriteFile(copyPath(dir, m.SHA256), m.Content, 0o600); err != nil {
			return err
		}
	}
	return nil
}

func copyPath(dir string, sum [32]byte) string { return filepath.Join(dir, fmt.Sprintf("%x", sum)) }
