//go:build linux

package joining

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"time"

	"gavel/api"
	"gavel/api/client/farmdir"
	"gavel/api/invitation"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/retry"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/sandbox"
	"gavel/worker"
	"gavel/worker/load"
)

const (
	// maxInvitationBytes is above an invitation with the most addresses.
	maxInvitationBytes = 64 << 10
	// placePatience is how long a machine waits for a place. The one that it replaces may still be draining.
	placePatience = 2 * time.Minute
)

// JoinFrom joins with the invitation in a file, as gavel worker join does, and returns the path of the configuration.
// Of given, the directory counts, and name, machine and endpoints if they are set.
func JoinFrom(ctx context.Context, term *cli.Terminal, file string, given *worker.Config) (config string, err error) {
	raw, err := farmdir.ReadFile(file, maxInvitationBytes)
	if err != nil {
		return "", cli.Refused(fmt.Errorf("reading the invitation: %w", err))
	}
	v, err := invitation.Parse(bare(string(raw)), escrow.Worker)
	if err != nil {
		return "", cli.Refused(fmt.Errorf("%s: %w", file, err))
	}
	if len(given.Endpoints) > 0 {
		v.Addresses = given.Endpoints
	}
	n := newcomer{dir: given.Dir, name: given.Name, machine: given.Machine, runs: true}
	if err := n.check(); err != nil {
		return "", err
	}
	pause := retry.Backoff{First: 250 * time.Millisecond, Most: 5 * time.Second}
	for began, said := time.Now(), false; ; said = true {
		err := n.join(ctx, term, v)
		if refused, ok := errors.AsType[*api.RefusedError](err); !ok || refused.Code != build.CodeBusy || time.Since(began) > placePatience {
			return filepath.Join(n.dir, ConfigName), err
		} else if !said {
			term.Say("waits for a place, for at most 2 minutes: %s", refused.Detail)
		}
		if !pause.Pause(ctx) {
			return "", ctx.Err()
		}
	}
}

// machineSlots is how many builds this machine or container runs at once: one for each core, as far as each has the
// memory of a build without a limit of its own.
func machineSlots() int {
	slots := runtime.GOMAXPROCS(0) // it follows a cgroup's quota
	if free, err := (load.Machine{}).FreeBytes(); err == nil {
		slots = min(slots, int(free/sandbox.DefaultLimits.MemoryBytes))
	}
	return min(max(1, slots), 1024)
}
