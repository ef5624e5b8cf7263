package box

import (
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// pollInterval is how long a command may exceed its memory limit if there are no cgroups.
// Each poll reads a few hundred small files, which takes a small part of this time.
const pollInterval = 25 * time.Millisecond

// watchMemory ends the box when its processes exceed the plan's memory limit. It counts the
// processes' own memory and what they hold in files, pipes and the like. It misses memory
// that is not mapped if the process cannot be examined, or if the descriptor is being sent
// between processes. Cgroups count that, too.
func watchMemory(p *Plan) {
	open, inMemory := newDescriptors(), []string{"/dev/shm"}
	if st := new(unix.Statfs_t); unix.Statfs("/tmp", st) != nil || st.Type == unix.TMPFS_MAGIC { // otherwise both are on disk
		inMemory = append(inMemory, p.WorkRoot, "/tmp")
	}
	for range time.Tick(pollInterval) {
		pids, err := processes()
		if err != nil {
			exit(Report{Kind: SetupFailed, Text: "watching memory: " + err.Error()})
		}
		files, buffers := open.held(pids)
		files += segmentBytes()
		for _, dir := range inMemory {
			files += writtenBytes(dir)
		}
		buffers += messageBytes()
		var own, shared uint64
		for _, pid := range pids {
			o, s := residentBytes(pid)
			own, shared = own+o, shared+s
		}
		if own+files+shared+buffers <= p.PollBytes {
			continue
		}
		// Most shared memory is programs, which do not count. Shared mappings without a
		// file are only found by a slow walk through each process's pages. That walk also
		// counts mapped files again, so the larger of both numbers counts.
		var mapped uint64
		for _, pid := range pids {
			mapped += mappedBytes(pid)
		}
		if own+max(files, mapped)+buffers > p.PollBytes {
			exit(Report{Kind: MemoryOver})
		}
	}
}

// processes lists all processes but this one, by their names in /proc.
func processes() ([]string, error) {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil, err
	}
	var pids []string
	for _, e := range entries {
		if _, err := strconv.Atoi(e.Name()); err == nil && e.Name() != "1" {
			pids = append(pids, e.Name())
		}
	}
	return pids, nil
}

// residentBytes returns how much a process has in memory: its own, and what it shares with
// other processes or the page cache. It returns 0 if the process has ended.
func residentBytes(pid string) (own, shared uint64) {
	b, err := os.ReadFile("/proc/" + pid + "/statm")
	if err != nil {
		return 0, 0
	}
	if f := strings.Fields(string(b)); len(f) > 2 {
		resident, _ := strconv.ParseUint(f[1], 10, 64)
		shared, _ = strconv.ParseUint(f[2], 10, 64)
		shared = min(shared, resident)
		own = resident - shared
	}
	page := uint64(os.Getpagesize())
	return own * page, shared * page
}

// mappedBytes returns a process's part of the shared memory that it maps. If the process
// cannot be examined, which it can arrange without privileges, everything that it shares
// counts.
func mappedBytes(pid string) uint64 {
	b, err := os.ReadFile("/proc/" + pid + "/smaps_rollup")
	if err == nil {
		for line := range strings.Lines(string(b)) {
			if rest, ok := strings.CutPrefix(line, "Pss_Shmem:"); ok {
				kilobytes, _ := strconv.ParseUint(strings.TrimSpace(strings.TrimSuffix(strings.TrimSpace(rest), "kB")), 10, 64)
				return kilobytes << 10
			}
		}
	}
	_, shared := residentBytes(pid)
	return shared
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

// sumColumns returns the sum of what of returns for each line of a table.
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
