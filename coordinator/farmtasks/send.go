package farmtasks

import (
	"context"
	"crypto/rand"
	"fmt"

	"gavel/internal/base/shortid"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// propose proposes commands of one type in one Raft entry. It also returns an error if the state machine refuses a
// command. A refusal nearly always means that another coordinator was faster, which the state will soon show.
func (d *Duties) propose(ctx context.Context, t build.Type, payloads ...wire.Record) error {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	var all []build.Command
	for _, payload := range payloads {
		c := build.Command{Version: build.Version, Type: t, Payload: wire.Encode(payload)}
		if _, err := rand.Read(c.Request[:]); err != nil {
			return fmt.Errorf("generating a request id: %w", err)
		}
		if t.Signed() {
			c.Sender = d.config.Self
			c.ValidUntilMillis = d.seen.Load().FarmMillis + validForMillis
			sig, err := d.config.Sign.Sign(c.SigningBytes(d.cluster))
			if err != nil {
				return fmt.Errorf("signing a %v: %w", t, err)
			}
			c.Signature = sig
		}
		all = append(all, c)
	}
	outcomes, _, err := d.config.Propose.Propose(ctx, all)
	if err != nil {
		return fmt.Errorf("proposing a %v: %w", t, err)
	}
	for _, o := range outcomes {
		if o.Code != build.Done {
			return fmt.Errorf("the %v command was refused (code %d): %s", t, o.Code, o.Detail)
		}
	}
	return nil
}

// proposeUntilApplied proposes a command until it is applied or the duty ends.
func (d *Duties) proposeUntilApplied(ctx context.Context, t build.Type, payload wire.Record) {
	b := backoff()
	for {
		err := d.propose(ctx, t, payload)
		if err == nil || ctx.Err() != nil {
			return
		}
		d.log.Debug("will try again", "error", err)
		if !b.Pause(ctx) {
			return
		}
	}
}

// actAsAuctioneer proposes the next step of an auction for which this node was drawn as auctioneer. It proposes at once, because no
// other coordinator may take that step.
func (d *Duties) actAsAuctioneer(ctx context.Context, a build.Auctioneer) {
	d.log.Info("acting as auctioneer", "build", shortid.Of(a.Build), "act", a.Act.String())
	d.proposeUntilApplied(ctx, build.TypeAuctioneer, &a)
}
