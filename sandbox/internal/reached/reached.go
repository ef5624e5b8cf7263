// Package reached finds the limits that make a call fail and leave the command alive: those of processes and of the
// disk. What it finds is only told to people. It is small enough for the first processes of sandboxes.
package reached

import (
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Refusals returns how many processes and threads the cgroup in dir could not start, in either version of cgroups.
// It is 0 if the group has no such count. The kernel also counts what a group further up refuses, such as a
// service with TasksMax, so it is 0 too if the group is known to have stayed below its own limit.
func Refusals(dir string) int64 {
	count, _ := number(dir + "/pids.events")
	if count == 0 {
		return 0
	}
	peak, counted := number(dir + "/pids.peak") // since Linux 6.1
	if limit, limited := number(dir + "/pids.max"); counted && limited && peak < limit {
		return 0
	}
	return count
}

// number returns the number that ends the first line of a small file.
func number(path string) (n int64, ok bool) {
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return 0, false
	}
	defer unix.Close(fd)
	var b [64]byte
	size, _ := unix.Read(fd, b[:]) // after an error there is no number
	line, _, _ := strings.Cut(string(b[:max(size, 0)]), "\n")
	n, err = strconv.ParseInt(line[strings.LastIndexByte(line, ' ')+1:], 10, 64)
	return n, err == nil
}

// Full reports whether the build directory or /tmp has no room for more bytes or files. Both lie in memory, or both on
// disk. A file system on disk refuses writes a little before its last block.
func Full(workRoot string) bool {
	var st unix.Statfs_t
	inMemory := unix.Statfs("/tmp", &st) == nil && st.Type == unix.TMPFS_MAGIC
	for _, dir := range []string{workRoot, "/tmp"} {
		if unix.Statfs(dir, &st) != nil || st.Blocks == 0 {
			continue
		}
		if st.Bavail == 0 || !inMemory && st.Bavail < min(256, st.Blocks/64) || st.Files > 0 && st.Ffree == 0 {
			return true
		}
	}
	return false
}

// Pids is the remark on a command that could not start a process or a thread.
func Pids(limit int64) string {
	return "the command reached its limit of " + strconv.FormatInt(limit, 10) + " processes and threads: " + Advice("pids")
}

// Memory is the remark on a command that was killed for its memory.
func Memory(limit int64) string {
	return "killed at its memory limit of " + strconv.FormatInt(limit, 10) + " bytes"
}

// Disk is the remark on a command that left a file system Full.
func Disk(limit int64) string {
	return "the command reached its disk limit of " + strconv.FormatInt(limit, 10) + " bytes: " + Advice("disk")
}

// Advice says what raises a limit. A worker does not know which client has asked.
func Advice(name string) string {
	return "raise it with the platform property " + name + ", the flag --" + name + ", or the key " + name + " in gavel.toml"
}
