package proc

import (
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// This file measures the memory of a command's processes on machines without cgroups. A page that several processes
// share counts once. Programs and other files on disk do not count. It only reads /proc, and is small enough to link
// into a sandbox's first process.

const (
	// These constants limit the cost of walking through a command's memory pages, which takes about 10 ms for each mapped
	// GiB. After a walk, the next one waits restFactor times as long, but at most maxRest. So walks take about a fifth of
	// one processor.
	restFactor = 4
	maxRest    = time.Second
	// maxWalks limits how often one poll adds up the memory pages of all processes. The sum is repeated if a process ends
	// meanwhile. Without the limit, processes that keep ending could delay the result forever.
	maxWalks = 6
)

// MemoryMeter measures the memory of one command by polling. Its zero value is ready to use. It is not safe for concurrent
// use.
type MemoryMeter struct {
	// InputsDevice is the tmpfs that holds a copy of the command's inputs, or 0. Mappings of its files
	// do not count, as if the files were on disk.
	InputsDevice uint64

	restUntil time.Time
}

// Exceeds reports whether the processes use more than limitBytes of memory. Processes that have ended are ignored.
// fileBytes is the size of the command's in-memory files. It is included once, even if a process maps such a file.
func (m *MemoryMeter) Exceeds(pids []int, fileBytes, limitBytes int64) bool {
	var all, largest int64
	for _, pid := range pids {
		_, own, shared := resident(pid)
		all, largest = all+own+shared, max(largest, own)
	}
	switch {
	case all+fileBytes <= limitBytes:
		return false
	case largest+fileBytes > limitBytes:
		return true
	case time.Now().Before(m.restUntil):
		return false
	}
	began := time.Now()
	defer func() { m.restUntil = time.Now().Add(min(restFactor*time.Since(began), maxRest)) }()
	// A process that ends during a walk leaves its share to the others, so the share may count twice.
	// The next walk shows whether one has ended.
	for i, before := 0, -1; i < maxWalks; i++ {
		own, mapped, alive := m.walk(pids)
		if own+max(fileBytes, mapped) <= limitBytes {
			return false
		}
		if alive == before {
			break
		}
		before = alive
	}
	return true
}

// resident returns a process's resident memory. own counts its anonymous pages, including those shared with its forks.
// shared counts the pages of files and shared memory. dir is the /proc directory that describes this memory, or "" if
// the process has ended.
func resident(pid int) (dir string, own, shared int64) {
	dir = "/proc/" + strconv.Itoa(pid)
	if own, shared, ok := statm(dir); ok {
		return dir, own, shared
	}
	threads, _ := os.ReadDir(dir + "/task") // the first thread may have ended alone
	for _, t := range threads {
		if own, shared, ok := statm(dir + "/task/" + t.Name()); ok {
			return dir + "/task/" + t.Name(), own, shared
		}
	}
	return "", 0, 0
}

func statm(dir string) (own, shared int64, ok bool) {
	f := strings.Fields(readMemory(dir + "/statm"))
	if len(f) < 3 || f[0] == "0" {
		return 0, 0, false
	}
	all, _ := strconv.ParseInt(f[1], 10, 64)
	shared, _ = strconv.ParseInt(f[2], 10, 64)
	page := int64(os.Getpagesize())
	return max(all-shared, 0) * page, shared * page, true
}

// walk adds up the memory of the processes, and counts those that are still alive. The result `own` is their anonymous
// memory, and `mapped` is the shared memory that they map. A page that several processes share is divided among them.
//
// Any process, even an unprivileged one, can forbid this examination. All its pages then count in full.
func (m *MemoryMeter) walk(pids []int) (own, mapped int64, alive int) {
	for _, pid := range pids {
		dir, _, _ := resident(pid)
		if dir == "" {
			continue
		}
		alive++
		if parent, _ := field(readMemory(dir+"/status"), "PPid:"); sameMemory(pid, int(parent)) {
			continue
		}
		text, prefix := readMemory(dir+"/smaps_rollup"), "Pss_"
		if _, ok := field(text, "Pss_Anon:"); !ok {
			text, prefix = readMemory(dir+"/status"), "Rss"
		}
		anonKiB, _ := field(text, prefix+"Anon:")
		shmemKiB, _ := field(text, prefix+"Shmem:")
		if m.InputsDevice != 0 && shmemKiB > 0 {
			shmemKiB = max(shmemKiB-mappedKiB(readMemory(dir+"/smaps"), m.InputsDevice), 0)
		}
		own, mapped = own+anonKiB<<10, mapped+shmemKiB<<10
	}
	return own, mapped, alive
}

// mappedKiB returns a process's proportional share of the pages that it maps from files on a device. smaps is the
// content of /proc/PID/smaps. Pages that the process has changed in a private mapping are not included.
func mappedKiB(smaps string, device uint64) (total int64) {
	var share int64 // of the current mapping; 0 if it has another device
	var onDevice bool
	for line := range strings.Lines(smaps) {
		f := strings.Fields(line)
		switch {
		case len(f) >= 5 && !strings.HasSuffix(f[0], ":"):
			onDevice, share = deviceOf(f[3]) == device, 0
		case onDevice && len(f) == 3 && f[0] == "Pss:":
			share, _ = strconv.ParseInt(f[1], 10, 64)
		case onDevice && len(f) == 3 && f[0] == "Anonymous:":
			changed, _ := strconv.ParseInt(f[1], 10, 64)
			total += max(share-changed, 0)
		}
	}
	return total
}

// deviceOf reads MAJOR:MINOR in hex.
func deviceOf(text string) uint64 {
	before, after, _ := strings.Cut(text, ":")
	major, _ := strconv.ParseUint(before, 16, 32)
	minor, _ := strconv.ParseUint(after, 16, 32)
	return unix.Mkdev(uint32(major), uint32(minor))
}

// sameMemory reports whether a child runs in its parent's memory, as it does between vfork and exec.
// Each of the two then shows all of it.
func sameMemory(child, parent int) bool {
	const kcmpVM = 1 // linux/kcmp.h
	order, _, errno := unix.Syscall6(unix.SYS_KCMP, uintptr(child), uintptr(parent), kcmpVM, 0, 0, 0)
	if errno != 0 || order != 0 {
		return false
	}
	_, _, ok := statm("/proc/" + strconv.Itoa(parent)) // two first threads that have ended are equal too
	return ok
}

// field returns the number after key in the text of a /proc file. The key must begin a line, and not the first line.
func field(text, key string) (n int64, ok bool) {
	_, rest, ok := strings.Cut(text, "\n"+key)
	line, _, _ := strings.Cut(rest, "\n")
	n, _ = strconv.ParseInt(strings.TrimSpace(strings.TrimSuffix(line, "kB")), 10, 64)
	return n, ok
}

// readMemory returns the content of a /proc file, or "" if the process has ended or access is denied.
func readMemory(path string) string {
	b, _ := os.ReadFile(path)
	return string(b)
}
