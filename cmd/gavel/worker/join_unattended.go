//go:build linux

package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"time"

	"gavel/api"
	"gavel/api/invitation"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/retry"
	"gavel/internal/farmdir"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/sandbox"
	"gavel/worker"
	"gavel/worker/machineload"
)

const (
	// maxInvitationBytes limits the size of an invitation file. It is larger than an invitation with the maximum number of
	// addresses.
	maxInvitationBytes = 64 << 10
	// placeTimeout is how long a joining machine retries while its invitation's limit of workers is reached. The worker
	// that it replaces may still be draining.
	placeTimeout = 2 * time.Minute
)

// joinFrom joins a farm with the invitation in file, as gavel worker join does, and returns the path of the worker's
// configuration. It uses Dir from given, and also Name, Machine and Endpoints if they are set.
func joinFrom(ctx context.Context, term *cli.Terminal, file string, given *worker.Config) (config string, err error) {
	raw, err := farmdir.ReadFile(file, maxInvitationBytes)
	if err != nil {
		return "", cli.Refused(fmt.Errorf("reading the invitation: %w", err))
	}
	v, err := invitation.Parse(invitation.StripCommand(string(raw)), escrow.Worker)
	if err != nil {
		return "", cli.Refused(fmt.Errorf("%s: %w", file, err))
	}
	if len(given.Endpoints) > 0 {
		v.Addresses = given.Endpoints
	}
	n := newcomer{dir: given.Dir, name: given.Name, machine: given.Machine, runs: true}
	return filepath.Join(n.dir, ConfigName), n.joinWhenTheFarmAnswers(ctx, term, v)
}

// Supervised is a worker that gavel up starts after the join.
type Supervised struct {
	Dir     string
	Sandbox string // "" for native
	// BesideCoordinator says that the machine has a coordinator. The worker then uses no HTTP proxy, and less of the disk.
	BesideCoordinator bool
	// Rate and Stake are for a pool with prices. A Rate of 0 stands for the default. An invitation's loan replaces Stake.
	Rate, Stake escrow.Credits
}

// Check returns an error if this user cannot run the worker's kind of sandbox. It sends nothing.
func (s Supervised) Check() error { return s.newcomer().check() }

// Join does what gavel worker --join-file does before it runs the worker. If the worker has joined before and no
// coordinator answers, Join returns, and its tries use term and v until ctx ends.
func (s Supervised) Join(ctx context.Context, term *cli.Terminal, v *invitation.Invitation) error {
	return s.newcomer().joinWhenTheFarmAnswers(ctx, term, v)
}

// SaveOffer writes a new rate or stake into the configuration of a worker that has joined. A rate replaces all other
// prices for building, because they would take precedence over it. An amount of 0 changes nothing.
func (s Supervised) SaveOffer(rate, stake escrow.Credits) error {
	return farmdir.EditJSON(filepath.Join(s.Dir, ConfigName), func(c *worker.Config) error {
		if rate > 0 {
			c.Rate = new(worker.Amount(rate))
			c.MachineCost = nil
			c.Price, c.PricePerSecond = nil, nil
			c.Ask, c.AskPerSecond = nil, nil
		}
		c.Stake = cmp.Or(worker.Amount(stake), c.Stake)
		return nil
	})
}

func (s Supervised) newcomer() *newcomer {
	n := &newcomer{dir: s.Dir, sandbox: s.Sandbox, rate: s.Rate, stake: s.Stake, direct: s.BesideCoordinator, runs: true, foretells: true}
	if s.BesideCoordinator {
		n.storeSize = "25%" // the coordinator's store may take half
	}
	return n
}

// joinWhenThereIsRoom joins, and tries again for placeTimeout while the invitation admits no further worker.
func (n *newcomer) joinWhenThereIsRoom(ctx context.Context, term *cli.Terminal, v *invitation.Invitation) error {
	if err := n.check(); err != nil {
		return err
	}
	pause := retry.Backoff{First: 250 * time.Millisecond, Most: 5 * time.Second}
	for began, said := time.Now(), false; ; said = true {
		err := n.join(ctx, term, v)
		if refused, ok := errors.AsType[*api.RefusedError](err); !ok || refused.Code != build.CodeBusy || time.Since(began) > placeTimeout {
			return err
		} else if !said {
			term.Say("waits for a place, for at most 2 minutes: %s", refused.Detail)
		}
		if !pause.Pause(ctx) {
			return ctx.Err()
		}
	}
}

// machineSlots returns how many builds this machine or container should run at once. That is one for each core, limited
// by how often the default memory of a build fits into the free memory.
func machineSlots() int {
	slots := runtime.GOMAXPROCS(0) // it follows a cgroup's quota
	if free, err := (machineload.Machine{}).FreeBytes(); err == nil {
		slots = min(slots, int(free/sandbox.DefaultLimits.MemoryBytes))
	}
	return min(max(1, slots), 1024)
}
