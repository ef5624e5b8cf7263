package fetchproof

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/kballard/go-shellquote"

	"gavel/internal/farmdir"
	"gavel/internal/release/verifying"
)

// maxSumsBytes limits the size of the checksum file from which releasedFile takes an example file name.
const maxSumsBytes = 16 << 20

// AdviseClone returns the error for checking a release without a clone of the project. It explains how to check with a
// clone, and which checks are possible without one.
func AdviseClone(none *verifying.NoCloneError, checked string) error {
	file := checked
	if verifying.IsFolder(checked) {
		file = releasedFile(checked)
	}
	return fmt.Errorf(`%w, so nothing was checked.
Clone the project. Then run this command again in the clone, or add --source CLONE.
Without a clone, gavel can check one file at a time against the proof:
  gavel verify %s --proof %s --cluster ID
Take the farm's ID from the project. That shows which commands made the file, and which machines got the same bytes. It does not show that the sources and commands are the project's`,
		none, asArgument(file), asArgument(none.Proof))
}

// releasedFile returns the first file of a folder that its checksums list, or else a placeholder.
func releasedFile(folder string) string {
	sums, _ := farmdir.ReadFile(filepath.Join(folder, verifying.SumsName), maxSumsBytes) // the file is only an example
	for line := range strings.Lines(string(sums)) {
		_, name, _ := strings.Cut(strings.TrimRight(line, "\r\n"), "  ")
		if !filepath.IsLocal(name) {
			continue
		}
		path := filepath.Join(folder, name)
		if info, err := os.Lstat(path); err == nil && info.Mode().IsRegular() {
			return path
		}
	}
	return filepath.Join(folder, "FILE")
}

// asArgument quotes a path for a shell, so that gavel does not take it for a flag.
func asArgument(path string) string {
	if strings.HasPrefix(path, "-") {
		path = "./" + path
	}
	return shellquote.Join(path)
}
