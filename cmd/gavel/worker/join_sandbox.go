//go:build linux

package worker

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/doctor"
	"gavel/cmd/gavel/market"
	"gavel/internal/base/userinput"
	"gavel/internal/display"
	"gavel/raftfsm/build"
	"gavel/worker"
	"gavel/worker/engine"
)

// checkSandbox refuses a sandbox that this user cannot run, before the invitation is used up.
func (n *newcomer) checkSandbox(uid int) error {
	n.sandbox = userinput.Word(n.sandbox)
	switch {
	case n.sandbox == "" || n.sandbox == engine.Native:
		return nil
	case !slices.Contains(engine.Kinds, n.sandbox):
		return cli.Usage("--sandbox is %q, want one of %s%s", n.sandbox, strings.Join(engine.Kinds, ", "), userinput.Meant(n.sandbox, engine.Kinds))
	case uid != 0:
		return cli.Refused(fmt.Errorf("the sandbox %s needs root, because it mounts a file system for each build. Nothing was sent, and the invitation is still good. Run this command and the worker as root, or leave --sandbox out", n.sandbox))
	}
	return nil
}

// foretellContainers tests the container sandbox as the worker will use it, and prints which builds the machine will
// get. It returns no error, because the worker has already joined.
func foretellContainers(ctx context.Context, term *cli.Terminal, f *client.Farm, c *worker.Config) {
	v, err := doctor.Try(ctx, c.Sandbox, os.TempDir(), false)
	if err != nil {
		return
	}
	if v.Sandbox == "" {
		term.Say("%s", cli.Visible(v.Lines[0]))
		return
	}
	class, _ := engine.Fingerprint(ctx, c.Sandbox, false)
	self := client.Worker{Name: c.Name, Pool: c.Pool, Operator: c.Operator, Class: class, Platforms: []string{build.PlatformImages}}
	foretold := market.ForetellLeftOut(ctx, f, self, display.ReadSandbox(&gavelv1.Sandbox{Profiles: v.Profiles}))
	if len(foretold.LeftOut) == 0 {
		term.Say("with the sandbox %s it runs as root, and gets the builds that have an image", c.Sandbox)
	}
	market.SayLeftOut(term, []*client.Worker{foretold})
}
