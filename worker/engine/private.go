package engine

import (
	"gavel/internal/base/protecteddirs"
	"gavel/internal/protocol/trialfarm"
	"gavel/sandbox/process"
)

// ViewOf returns the paths in which a node must keep no private file, if its farm uses that kind of sandbox. The sandboxes
// docker and oci show nothing of the machine, but another worker on it may use the native one.
func ViewOf(kind string) protecteddirs.View {
	if kind == trialfarm.Sandbox {
		return protecteddirs.View{Whole: process.Readable()}
	}
	return protecteddirs.Native()
}

// CheckPrivate returns an error if builds could read one of a worker's directories or files, or its owner's home. An empty
// kind means Native.
func CheckPrivate(kind string, dirs []string, files ...string) error {
	view := ViewOf(kind)
	if err := view.Check(dirs, files...); err != nil || kind == Docker || kind == OCI {
		return err
	}
	return view.CheckHome()
}
