//go:build !unix

package placeoutputs

import (
	"io/fs"
	"os"
)

// inheritOwner does nothing, because this system's modes name no group.
func inheritOwner(*os.File, fs.FileInfo) bool { return true }

// readACL returns nil, because gavel copies no access control lists on this system.
func readACL(string) []byte { return nil }

// setACL does nothing.
func setACL(*os.File, []byte) bool { return true }
