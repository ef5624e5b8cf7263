package workerlosses

import (
	"bytes"
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// earnings returns how much each worker earned in a Raft entry. It includes every worker whose credits moved. Deposits,
// transfers, gifts and withdrawn stake do not count as earnings.
func earnings(st *raftfsm.State, a *raftfsm.Applied) map[build.ID]escrow.Credits {
	out := map[build.ID]escrow.Credits{}
	for i := range a.Bookings {
		m := &a.Bookings[i]
		for _, id := range []build.ID{m.From, m.To} {
			if _, ok := st.Worker(id); ok {
				out[id] += 0
			}
		}
		paid := (m.Kind == escrow.Moved || m.Kind == escrow.Posted) && m.From != m.To
		if _, ok := out[m.To]; ok && paid && (m.Build != build.ID{} && m.Purpose != "refund" || m.Purpose == "lease" || m.Purpose == "surplus") {
			out[m.To] += m.Amount
		}
	}
	return out
}

// losses returns each worker's losses in a Raft entry. A fine that is split among several accounts is one loss. A debt
// counts when it arises, and not again when it is paid.
func losses(st *raftfsm.State, a *raftfsm.Applied) map[build.ID][]*gavelv1.Loss {
	out := map[build.ID][]*gavelv1.Loss{}
	add := func(m *escrow.Booking, owed bool) {
		if _, ok := st.Worker(m.From); !ok || m.Amount == 0 {
			return
		}
		l := &gavelv1.Loss{Index: a.Index, WallMillis: a.WallMillis, Amount: int64(m.Amount), Owed: owed}
		b, ok := st.Build(m.Build)
		for i := 0; !ok && owed && i < len(a.Transcripts); i++ { // the end of an epoch settles builds, and their debts name none
			b, ok = st.Build(a.Transcripts[i].Build)
			ok = ok && slices.Contains(b.Named(), m.From)
		}
		if ok {
			l.Build, l.Requester = slices.Clone(b.ID[:]), st.Name(payerOf(st, b.Requester))
			l.Kind, l.Reason, l.Differs = lossReason(b, m.From, m.Purpose)
			if i := slices.IndexFunc(b.Attempts, func(a build.Attempt) bool { return a.Worker == m.From && a.Slashed }); i >= 0 {
				l.Manifest = slices.Clone(b.Attempts[i].Opening.Summary.Content[:])
			}
		} else {
			l.Kind, l.Reason = kindForfeit, "it did not open its sealed ask in time"
			if m.Purpose == "default" {
				l.Kind, l.Reason = kindFine, "it did not do the work that its ask had won"
			}
		}
		for _, earlier := range out[m.From] {
			if bytes.Equal(earlier.Build, l.Build) && earlier.Reason == l.Reason && earlier.Owed == l.Owed {
				earlier.Amount += l.Amount
				return
			}
		}
		out[m.From] = append(out[m.From], l)
	}
	for i := range a.Bookings {
		if m := &a.Bookings[i]; m.Kind == escrow.Posted && m.From != m.To && !slices.Contains([]string{"debt", "lease", "ticket"}, m.Purpose) {
			add(m, false)
		}
	}
	for i := range a.Debts {
		add(&a.Debts[i], true)
	}
	return out
}

// payerOf returns the payer of a CI job, or the requester itself if it is not a CI job. Each CI job has a new account,
// so only its payer is a stable identity.
func payerOf(st *raftfsm.State, requester build.ID) build.ID {
	if job, ok := st.Job(requester); ok {
		return job.Payer
	}
	return requester
}

// The kinds of losses.
const (
	kindFine    = "fine"
	kindSlash   = "slash"
	kindForfeit = "forfeit"
)

// lossReason returns the kind of a worker's loss in a build, and the reason in words. The booking's purpose is often not
// enough: a debt has none, and a fine's purpose may only name the fee that it pays. So the reason is also derived from
// the worker's attempts.
func lossReason(b *build.Build, worker build.ID, purpose string) (kind, reason string, differs bool) {
	const silent = "it did not answer in time or gave the work up, as when a machine stalls, stops or loses its network"
	ran := func(so func(*build.Attempt) bool) bool {
		return slices.ContainsFunc(b.Attempts, func(a build.Attempt) bool { return a.Worker == worker && so(&a) })
	}
	differs = b.Verdict != 0 && ran(func(a *build.Attempt) bool { return a.State == build.AttemptOpened && a.Result() != b.Delivered })
	limited := slices.IndexFunc(b.Attempts, func(a build.Attempt) bool { return a.Worker == worker && a.Opening.Summary.Status.ResourceLimit() })
	switch {
	case purpose == "silence":
		return kindFine, silent, false
	case purpose == "default":
		return kindFine, "it won the build and did not finish it, as when a machine stalls, stops or loses its network", false
	case purpose == "upload":
		return kindFine, "it did not upload the result in time, so another worker had to", false
	case purpose == "forfeit":
		return kindForfeit, "it did not open its sealed bid in time", false
	case ran(func(a *build.Attempt) bool { return a.State == build.AttemptMismatched }):
		return kindSlash, "its sealed result did not match its commitment", false
	case ran(func(a *build.Attempt) bool { return a.Slashed }):
		return kindSlash, "a panel of other workers has convicted it of a wrong result", differs
	case ran(func(a *build.Attempt) bool { return a.LackedBytes }):
		return kindFine, "it named the right result, but did not have its files", false
	case differs && limited >= 0:
		return kindFine, limitReason(b.Attempts[limited].Opening.Summary.Status), true
	case differs:
		return kindFine, "its result differed from that of the other workers, as when a test is flaky", true
	case purpose == "failure" && b.Price < 0:
		return kindFine, "its bid was below 0, so it has paid the requester", false
	case purpose == "failure" && !b.Rules.Has(build.RuleSpeedPromised):
		return kindFine, "it finished later than its bid had promised", false
	case ran(func(a *build.Attempt) bool { return a.State == build.AttemptSilent }):
		return kindFine, silent, false
	case slices.ContainsFunc(b.Bids, func(bid build.Bid) bool { return bid.Worker == worker && !bid.Revealed }):
		return kindForfeit, "it did not open its sealed bid in time", false
	case b.Verdict == 0:
		return kindFine, "it opened its sealed bid late, and the auction had to wait", false
	}
	return kindFine, "the rules fine its part in this build; gavel status shows the build", false
}
