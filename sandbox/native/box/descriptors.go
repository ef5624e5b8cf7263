package box

import (
	"math"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// These are the assumed capacities of a pipe and a socket. A command cannot enlarge a pipe, but can enlarge a socket up
// to the usual net.core.wmem_max. Their real fill level is unknown, so they always count as full.
const (
	pipeBytes   = 64 << 10
	socketBytes = 2 * 212992
)

// maxDescriptorsPerPoll is how many descriptors one poll examines. The last process of a poll is examined completely, even beyond
// this limit.
const maxDescriptorsPerPoll = 2048

// descriptors finds memory that processes hold only through open descriptors: in files
// without a name, which no file system lists, and in pipes and sockets. If there are many
// descriptors, that takes several polls.
type descriptors struct {
	nameless uint64                 // device number of the file system of files without a name
	rest     []int                  // processes that this round has not examined yet
	seen     map[openFile]heldBytes // what this round has found
	round    heldBytes              // sum of seen
	last     heldBytes              // result of the previous round
}

type openFile struct{ device, inode uint64 }

type heldBytes struct{ files, buffers uint64 }

func newDescriptors() *descriptors {
	d := &descriptors{nameless: math.MaxUint64, seen: map[openFile]heldBytes{}}
	if fd, err := unix.MemfdCreate("x", unix.MFD_CLOEXEC); err == nil {
		var st unix.Stat_t
		if unix.Fstat(fd, &st) == nil {
			d.nameless = st.Dev
		}
		unix.Close(fd)
	}
	return d
}

// held returns the known size of the unnamed files and of the pipe and socket buffers that the processes in pids have
// open. Each file counts once, even if several processes have it open.
func (d *descriptors) held(pids []int) (files, buffers uint64) {
	if len(d.rest) == 0 {
		d.last, d.round, d.seen, d.rest = d.round, heldBytes{}, map[openFile]heldBytes{}, pids
	}
	for left := maxDescriptorsPerPoll; left > 0 && len(d.rest) > 0; d.rest = d.rest[1:] {
		left -= d.process(d.rest[0])
	}
	if len(d.rest) == 0 {
		return d.round.files, d.round.buffers
	}
	return max(d.last.files, d.round.files), max(d.last.buffers, d.round.buffers)
}

// process examines one process and returns how many descriptors it has, or 1 if it is gone
// or cannot be examined.
func (d *descriptors) process(pid int) int {
	dir, err := os.Open("/proc/" + strconv.Itoa(pid) + "/fd")
	if err != nil {
		return 1
	}
	defer dir.Close()
	names, err := dir.Readdirnames(-1)
	if err != nil {
		return 1
	}
	for _, name := range names {
		var st unix.Stat_t
		if unix.Fstatat(int(dir.Fd()), name, &st, 0) != nil { // it was closed meanwhile
			continue
		}
		var h heldBytes
		switch kind := st.Mode & unix.S_IFMT; {
		case kind == unix.S_IFIFO:
			h.buffers = pipeBytes
		case kind == unix.S_IFSOCK:
			h.buffers = socketBytes
		case kind == unix.S_IFREG && st.Dev == d.nameless:
			h.files = uint64(st.Blocks) * 512 // stat(2) counts in units of 512 bytes on every file system
		default:
			continue
		}
		file := openFile{st.Dev, st.Ino}
		if _, ok := d.seen[file]; !ok {
			d.seen[file] = h
			d.round.files += h.files
			d.round.buffers += h.buffers
		}
	}
	return len(names) + 1
}
