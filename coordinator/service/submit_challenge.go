package service

import (
	"context"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// checkChallenge checks that the inputs of the challenged build are still in the store, so that a panel can repeat
// the build. The check is made here because the state machine's Apply has no access to the store.
func (s *Server) checkChallenge(ctx context.Context, m *build.Command) (build.Outcome, error) {
	var p build.Challenge
	if err := wire.Decode(m.Payload, &p); err != nil {
		return build.Refuse(build.CodeMalformed, "%v", err), nil
	}
	var known bool
	var claim *build.Claim
	var outcome build.Outcome
	s.FSM.Read(func(st *raftfsm.State) {
		if _, known = st.Build(build.ChallengeID(s.cluster, m.Sender, m.Request, p.Transcript())); !known {
			claim, outcome = st.CheckChallenge(m.Sender, &p)
		}
	})
	if known || outcome.Code != build.Done {
		return outcome, nil // a challenge that was sent before needs no check: it gets the same build again
	}
	_, outcome, err := s.resolveImage(ctx, &build.Terms{Pool: claim.Pool, Platform: claim.Platform})
	if err != nil || outcome.Code != build.Done {
		return outcome, err
	}
	_, _, err = s.readOwnedAction(ctx, claim.Requester, cas.OfSum(claim.ActionDigest, int64(claim.ActionBytes)))
	if err == nil {
		return build.Outcome{}, nil
	}
	if outcome, err = submissionError(ctx, err); err == nil {
		outcome = build.Refuse(build.CodeRefused, "some of the build's inputs are no longer in the farm's store, so no worker can run the build again (gavel rebuild can use inputs from elsewhere): %s", outcome.Detail)
	}
	return outcome, err
}

// showContest adds a build's challenge to the view, and says whether the result was withdrawn. Members of the
// panel must not see the challenge, because they could then copy the challenged result instead of running the
// build.
func showContest(v *gavelv1.Build, b *build.Build, d directory) {
	if w, ok := d.Withdrawn(b.ID); ok {
		v.WithdrawnBy = idBytes(w.Challenge)
	}
	x := b.Contest
	if x == nil {
		return
	}
	v.Contest = &gavelv1.Contest{Build: idBytes(x.Build), Transcript: idBytes(x.Transcript), Result: idBytes(x.Result), Bond: int64(x.Bond), Reason: x.Reason}
	if x.Found != (build.ID{}) {
		v.Contest.Found = idBytes(x.Found)
	}
}
