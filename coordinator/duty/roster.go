package duty

import (
	"context"
	"fmt"
	"slices"

	"gavel/raftfsm/build"
)

// look reads the state. For a Source that names no members, they are those of the genesis.
func (d *Duties) look() *Look {
	look := d.config.Source.Look()
	for _, g := range look.generations() {
		if g.Members == nil {
			g.Members = d.config.Genesis.Coordinators
		}
	}
	return &look
}

// roster is the present roster, when the state was last read.
func (d *Duties) roster() []build.Coordinator { return d.seen.Load().Members }

// isRoster says that members are still the present roster.
func (d *Duties) isRoster(members []build.Coordinator) bool {
	return slices.EqualFunc(members, d.roster(), func(a, b build.Coordinator) bool { return a.ID == b.ID })
}

// number is this node's number among members, from 1; 0 if it is none of them.
func (d *Duties) number(members []build.Coordinator) uint32 {
	return uint32(build.MemberIndex(members, d.config.Self) + 1)
}

// checkSealKey fails if members name this node with another sealing key than it has. With a wrong
// key every opening would look forged, and this node would help to slash honest workers.
func (d *Duties) checkSealKey(members []build.Coordinator) error {
	public := d.config.SealKey.Public()
	if n := d.number(members); n != 0 && string(public[:]) != string(members[n-1].SealKey) {
		return fmt.Errorf("the sealing key of coordinator %s is not the one in the genesis or roster: check the seal_key file", members[n-1].Name)
	}
	return nil
}

// Announce tells the cluster where this node listens. From a candidate it also says that the node
// has caught up and is ready to count. It tries once.
func (d *Duties) Announce(ctx context.Context, a build.Addresses) error {
	return d.propose(ctx, build.TypeReady, &build.Ready{Addresses: a})
}

// Retain states this node's keys for the farm's retention. It tries once.
func (d *Duties) Retain(ctx context.Context, m *build.Retain) error {
	return d.propose(ctx, build.TypeRetain, m)
}

// endorse signs the next roster.
func (d *Duties) endorse(ctx context.Context, msg []byte) {
	b := backoff()
	for {
		sig, err := d.config.Sign.Sign(msg)
		if err == nil {
			d.insist(ctx, build.TypeEndorse, &build.Endorse{Signature: sig})
			return
		}
		d.log.Warn("signing the next roster", "error", err)
		if !b.Pause(ctx) {
			return
		}
	}
}
