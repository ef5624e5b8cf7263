package native

import (
	"time"

	"gavel/sandbox/native/box"
)

// maxRooms limits the number of cached rooms (the shared parts of plans). Each takes about ten kilobytes.
const maxRooms = 64

// room is the part of a sandbox's plan that many commands share. It is immutable. Rooms are cached, because planning
// one takes a tenth of a short command's time. A cached room expires after keptFor, so that it follows changes in the
// machine's directories.
type room struct {
	steps   []box.Step
	encoded string // by Plan.Room
	image   imageID
	made    time.Time
}

// roomKey is the cache key of a room, the part of a sandbox's setup that many commands share. The key contains
// everything that the room depends on, except the runner and the machine's files.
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
