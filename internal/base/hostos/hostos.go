// Package hostos contains the operations that the client's commands do differently on Linux, macOS and Windows. It does
// not depend on a farm, or on the nodes, which run only on Linux. Each name means the same on every system, unless its
// comment says otherwise.
package hostos

import (
	"io/fs"
	"runtime"
)

// OpenToAll reports whether a file's mode lets every user in. On Windows it is always false: Go shows
// each file there as 0666, and the access list of its directory protects it.
func OpenToAll(mode fs.FileMode) bool { return runtime.GOOS != "windows" && mode&0o007 != 0 }

// WorkerArch returns the architecture for which a client fetches packages and proposes images. On Linux it assumes that
// the workers are like this machine. On other systems it returns amd64, because the processor of a Mac, for example,
// says nothing about the workers.
func WorkerArch() string {
	if runtime.GOOS == "linux" {
		return runtime.GOARCH
	}
	return "amd64"
}
