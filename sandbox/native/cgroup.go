package native

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"gavel/sandbox/limithit"
	"gavel/sandbox/oom"
)

// boxProcesses is added to a cgroup's limit of processes, to leave room for the sandbox's own first process. That is a
// Go program with its main thread and a few threads of the runtime.
const boxProcesses = 8

// cpuPeriodMicros is the kernel's default period of CPU quotas.
const cpuPeriodMicros = 100_000

// Removing a cgroup can fail for a short time after its last process was reaped, so it is
// tried again.
const (
	removePause    = 500 * time.Microsecond
	removeAttempts = 400
)

// cgroups makes one cgroup for each command, in a directory of this runner in each
// hierarchy. It is safe for concurrent use.
type cgroups struct {
	unified bool
	// dirs are this runner's directories by controller: memory, pids and cpu. With version
	// 2 there is only one, with the key "".
	dirs map[string]string
	next atomic.Int64
	// unbound lists the optional controllers that are unavailable, because the owner of the cgroup v2 hierarchy did not
	// delegate them.
	unbound []string
	// removeDir removes a cgroup. It is rmdir except in tests, where directories contain
	// files.
	removeDir func(string) error
}

// controllers are those that a sandbox needs, in the order in which its groups are made.
var controllers = []string{"memory", "pids", "cpu"}

// newCgroups makes the runner's directories in the given places.
func newCgroups(at cgroupPlaces, name string) (*cgroups, error) {
	c := &cgroups{unified: at.unified, dirs: make(map[string]string), removeDir: unix.Rmdir}
	for controller, parent := range at.dirs {
		dir := filepath.Join(parent, name)
		if err := os.Mkdir(dir, 0o755); err != nil {
			c.close()
			return nil, fmt.Errorf("creating cgroup %s: %w", dir, err)
		}
		c.dirs[controller] = dir
	}
	if c.unified {
		c.unbound = at.unbound
		if err := enableControllers(c.dirs[""], at.unbound); err != nil {
			c.close()
			return nil, err
		}
	}
	return c, nil
}

// enableControllers enables the controllers for the children of a version 2 group, except
// those in unbound.
func enableControllers(dir string, unbound []string) error {
	file := filepath.Join(dir, "cgroup.subtree_control")
	var enable []string
	for _, controller := range controllers {
		if !slices.Contains(unbound, controller) {
			enable = append(enable, "+"+controller)
		}
	}
	if err := writeControl(file, strings.Join(enable, " ")); err != nil {
		return fmt.Errorf("enabling controllers: %w", err)
	}
	return nil
}

func writeControl(file, value string) error {
	// On a cgroup file system O_CREATE does nothing. Tests need it, because they use an
	// ordinary directory.
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteString(value)
	return errors.Join(err, f.Close())
}

// group is the cgroup of one command.
type group struct {
	owner *cgroups
	dirs  []string // the group's directories, which remove deletes
	procs []int    // descriptors of cgroup.procs; a process joins by writing "0" to them
	kills oom.Group
	// refusals counts the processes that earlier commands could not start. The kernel's count cannot be reset.
	refusals int64
}

// setting is one limit. If it is optional, the kernel may not have it.
type setting struct {
	file, value string
	optional    bool
}

// settings returns the files and values that set the limits of k with one controller.
func (c *cgroups) settings(controller string, k kind) []setting {
	memory := strconv.FormatInt(k.memory, 10)
	quota := strconv.FormatInt(k.cpu*cpuPeriodMicros/1000, 10)
	switch {
	case controller == "memory" && c.unified:
		return []setting{{"memory.max", memory, false}, {"memory.swap.max", "0", true}, {"memory.oom.group", "1", true}}
	case controller == "memory":
		// In this order, because the limit of memory and swap together must not be lower
		// than that of memory.
		return []setting{{"memory.limit_in_bytes", memory, false}, {"memory.memsw.limit_in_bytes", memory, true}}
	case controller == "pids":
		return []setting{{"pids.max", strconv.FormatInt(k.pids, 10), false}}
	case k.cpu == 0 || slices.Contains(c.unbound, controller):
		return nil
	case c.unified:
		return []setting{{"cpu.max", quota + " " + strconv.Itoa(cpuPeriodMicros), false}}
	}
	return []setting{{"cpu.cfs_quota_us", quota, false}}
}

