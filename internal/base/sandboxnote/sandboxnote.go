// Package sandboxnote defines the notes that a sandbox may report although its isolation is not weakened. It never
// inspects a machine. Runners and gavel doctor share each note, so a change of its wording cannot change the doctor's
// verdict.
package sandboxnote

import (
	"slices"
	"strings"
)

const (
	SlowStart    = "sandboxes start more slowly, because this gavel was built without its small init binary; build it with `make build`"
	InputsCopied = "inputs are copied to memory for each command, which takes time and memory besides its limit, because this kernel (before Linux 6.6) cannot put an overlay on a tmpfs"
	OneUser      = "in images, all files seem to belong to the command or to nobody, because this worker can give sandboxes only one user; start it as root to change that"
	OwnKernel    = "gavel is not tested with runsc, whose own kernel can give other results than Linux: use crun or runc"
	Containerd   = "the Docker engine keeps images in containerd: the id of an image that you loaded yourself is its manifest's digest, not its config's"
)

const runtimePrefix = "containers are run by "

// Runtime returns the note that names an OCI runtime.
func Runtime(path, version string) string { return runtimePrefix + path + " (" + version + ")" }

// Harmless reports whether a note comes from this package.
func Harmless(note string) bool {
	return strings.HasPrefix(note, runtimePrefix) || slices.Contains([]string{SlowStart, InputsCopied, OneUser, OwnKernel, Containerd}, note)
}
