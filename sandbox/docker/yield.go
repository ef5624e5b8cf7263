package docker

import (
	"context"

	"github.com/moby/moby/client"
)

// These are the CPU shares of a low-priority container and of a normal one. The engine owns the cgroups, so the shares
// count only against groups with the same parent: other containers, and under systemd other services.
const (
	lowShares   = 2
	usualShares = 1024
)

// raiseAfter restores the normal CPU shares of a low-priority container when the context `until` ends. Calling stop
// cancels that.
func (p *process) raiseAfter(until context.Context) (stop func() bool) {
	name := p.container
	return context.AfterFunc(until, func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(until), callTimeout)
		defer cancel()
		// If this fails, the container has ended, or goes on at the low priority.
		is, err := p.r.engine.ContainerInspect(ctx, name, client.ContainerInspectOptions{})
		if err != nil || is.Container.HostConfig == nil {
			return
		}
		limits := is.Container.HostConfig.Resources // all are named again, because crun takes a missing limit for 0
		limits.CPUShares = usualShares
		_, _ = p.r.engine.ContainerUpdate(ctx, name, client.ContainerUpdateOptions{Resources: &limits})
	})
}