// create makes an empty group without limits.
func (c *cgroups) create() (*group, error) {
	g := &group{owner: c}
	name := strconv.FormatInt(c.next.Add(1), 10)
	for _, parent := range c.parents() {
		dir := filepath.Join(parent, name)
		if err := os.Mkdir(dir, 0o755); err != nil {
			return nil, errors.Join(fmt.Errorf("creating a cgroup: %w", err), g.remove())
		}
		g.dirs = append(g.dirs, dir)
		fd, err := unix.Open(filepath.Join(dir, "cgroup.procs"), unix.O_WRONLY|unix.O_CREAT|unix.O_CLOEXEC, 0o644)
		if err != nil {
			return nil, errors.Join(fmt.Errorf("opening a cgroup: %w", err), g.remove())
		}
		g.procs = append(g.procs, fd)
	}
	g.kills.Dir = g.dirs[0]
	return g, nil
}

// parents returns the directories in which new groups are made: one with version 2, and
// otherwise one for each controller, in their order.
func (c *cgroups) parents() []string {
	if c.unified {
		return []string{c.dirs[""]}
	}
	var dirs []string
	for _, controller := range controllers {
		dirs = append(dirs, c.dirs[controller])
	}
	return dirs
}

// limit sets the limits of k. They also apply to processes that are in the group already.
func (g *group) limit(k kind) error {
	for i, controller := range controllers {
		dir := g.dirs[0]
		if !g.owner.unified {
			dir = g.dirs[i]
		}
		for _, s := range g.owner.settings(controller, k) {
			file := filepath.Join(dir, s.file)
			if s.optional && !exists(file) {
				continue
			}
			if err := writeControl(file, s.value); err != nil {
				return fmt.Errorf("setting cgroup limits: %w", err)
			}
		}
	}
	return nil
}

// oomKilled returns whether the kernel killed a process of the group because of the group's
// own memory limit. If it killed because of another limit, oomKilled returns an error,
// because then nothing is known about the command.
func (g *group) oomKilled() (bool, error) {
	kills, err := g.kills.Kills()
	if kills == oom.Above {
		err = oom.ErrAbove
	}
	return kills == oom.Own, err
}

// refused returns whether the group could not start a process or thread since the last call.
func (g *group) refused() bool {
	dir, before := g.dirs[0], g.refusals
	if !g.owner.unified {
		dir = g.dirs[slices.Index(controllers, "pids")]
	}
	g.refusals = limithit.Refusals(dir)
	return g.refusals > before
}

// resetOOM makes oomKilled ignore the commands that have run so far. It returns false if that is not possible.
func (g *group) resetOOM() bool { return g != nil && g.kills.Forget() }

// takeProcs returns the open cgroup.procs files through which a process joins the group. The caller must close them.
func (g *group) takeProcs() []int {
	fds := g.procs
	g.procs = nil
	return fds
}

// remove deletes the group. All its processes must be dead.
func (g *group) remove() error {
	closeAll(g.takeProcs())
	g.kills.Close()
	var failures []error
	for _, d := range g.dirs {
		failures = append(failures, g.owner.removeSoon(d))
	}
	return errors.Join(failures...)
}

func (c *cgroups) removeSoon(dir string) error {
	var err error
	for range removeAttempts {
		if err = c.removeDir(dir); err == nil || errors.Is(err, unix.ENOENT) {
			return nil
		}
		time.Sleep(removePause)
	}
	return fmt.Errorf("removing cgroup %s: %w", dir, err)
}

// close deletes the runner's directories.
func (c *cgroups) close() error {
	var failures []error
	for _, d := range c.dirs {
		failures = append(failures, c.removeSoon(d))
	}
	return errors.Join(failures...)
}
