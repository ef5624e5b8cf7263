package box

import (
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"gavel/sandbox/proc"
)

// pollInterval is how long a command may exceed its memory limit if there are no cgroups.
// Each poll reads a few hundred small files, which takes a small part of this time.
const pollInterval = 25 * time.Millisecond

// watchMemory ends the box when its processes exceed the plan's memory limit. It counts the
// processes' own memory and what they hold in files, pipes and the like. It misses memory
// that is not mapped if the process cannot be examined, or if the descriptor is being sent
// between processes. Cgroups count that, too.
func watchMemory(p *Plan) {
	open, onDisk := newDescriptors(), false
	if st := new(unix.Statfs_t); unix.Statfs("/tmp", st) == nil {
		onDisk = st.Type != unix.TMPFS_MAGIC // WorkRoot is then on disk too
	}
	var meter proc.MemoryMeter
	if st := new(unix.Stat_t); p.filled > 0 && !onDisk && unix.Stat(p.WorkRoot, st) == nil {
		meter.InputsDevice = st.Dev
	}
	for range time.Tick(pollInterval) {
		pids, err := processes()
		if err != nil {
			exit(Report{Kind: SetupFailed, Text: "watching memory: " + err.Error()})
		}
		maxTasks.Store(max(maxTasks.Load(), tasks(pids)))
		files, buffers := open.held(pids)
		files += segmentBytes() + writtenBytes("/dev/shm")
		if !onDisk {
			files += max(writtenBytes("/tmp"), p.warm) - p.warm
			files += max(writtenBytes(p.WorkRoot), p.filled) - p.filled
		}
		buffers += messageBytes()
		if meter.Exceeds(pids, int64(files), int64(p.PollBytes)-int64(buffers)) {
			exit(Report{Kind: MemoryOver})
		}
	}
}

// processes lists all processes but this one.
func processes() ([]int, error) {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil, err
	}
	var pids []int
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil && pid != 1 {
			pids = append(pids, pid)
		}
	}
	return pids, nil
}

// FileBytes is how much memory a file of a tmpfs takes besides its content, in the tmpfs
// and in the overlay over it.
const FileBytes = 2 << 10

// writtenBytes returns how much was written to the tmpfs at dir, or to the one below the
// overlay at dir, including what empty files take.
func writtenBytes(dir string) uint64 {
	var st unix.Statfs_t
	if unix.Statfs(dir, &st) != nil {
		return 0
	}
	return (st.Blocks-st.Bfree)*uint64(st.Bsize) + (st.Files-st.Ffree)*FileBytes
}

// segmentBytes returns the size of all System V shared memory. It is not counted as any
// process's memory. (proc(5): the resident size is in the last column but one.)
func segmentBytes() uint64 {
	return sumColumns("/proc/sysvipc/shm", func(f []string) uint64 { return number(f[len(f)-2]) })
}

// messageBytes returns the size of all System V messages. (proc(5): their bytes and their
// number are in the fourth and fifth column.)
func messageBytes() uint64 {
	const headBytes = 64 // for each message, rounded up
	return sumColumns("/proc/sysvipc/msg", func(f []string) uint64 { return number(f[3]) + number(f[4])*headBytes })
}

// sumColumns reads the text table at path, and calls the function `of` with the fields of each line. It returns the sum
// of the results, or 0 if the file cannot be read. Lines with fewer than six fields are skipped.
func sumColumns(path string, of func(fields []string) uint64) uint64 {
	b, err := os.ReadFile(path)
	if err != nil { // this kernel does not have the table
		return 0
	}
	total := uint64(0)
	for line := range strings.Lines(string(b)) {
		if f := strings.Fields(line); len(f) > 5 {
			total += of(f)
		}
	}
	return total
}

// number returns the number in a column, or 0 for the column's heading.
func number(column string) uint64 {
	n, _ := strconv.ParseUint(column, 10, 64)
	return n
}
