package placeoutputs

import (
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"gavel/cas"
	"gavel/cas/tree"
)

// linkPrefix begins the fingerprint of a link.
const linkPrefix = "link "

func fingerprint(e tree.Entry) string {
	if e.Type == tree.Symlink {
		return linkPrefix + e.Target
	}
	return fmt.Sprintf("%x %t", e.Digest.Sum(), e.Executable)
}

// sameContent reports whether two fingerprints name the same bytes or the same link. It ignores the executable bit,
// which some file systems lack. A missing file equals nothing.
func sameContent(a, b string) bool { return a != "" && contentOf(a) == contentOf(b) }

func contentOf(fingerprint string) string {
	if strings.HasPrefix(fingerprint, linkPrefix) {
		return fingerprint
	}
	return strings.TrimSuffix(strings.TrimSuffix(fingerprint, " true"), " false")
}

// fingerprintOf returns the fingerprint of a file with this content.
func fingerprintOf(content []byte) string {
	return fingerprint(tree.Entry{Type: tree.File, Digest: cas.Of(content)})
}

// fingerprintsOf returns the fingerprints of files and links by path.
func fingerprintsOf(entries []tree.Entry) map[string]string {
	all := map[string]string{}
	for _, e := range entries {
		if e.Type != tree.Dir {
			all[e.Path] = fingerprint(e)
		}
	}
	return all
}

// fingerprintAt returns the fingerprint of the file or link at p, or "" if there is none. For an unreadable file it uses the
// size and modification time instead of the content.
func fingerprintAt(root *os.Root, p string) string {
	if target, err := root.Readlink(p); err == nil {
		return fingerprint(tree.Entry{Type: tree.Symlink, Target: filepath.ToSlash(target)})
	}
	info, err := root.Lstat(p)
	if err != nil || !info.Mode().IsRegular() {
		return ""
	}
	unreadable := fmt.Sprintf("unreadable %d %d", info.Size(), info.ModTime().UnixNano())
	f, err := root.Open(p)
	if err != nil {
		return unreadable
	}
	defer f.Close()
	sum := sha256.New()
	if _, err := io.Copy(sum, f); err != nil {
		return unreadable
	}
	return fingerprint(tree.Entry{Type: tree.File, Digest: cas.OfSum([32]byte(sum.Sum(nil)), info.Size()), Executable: info.Mode()&0o100 != 0})
}
