package rootfs

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"gavel/sandbox"
)

// Engines that used aufs left its own files at the top of layers: ".wh..wh.aufs", to which
// whiteouts are hard links, and the directories ".wh..wh.orph" and ".wh..wh.plnk". The last
// has the content of files with several names, which are hard links to there. Engines
// ignore all of these, except the files to which such links lead.
const (
	aufsPrefix = ".wh..wh."
	aufsLinks  = ".wh..wh.plnk"
)

// isAufs returns whether an entry belongs to aufs itself.
func isAufs(elements []string) bool {
	return len(elements) > 0 && elements[0] != opaqueMarker && len(elements[0]) > len(aufsPrefix) && strings.HasPrefix(elements[0], aufsPrefix)
}

// linked is a file in aufs's own link directory. Hard links in the same layer may refer to it.
type linked struct {
	header tar.Header
	path   string // temporary file with the content, outside of the root
}

// keepLinked saves the content of a tar entry in a temporary file, if the entry is a regular file in the directory
// ".wh..wh.plnk" (aufsLinks). The aufs file system stored files with several names there. Hard links later in the same
// layer may refer to the file, so it is kept until the layer ends.
func (u *unpacker) keepLinked(h *tar.Header, elements []string, content io.Reader) (err error) {
	if len(elements) != 2 || elements[0] != aufsLinks || h.Typeflag != tar.TypeReg {
		return nil
	}
	if h.Size < 0 || h.Size > u.bytesLeft {
		return refuseEntry(h.Name, "makes the image larger than the allowed %d bytes", int64(sandbox.MaxImageBytes))
	}
	u.bytesLeft -= h.Size
	f, err := os.CreateTemp(u.beside, "linked-")
	if err != nil {
		return fmt.Errorf("entry %q: saving the file: %w", h.Name, err)
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if u.linked == nil {
		u.linked = map[string]linked{}
	}
	u.dropLinked(elements[1])
	u.linked[elements[1]] = linked{*h, f.Name()}
	return u.copy(int(f.Fd()), h, content)
}

// linkedFile handles a hard link whose target is in ".wh..wh.plnk" (aufsLinks), where the aufs file system stored files
// with several names. It creates a copy of the target in place of the link, as container engines do.
func (u *unpacker) linkedFile(h *tar.Header, base string, parent openedDir, name string) error {
	from, there := u.linked[base]
	if !there {
		return refuseEntry(h.Name, "is a hard link to %q, which is not in the layer", filepath.Join(aufsLinks, base))
	}
	a, err := attributesOf(&from.header)
	if err != nil {
		return err
	}
	f, err := os.Open(from.path)
	if err != nil {
		return fmt.Errorf("entry %q: reading the link's target: %w", h.Name, err)
	}
	defer f.Close()
	as := from.header
	as.Name = h.Name
	return u.file(&as, parent, name, a, f)
}

func (u *unpacker) dropLinked(base string) {
	if old, there := u.linked[base]; there {
		_ = os.Remove(old.path) // if this fails, the file is removed with the staging directory
		delete(u.linked, base)
	}
}
