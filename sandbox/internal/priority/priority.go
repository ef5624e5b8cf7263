// Package priority gives the cgroup of a command the lowest share of the processors, and the usual one again.
// Unlike a nice value, that needs no privilege to be undone, and the command cannot see it. It never fails: a
// command whose group cannot be changed runs as any other.
package priority

import (
	"context"
	"os"
	"path/filepath"
	"sync"
)

// Groups are the cgroups of a runner's commands, which share a parent that has no others. The kernel compares a
// group only with its siblings, so the parent is lowered too while only lowered commands run. The zero value is
// ready, and is safe for concurrent use.
type Groups struct {
	mu      sync.Mutex
	usual   int    // commands at the usual priority
	lowered int    // the others
	parent  string // as the last lowered command had it
	low     bool   // the parent is lowered
}

// Enter notes a command at the usual priority, until leave is called.
func (g *Groups) Enter() (leave func()) {
	g.count(1, 0, "")
	return func() { g.count(-1, 0, "") }
}

// Lower lowers the group in dir of a command that has entered, until the context ends or raise is called. raise must
// be called before the command leaves, and may be called again.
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

// controls are the files that set a group's share, the best first (the kernel's cgroup-v2.rst and
// sched-design-CFS.rst).
var controls = []struct{ file, low, usual string }{
	{"cpu.idle", "1", "0"},      // either version, since Linux 5.15: any other process takes the processor at once
	{"cpu.weight", "1", "100"},  // version 2
	{"cpu.shares", "2", "1024"}, // version 1
}

// Controls reports whether a group's share can be set in dir. Version 1 has the group in other hierarchies too.
func Controls(dir string) bool {
	for _, c := range controls {
		if _, err := os.Stat(filepath.Join(dir, c.file)); err == nil {
			return true
		}
	}
	return false
}

// set writes the first control that the group has, and reports whether there was one.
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
