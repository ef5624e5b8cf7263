package sandbox

import (
	"slices"
	"strings"
)

// A sandbox may report these notes although its isolation is not weakened. Runners and gavel doctor share each note, so
// a change of its wording cannot change the doctor's verdict.
const (
	NoteSlowStart    = "sandboxes start more slowly, because this gavel was built without its small init binary; build it with `make build`"
	NoteInputsCopied = "inputs are copied to memory for each command, which takes time and memory besides its limit, because this kernel (before Linux 6.6) cannot put an overlay on a tmpfs"
	NoteOneUser      = "in images, all files seem to belong to the command or to nobody, because this worker can give sandboxes only one user; start it as root to change that"
	NoteOwnKernel    = "gavel is not tested with runsc, whose own kernel can give other results than Linux: use crun or runc"
	NoteContainerd   = "the Docker engine keeps images in containerd: the id of an image that you loaded yourself is its manifest's digest, not its config's"
)

const runtimeNotePrefix = "containers are run by "

// RuntimeNote returns the note that names an OCI runtime.
func RuntimeNote(path, version string) string { return runtimeNotePrefix + path + " (" + version + ")" }

// HarmlessNote reports whether a note is one of the notes in this file.
func HarmlessNote(note string) bool {
	return strings.HasPrefix(note, runtimeNotePrefix) || slices.Contains([]string{NoteSlowStart, NoteInputsCopied, NoteOneUser, NoteOwnKernel, NoteContainerd}, note)
}
