//go:build !unix

package placing

import (
	"io/fs"
	"os"
)

// inheritOwner does nothing, because this system's modes name no group.
func inheritOwner(*os.File, fs.FileInfo) bool { return true }
