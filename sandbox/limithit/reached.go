// Package limithit detects that a command has reached its process limit or its disk limit. These limits only make a
// system call fail, and do not kill the command. The findings are used only in messages for people. The package is
// small enough to link into a sandbox's first process.
package limithit

import (
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Refusals returns how often the cgroup in dir refused to create a process or thread, with cgroups v1 or v2. It returns
// 0 if the group has no such counter. It also returns 0 if the group is known to have stayed below its own limit. The
// counter then comes from a parent's limit, such as a service's TasksMax.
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

// Full reports whether the build directory or /tmp has run out of space or inodes. Both are in memory, or both are on
// disk. A file system on disk refuses writes shortly before its last block is used.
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

// Pids returns the message for a command that could not create a process or thread.
func Pids(limit int64) string {
	return "the command reached its limit of " + strconv.FormatInt(limit, 10) + " processes and threads: " + Advice("pids")
}

// Memory returns the message for a command that was killed for exceeding its memory limit.
func Memory(limit int64) string {
	return "killed at its memory limit of " + strconv.FormatInt(limit, 10) + " bytes"
}

// Disk returns the message for a command that filled up a file system; see Full.
func Disk(limit int64) string {
	return "the command reached its disk limit of " + strconv.FormatInt(limit, 10) + " bytes: " + Advice("disk")
}

// Advice returns the sentence that tells a user how to raise the named limit. It lists the way for every client,
// because a worker does not know which client was used.
func Advice(name string) string {
	return "raise it with the platform property " + name + ", the flag --" + name + ", or the key " + name + " in gavel.toml"
}
