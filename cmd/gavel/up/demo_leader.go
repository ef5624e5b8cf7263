package up

import (
	"context"
	"fmt"
	"slices"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/retry"
	"gavel/internal/node/supervisor"
)

// leaderPoll is the interval at which the demo asks the farm for its Raft leader.
const leaderPoll = 50 * time.Millisecond

// killLeader kills the coordinator that leads Raft, and returns when the others have elected a new one.
func (d *demonstration) killLeader(ctx context.Context, during *gavelv1.Build) error {
	old, err := d.leader(ctx, "")
	if err != nil {
		return err
	}
	if err := d.node(old).Kill(); err != nil {
		return err
	}
	died := time.Now()
	d.screen.painted(cli.Red, "crash", fmt.Sprintf("the demo kills %s, the leader of Raft, while the build is %s", old, during.State))
	d.screen.showActivity("the other two coordinators elect a leader …")
	next, err := d.leader(ctx, old)
	if err != nil {
		return err
	}
	d.screen.step("Raft", "%s is the leader after %.1f s", next, time.Since(died).Seconds())
	d.screen.because("A majority had stored the bids, the award and the escrow, so the build goes on where it was.")
	d.lostLeader = old
	return nil
}

// reviveLeader restarts the killed coordinator, and waits until it is ready.
func (d *demonstration) reviveLeader(ctx context.Context) error {
	d.screen.showActivity(d.lostLeader + " starts again …")
	if err := d.up.StartAgain(d.node(d.lostLeader)); err != nil {
		return err
	}
	select {
	case <-d.node(d.lostLeader).Ready:
		d.screen.step("Raft", "%s was started again, and has caught up with the others", d.lostLeader)
		return nil
	case <-d.node(d.lostLeader).Ended:
		return fmt.Errorf("%s does not start again", d.lostLeader)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// node returns the newest process of a node that the demo has started.
func (d *demonstration) node(name string) *supervisor.Process {
	return d.up.Nodes[slices.IndexFunc(d.up.Nodes, func(p *supervisor.Process) bool { return p.Name == name })]
}

// leader waits until the farm names a leader other than the dead one.
func (d *demonstration) leader(ctx context.Context, dead string) (string, error) {
	for {
		if info, err := d.farm.Info(ctx); err == nil && info.Leader != "" && info.Leader != dead {
			return info.Leader, nil
		}
		if !retry.Pause(ctx, leaderPoll) {
			return "", fmt.Errorf("the coordinators have elected no leader: %w", ctx.Err())
		}
	}
}
