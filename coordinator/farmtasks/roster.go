package farmtasks

import (
	"context"
	"fmt"
	"slices"

	"gavel/raftfsm/build"
)

// readState reads this node's current duties from the farm state. If the Source lists no members for a key generation, the
// coordinators of the genesis are filled in.
func (d *Duties) readState() *Look {
	look := d.config.Source.Look()
	for _, g := range look.generations() {
		if g.Members == nil {
			g.Members = d.config.Genesis.Coordinators
		}
	}
	return &look
}

// roster returns the cluster's coordinators as of the last time that the farm state was read.
func (d *Duties) roster() []build.Coordinator { return d.seen.Load().Members }

// isRoster reports whether members is still the cluster's current list of coordinators.
func (d *Duties) isRoster(members []build.Coordinator) bool {
	return slices.EqualFunc(members, d.roster(), func(a, b build.Coordinator) bool { return a.ID == b.ID })
}

// indexIn returns this node's position in members, counted from 1, or 0 if the node is not among them.
func (d *Duties) indexIn(members []build.Coordinator) uint32 {
	return uint32(build.MemberIndex(members, d.config.Self) + 1)
}

// checkSealKey returns an error if members lists a different encryption key for this node than the one it has. With a
// wrong key every opening would look forged, and this node would help to slash honest workers.
func (d *Duties) checkSealKey(members []build.Coordinator) error {
	public := d.config.SealKey.Public()
	if n := d.indexIn(members); n != 0 && string(public[:]) != string(members[n-1].SealKey) {
		return fmt.Errorf("the sealing key of coordinator %s is not the one in the genesis or roster: check the seal_key file", members[n-1].Name)
	}
	return nil
}

// Announce proposes this node's addresses to the cluster. If the node is a candidate, the proposal also declares that
// it has caught up and is ready to become a member. Announce does not retry.
func (d *Duties) Announce(ctx context.Context, a build.Addresses) error {
	return d.propose(ctx, build.TypeReady, &build.Ready{Addresses: a})
}

// Retain proposes this node's settings for the farm's retention periods. It does not retry.
func (d *Duties) Retain(ctx context.Context, m *build.Retain) error {
	return d.propose(ctx, build.TypeRetain, m)
}

// endorse signs the next roster, the list of coordinators after a membership change.
func (d *Duties) endorse(ctx context.Context, msg []byte) {
	b := backoff()
	for {
		sig, err := d.config.Sign.Sign(msg)
		if err == nil {
			d.proposeUntilApplied(ctx, build.TypeEndorse, &build.Endorse{Signature: sig})
			return
		}
		d.log.Warn("signing the next roster", "error", err)
		if !b.Pause(ctx) {
			return
		}
	}
}
