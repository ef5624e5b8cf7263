package native

import (
	"slices"

	"gavel/sandbox"
)

// sharesByGroup returns whether the commands' cgroups have the cpu controller.
func (r *Runner) sharesByGroup() bool {
	return r.cgroups != nil && !slices.Contains(r.cgroups.unbound, "cpu")
}

// yieldsByPolicy returns whether s runs under SCHED_IDLE, for want of a cgroup. It then cannot get the usual priority
// again, and its box is not kept.
func (r *Runner) yieldsByPolicy(s sandbox.Spec) bool { return s.Yields() && !r.sharesByGroup() }

// yield lowers the cgroup of a command that is about to start, if s asks for that. The box is built at the usual
// priority, because it then holds locks of the kernel that all other boxes need.
func (c *command) yield(r *Runner, s sandbox.Spec) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.Yields() && r.sharesByGroup() {
		c.raise = r.priorities.Lower(s.Yield, c.group.dirs[len(c.group.dirs)-1]) // cpu is the last controller
	}
}
