// Package reached finds the limits that make a call fail and leave the command alive: those of processes and of the
// disk. What it finds is only told to people. It is small enough for the first processes of sandboxes.
package reached

import (
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Refusals returns how many processes and threads the cgroup in dir could not start, in either version of cgroups.
// It is 0 if the group has no such count.
func Refusals(dir string) int64 {
	fd, err := unix.Open(dir+"/pids.events", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return 0
	}
	defer unix.Close(fd)
	var b [64]byte
	n, _ := unix.Read(fd, b[:]) // after an error there is no number
	line, _, _ := strings.Cut(string(b[:max(n, 0)]), "\n")
	count, _ := strconv.ParseInt(strings.TrimPrefix(line, "max "), 10, 64)
	return count
}

// Full reports whether the build directory or /tmp has no room for more bytes or files. A file system on disk refuses
// writes a little before its last block.
func Full(workRoot string) bool {
	for _, dir := range []string{workRoot, "/tmp"} {
		var st unix.Statfs_t
		if unix.Statfs(dir, &st) == nil && (st.Bavail < min(256, st.Blocks/64) || st.Files > 0 && st.Ffree == 0) {
			return true
		}
	}
	return false
}

// Pids is the remark on a command that could not start a process or a thread.
func Pids(limit int64) string { return "the command reached " + pids(limit) }

// MaybePids is the remark on a failed command that started enough processes for that, if nothing counts refusals.
func MaybePids(limit int64) string { return "the command may have reached " + pids(limit) }

func pids(limit int64) string {
	return "its limit of " + strconv.FormatInt(limit, 10) + " processes and threads: " + Advice("pids")
}

// Disk is the remark on a command that left a file system Full.
func Disk(limit int64) string {
	return "the command reached its disk limit of " + strconv.FormatInt(limit, 10) + " bytes: " + Advice("disk")
}

// Advice says what raises a limit. A worker does not know which client has asked.
func Advice(name string) string {
	return "raise it with the platform property " + name + ", the flag --" + name + ", or the key " + name + " in gavel.toml"
}
