// Package oom finds out which memory limit made the kernel kill processes in a cgroup: the group's own limit, or that
// of a parent group. In the second case, the group's processes may not be at fault. The package never changes a group,
// and supports cgroups v1 and v2. It is small enough to link into a sandbox's first process.
package oom

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Kills says whether the kernel killed processes of a cgroup for lack of memory, and whose memory limit caused that.
type Kills uint8

// The results of In.
const (
	None  Kills = iota
	Own         // because of the group's own limit
	Above       // because of the limit of a group above it, or because the machine has no memory left
)

// ErrAbove means that the kernel killed one of a command's processes although the command stayed within its own memory
// limit.
var ErrAbove = errors.New("the kernel killed a process of the command although the command was within its memory limit: this machine, or the service that the worker runs in, has too little memory for its builds; add memory, or give the worker fewer slots")

// In returns the Kills of the group whose directory is dir. The error wraps fs.ErrNotExist
// if there is no group with a memory controller.
func In(dir string) (Kills, error) {
	g := Group{Dir: dir}
	defer g.Close()
	return g.Kills()
}

// MachineKills returns how many processes the kernel has killed for memory since the machine started, in any group.
// It returns 0 if the kernel does not say.
func MachineKills() int64 {
	text, _ := os.ReadFile("/proc/vmstat")
	kills, _ := field(string(text), "oom_kill")
	return kills
}

// Forget resets the cgroup in dir so that In ignores its history. It returns false if that is impossible, because a
// process was already killed or memory was refused.
func Forget(dir string) bool {
	g := Group{Dir: dir}
	defer g.Close()
	return g.Forget()
}

// Group is a cgroup that is queried repeatedly. It keeps the cgroup's files open until Close, because opening them
// takes longer than reading them. It is not safe for concurrent use.
type Group struct {
	Dir string

	counts string // name of the file that counts kills; "" until it is open
	open   map[string]int
}

// The files that count kills, in version 2 and in version 1.
const events, control = "memory.events", "memory.oom_control"

// Kills reports whether the kernel has killed processes of this cgroup for lack of memory, and whose memory limit
// caused that.
func (g *Group) Kills() (Kills, error) {
	text, err := g.readCounts()
	if err != nil {
		return None, fmt.Errorf("reading the kernel's OOM kill count: %w", err)
	}
	killed, known := field(text, "oom_kill")
	switch {
	case !known:
		return None, fmt.Errorf("reading the kernel's OOM kill count: no oom_kill in %s", g.counts)
	case killed == 0:
		return None, nil
	}
	// oom_kill counts all killed processes of the group, whichever limit was exceeded.
	if g.counts == events {
		if own, known := field(text, "oom"); known && own == 0 {
			return Above, nil
		}
		return Own, nil
	}
	if stayedBelowLimit(g.Dir, "memory", false) && stayedBelowLimit(g.Dir, "memory.memsw", true) {
		return Above, nil
	}
	return Own, nil
}

// Forget resets this cgroup so that Kills ignores its history. It returns false if that is impossible, for example
// because a process was already killed or memory was refused.
func (g *Group) Forget() bool {
	text, err := g.readCounts()
	if killed, known := field(text, "oom_kill"); err != nil || !known || killed > 0 {
		return false
	}
	if g.counts == events {
		refused, _ := field(text, "oom")
		return refused == 0
	}
	// Below compares the most that was used with the limit.
	if g.reset("memory.max_usage_in_bytes") != nil {
		return false
	}
	err = g.reset("memory.memsw.max_usage_in_bytes")
	return err == nil || errors.Is(err, os.ErrNotExist)
}

// Close closes the group's files.
func (g *Group) Close() {
	for _, fd := range g.open {
		unix.Close(fd)
	}
	g.counts, g.open = "", nil
}

func (g *Group) readCounts() (string, error) {
	name := cmp.Or(g.counts, events)
	fd, err := g.file(name, unix.O_RDONLY)
	if errors.Is(err, os.ErrNotExist) {
		name = control
		fd, err = g.file(name, unix.O_RDONLY)
	}
	if err != nil {
		return "", err
	}
	g.counts = name
	return read(fd)
}

func (g *Group) reset(name string) error {
	fd, err := g.file(name, unix.O_WRONLY)
	if err == nil {
		_, err = unix.Pwrite(fd, []byte("0"), 0)
	}
	return err
}

// file returns the descriptor of one of the group's files. It avoids package os, which would try to register the file
// with the poller, and that takes longer than reading it.
func (g *Group) file(name string, access int) (int, error) {
	if fd, ok := g.open[name]; ok {
		return fd, nil
	}
	path := filepath.Join(g.Dir, name)
	fd, err := unix.Open(path, access|unix.O_CLOEXEC, 0)
	if err != nil {
		return -1, &os.PathError{Op: "open", Path: path, Err: err}
	}
	if g.open == nil {
		g.open = make(map[string]int)
	}
	g.open[name] = fd
	return fd, nil
}

// read reads a small cgroup file from its beginning, which makes the kernel regenerate the content.
func read(fd int) (string, error) {
	var b [512]byte
	n, err := unix.Pread(fd, b[:], 0)
	return string(b[:max(n, 0)]), err
}

// near is how far below its limit a group's memory use can be when the kernel refuses more. It covers one huge page,
// and the memory that the kernel charges in advance.
const near = 4 << 20

// stayedBelowLimit reports whether a cgroup v1 group always stayed clearly below one of its memory limits. The names of the
// limit's files begin with prefix. If these files are missing, it returns the argument `unknown`. The kernel's own
// count of refusals, failcnt, cannot be used, because it stays 0 in Linux 6.18.
func stayedBelowLimit(dir, prefix string, unknown bool) bool {
	limit, limited := number(filepath.Join(dir, prefix+".limit_in_bytes"))
	maximum, counted := number(filepath.Join(dir, prefix+".max_usage_in_bytes"))
	if !limited || !counted {
		return unknown
	}
	return maximum < limit-min(near, limit/4)
}

// number reads a file that contains one number.
func number(path string) (n int64, ok bool) {
	text, err := os.ReadFile(path)
	if err != nil {
		return 0, false
	}
	n, err = strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	return n, err == nil && n >= 0
}

// field returns the number after a key. Each key has its own line.
func field(text, key string) (n int64, known bool) {
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		if name != key {
			continue
		}
		n, err := strconv.ParseInt(value, 10, 64)
		return n, err == nil && n >= 0
	}
	return 0, false
}
