package native

import (
	"slices"

	"gavel/sandbox"
)

// sharesByGroup returns whether the commands' cgroups have the cpu controller.
func (r *Runner) sharesByGroup() bool {
	return r.cgroups != nil && !slices.Contains(r.cgroups.unbound, "cpu")
}

// yieldsByPolicy reports whether the command of s must get its low priority through the scheduling policy SCHED_IDLE.
// That is the case if s asks for low priority and no cgroup has the cpu controller. Such a command cannot return to
// normal priority, and its sandbox is not reused.
func (r *Runner) yieldsByPolicy(s sandbox.Spec) bool { return s.Yields() && !r.sharesByGroup() }

// yield lowers the priority of a command's cgroup just before the command starts, if s asks for that. The box is built
// at normal priority, because building it takes kernel locks that all other boxes need.
func (c *command) yield(r *Runner, s sandbox.Spec) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.Yields() && r.sharesByGroup() {
		c.raise = r.priorities.Lower(s.Yield, c.group.dirs[len(c.group.dirs)-1]) // cpu is the last controller
	}
}
