package assurancepb

import (
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/assurance"
	"gavel/raftfsm/build"
)

// DrawMessage converts the record of a draw of validators to its protocol message. It returns nil for the zero value.
// The function Draw converts the message back.
func DrawMessage(d assurance.Draw) *gavelv1.ValidatorDraw {
	if d == (assurance.Draw{}) {
		return nil
	}
	return &gavelv1.ValidatorDraw{
		Parties: uint32(d.Parties), Accomplices: uint32(d.Accomplices), AllowedPpm: uint32(d.AllowedPPM), Ordered: uint32(d.Ordered),
		Others: uint32(d.Others), Asked: uint32(d.Asked), Answered: uint32(d.Answered), Older: d.Older,
	}
}

// Draw converts a protocol message to an assurance.Draw. It caps each count at the maximum that a build can have, so
// that the odds are cheap to compute.
func Draw(m *gavelv1.ValidatorDraw) assurance.Draw {
	count := func(n uint32) int { return int(min(n, build.MaxAttempts)) }
	return assurance.Draw{
		Parties: count(m.GetParties()), Accomplices: count(m.GetAccomplices()), AllowedPPM: int(min(m.GetAllowedPpm(), 1_000_000)), Ordered: count(m.GetOrdered()),
		Others: count(m.GetOthers()), Asked: count(m.GetAsked()), Answered: count(m.GetAnswered()), Older: m.GetOlder(),
	}
}
