// Package cpupriority lowers the CPU share of a command's cgroup to the minimum, and restores it later. Unlike a nice
// value, the change can be undone without privileges, and the command cannot see it. The package never fails: a command
// whose cgroup cannot be changed runs at normal priority.
package cpupriority

import (
	"context"
	"os"
	"path/filepath"
	"sync"
)

// Groups manages the priorities of a runner's command cgroups, which must be the only children of their parent. The
// kernel compares a cgroup only with its siblings, so the parent is lowered too while all running commands are lowered.
// The zero value is ready to use, and is safe for concurrent use.
type Groups struct {
	mu      sync.Mutex
	usual   int    // commands at the usual priority
	lowered int    // the others
	parent  string // as the last lowered command had it
	low     bool   // the parent is lowered
}

// Enter registers a running command with normal priority, until leave is called.
func (g *Groups) Enter() (leave func()) {
	g.count(1, 0, "")
	return func() { g.count(-1, 0, "") }
}

// Lower gives the cgroup in dir the lowest priority, until the context ends or raise is called. The command must have
// been registered with Enter. Call raise before Enter's leave; calling it more than once is safe.
func (g *Groups) Lower(until context.Context, dir string) (raise func()) {
	if until.Err() != nil || !set(dir, true) {
		return func() {}
	}
	g.count(-1, 1, filepath.Dir(dir))
	undo := sync.OnceFunc(func() {
		g.count(1, -1, "")
		set(dir, false)
	})
	stop := context.AfterFunc(until, undo)
	return func() {
		stop()
		undo()
	}
}

func (g *Groups) count(usual, lowered int, parent string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.usual, g.lowered = g.usual+usual, g.lowered+lowered
	if parent != "" {
		g.parent = parent
	}
	if low := g.lowered > 0 && g.usual == 0; low != g.low {
		g.low = low
		set(g.parent, low)
	}
}

// controls lists the cgroup files that set a group's CPU share, with the values for low and for usual priority. The
// files are in order of preference. cpu.idle comes first, because it lowers the priority furthest. See the kernel's
// cgroup-v2.rst and sched-design-CFS.rst.
var controls = []struct{ file, low, usual string }{
	{"cpu.idle", "1", "0"},      // either version, since Linux 5.15: any other process takes the processor at once
	{"cpu.weight", "1", "100"},  // version 2
	{"cpu.shares", "2", "1024"}, // version 1
}

// Controls reports whether the cgroup directory dir has a file that sets the CPU share. With cgroups v1, a group also
// has directories in hierarchies without such a file.
func Controls(dir string) bool {
	for _, c := range controls {
		if _, err := os.Stat(filepath.Join(dir, c.file)); err == nil {
			return true
		}
	}
	return false
}

// set writes a CPU share to the first file in controls that the cgroup has, and reports whether it has one.
func set(dir string, low bool) bool {
	for _, c := range controls {
		f, err := os.OpenFile(filepath.Join(dir, c.file), os.O_WRONLY|os.O_TRUNC, 0)
		if err != nil {
			continue
		}
		value := c.usual
		if low {
			value = c.low
		}
		_, err = f.WriteString(value)
		f.Close()
		if err == nil {
			return true
		}
	}
	return false
}
