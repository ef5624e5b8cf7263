package docker

import (
	"context"
	"errors"
	"io"
	"strconv"
	"syscall"
	"time"

	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/client"

	"gavel/sandbox/oom"
)

// exitKilled is the exit code of a container whose first process got SIGKILL.
const exitKilled = 128 + int64(syscall.SIGKILL)

// killedForMemory returns whether the kernel killed a process of the dead container for memory.
//
// The engine can miss that the first process was killed: the container's cgroup, which counts the kills, may be gone
// before the engine has read it. The machine's count stays. If it has risen, and nobody asked the engine to kill the
// container, then the SIGKILL came from the kernel.
//
// BUG(oom): a first process that root kills by hand, while another build runs out of memory, counts as killed for memory.
func (p *process) killedForMemory(ctx context.Context, exitCode int64) bool {
	if p.r.reportsOOM(ctx, p.container) {
		return true
	}
	return exitCode == exitKilled && oom.MachineKills() > p.oomKills && p.r.diedWithoutKill(ctx, p.id)
}

// reportsOOM returns whether the engine saw that a container was killed for memory. The
// engine may report that later than the exit.
func (r *Runner) reportsOOM(ctx context.Context, name string) bool {
	ctx, cancel := context.WithTimeout(ctx, oomTimeout)
	defer cancel()
	tick := time.NewTicker(oomPoll)
	defer tick.Stop()
	for {
		found, err := r.engine.ContainerInspect(ctx, name, client.ContainerInspectOptions{})
		if err != nil {
			return false
		}
		if found.Container.State.OOMKilled {
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-tick.C:
		}
	}
}

// diedWithoutKill reports whether the engine's recent events show that a container died without a request to kill it.
func (r *Runner) diedWithoutKill(ctx context.Context, id string) bool {
	ctx, cancel := context.WithTimeout(ctx, killCallTimeout)
	defer cancel()
	past := r.engine.Events(ctx, client.EventsListOptions{
		Since:   "1",
		Until:   strconv.FormatInt(time.Now().Unix()+1, 10),
		Filters: client.Filters{}.Add("container", id),
	})
	seen := map[events.Action]bool{}
	for {
		select {
		case event := <-past.Messages:
			seen[event.Action] = true
		case err := <-past.Err:
			return errors.Is(err, io.EOF) && seen[events.ActionDie] && !seen[events.ActionKill]
		}
	}
}
