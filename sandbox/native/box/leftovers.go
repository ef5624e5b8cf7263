package box

import (
	"bytes"

	"golang.org/x/sys/unix"
)

// touchable lists the paths that successive commands in one sandbox share, and whose metadata a command can change even
// by reading. These are message queues, terminals and devices. After such a change, the sandbox is not reused.
var touchable = []string{"/dev/mqueue", "/dev/pts", "/dev/pts/ptmx", "/dev"}

// counters lists the files with statistics of the sandbox's network namespace. Each packet, and each attempt to send
// one, changes one of these files. The files also reveal Unix sockets whose descriptors were sent through each other.
// Such sockets outlive their processes for a while, and keep their memory.
var counters = []string{"/proc/self/net/unix", "/proc/self/net/dev", "/proc/self/net/snmp", "/proc/self/net/snmp6"}

// ownThreads is a directory whose link count grows with the number of this process's threads. A new thread uses up a
// PID, so a later command would get other PIDs than in another box.
var ownThreads = threadsDir(-1)

// threadsDir is an open descriptor of the /proc directory that lists this process's threads. The directory is hidden
// later.
type threadsDir int

func (d *threadsDir) open(proc string) {
	if fd, err := unix.Open(proc+"/self/task", unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0); err == nil {
		*d = threadsDir(fd)
	}
}

func (d *threadsDir) count() uint64 {
	var st unix.Stat_t
	if unix.Fstat(int(*d), &st) != nil {
		return 0
	}
	return uint64(st.Nlink)
}

// traces is a snapshot of the sandbox's shared state before its first command. It is used to detect whether a command
// has left something behind.
type traces struct {
	seen    []unix.Stat_t // of touchable
	threads uint64
	files   []int // descriptors of counters, -1 for those that the kernel does not have
	texts   [][]byte
	buffer  []byte
}

// snapshot records the current state of the sandbox's shared parts.
func (t *traces) snapshot() error {
	t.buffer = make([]byte, 16<<10)
	for _, path := range touchable {
		t.seen = append(t.seen, stat(path))
	}
	t.threads = ownThreads.count()
	for _, path := range counters {
		fd, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
		if err == unix.ENOENT {
			fd, err = -1, nil
		}
		if err != nil {
			return &setupError{"opening " + path, err}
		}
		t.files = append(t.files, fd)
		t.texts = append(t.texts, bytes.Clone(t.read(fd)))
	}
	return nil
}

func (t *traces) read(fd int) []byte {
	n, err := unix.Pread(fd, t.buffer, 0)
	if err != nil {
		return nil
	}
	return t.buffer[:n]
}

// changed reports whether the sandbox's shared state differs from the snapshot. All processes of the command must be dead.
func (t *traces) changed() bool {
	if ownThreads.count() != t.threads {
		return true
	}
	for i, path := range touchable {
		if stat(path) != t.seen[i] {
			return true
		}
	}
	for i, fd := range t.files {
		if fd >= 0 && !bytes.Equal(t.read(fd), t.texts[i]) {
			return true
		}
	}
	return false
}

// stat returns the attributes of a file, or zeros if the kernel does not have it.
func stat(path string) unix.Stat_t {
	var st unix.Stat_t
	if unix.Lstat(path, &st) != nil {
		return unix.Stat_t{}
	}
	return st
}
