package native

import (
	"time"

	"gavel/sandbox/native/box"
)

// maxRooms bounds the rooms that are remembered. Each takes some ten kilobytes.
const maxRooms = 64

// room is the part of a plan that many commands have in common. Nobody changes it. Rooms are remembered,
// because to plan one takes a tenth of the time of a short command. A room is planned again after keptFor,
// so that it follows changes of the machine's directories.
type room struct {
	steps   []box.Step
	encoded string // by Plan.Room
	image   imageID
	made    time.Time
}

// roomKey is all that a room depends on, besides the runner and the machine's files.
type roomKey struct {
	imageDir string // "" for HostRoot
	image    imageID
	goroot   goroot
	hostname string
	network  bool
	epoch    int64
	cpus     int
	rooted   bool
}
