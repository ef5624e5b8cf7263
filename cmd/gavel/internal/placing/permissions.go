package placing

import (
	"io/fs"
	"os"
)

// inheritedMode returns the mode of a result that replaces a file of mode `old`. If the result is a program and the old
// file was none, only the owner may run it.
func inheritedMode(old fs.FileMode, executable bool) fs.FileMode {
	if executable {
		return old.Perm() | 0o100
	}
	return old.Perm() &^ 0o111
}

// inheritPermissions gives a new file the owner, group and mode of the file that it replaces.
func inheritPermissions(f *os.File, old fs.FileInfo, executable bool) {
	mode := inheritedMode(old.Mode(), executable)
	if !inheritOwner(f, old) {
		common := mode & (mode >> 3) & 0o007 // the rights that both the old group and all others had
		mode = mode&0o700 | common<<3 | common
	}
	_ = f.Chmod(mode) // some file systems have no modes; elsewhere the file stays private
}
