package native

import (
	"sync"
	"time"

	"gavel/sandbox/native/box"
)

// maxRooms bounds the rooms that are remembered. Each takes some ten kilobytes.
const maxRooms = 64

// room is the part of a plan that many commands have in common. Nobody changes it.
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
}

// rooms remembers rooms, because to plan one takes a tenth of the time of a short command. A room is
// planned again after keptFor, so that it follows changes of the machine's directories.
type rooms struct {
	mu    sync.Mutex
	known map[roomKey]*room
}

// get returns a room, or nil if it must be planned.
func (rs *rooms) get(key roomKey) *room {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if in := rs.known[key]; in != nil && time.Since(in.made) < keptFor {
		return in
	}
	return nil
}

// add remembers the room of a plan and returns it.
func (rs *rooms) add(key roomKey, p *box.Plan) *room {
	in := &room{steps: p.Steps, encoded: string(p.Room()), image: key.image, made: time.Now()}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if rs.known == nil || len(rs.known) >= maxRooms {
		rs.known = make(map[roomKey]*room)
	}
	rs.known[key] = in
	return in
}
