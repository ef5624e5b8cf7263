package placeoutputs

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

// inheritPermissions gives a new file the owner, group, access control list and mode of the file at oldPath.
func inheritPermissions(f *os.File, oldPath string, old fs.FileInfo, executable bool) {
	mode := inheritedMode(old.Mode(), executable)
	hasGroup := inheritOwner(f, old)
	acl := readACL(oldPath)
	switch {
	case acl != nil && !hasGroup: // the list would give the old group's rights to another group
		mode &= 0o700
	case !setACL(f, acl):
		mode &= 0o700
	case !hasGroup:
		common := mode & (mode >> 3) & 0o007 // the rights that both the old group and all others had
		mode = mode&0o700 | common<<3 | common
	}
	_ = f.Chmod(mode) // some file systems have no modes; elsewhere the file stays private
}
