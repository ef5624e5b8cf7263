package service

import (
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/shortid"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/protocol/buildlog"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// directory looks up the data, such as workers and account names, that a build's view needs besides the build itself.
// raftfsm.State implements it.
type directory interface {
	Name(build.ID) string
	Worker(build.ID) (*build.Worker, bool)
	Sandbox(worker build.ID) build.Sandbox
	PoolOf(*build.Build) *build.Pool
	Withdrawn(build build.ID) (raftfsm.Withdrawal, bool)
}

// accessLevel is the level of access that a caller has to a build that has no verdict yet.
type accessLevel bool

const (
	// outsider is any caller other than the build's requester, the admin and the coordinators. Before the verdict
	// an outsider cannot see who validates, so that nobody can be bribed. An outsider also cannot tell the first
	// validation from a recheck or a panel. Otherwise a worker could look at the build from a second account, and
	// learn in which of these rounds it is validating.
	outsider accessLevel = false
	// insider is the build's requester, the admin or a coordinator. Even an insider sees no result before
	// the verdict.
	insider accessLevel = true
)

// idBytes copies an id out of the state, because the state may change once its lock is released.
func idBytes(id build.ID) []byte { return id[:] }

// withJobs is a directory that returns a name even for a requester whose account was closed. Such a requester is
// always a CI job.
type withJobs struct {
	directory
	requester build.ID
}

// Name implements directory. The wrapped directory would call any unknown account "escrow".
func (d withJobs) Name(id build.ID) string {
	name := d.directory.Name(id)
	if id == d.requester && name == "escrow" {
		return "ci-" + shortid.Of(id)
	}
	return name
}

// view returns the part of a build that a caller may see. Before the verdict nobody sees
// a result's digest, status or exit code. Before the award nobody sees a price.
func view(b *build.Build, d directory, who accessLevel) *gavelv1.Build {
	d = withJobs{d, b.Requester}
	pool := d.PoolOf(b)
	house := pool != nil && pool.Lane == build.LaneHouse
	decided := b.Verdict != 0
	v := &gavelv1.Build{
		Id: idBytes(b.ID), Requester: idBytes(b.Requester), RequesterName: d.Name(b.Requester),
		Order: orderOf(b), Pool: b.Terms.Pool, House: house, Platform: b.Terms.Platform, SandboxProfile: b.Profile.String(),
		ActionDigest: idBytes(b.Terms.ActionDigest), ActionBytes: b.Terms.ActionBytes,
		SubmittedMillis: b.SubmittedAt, OpenedMillis: b.OpenedAt, AwardedMillis: b.AwardedAt,
		VerdictMillis: b.VerdictAt, SettledMillis: b.SettledAt, DeadlineMillis: b.Terms.DeadlineMillis,
		Eligible: b.Domains, Validators: b.Terms.Validators, Vary: b.Terms.Vary.Names(),
	}
	for i := range b.Terms.Expect {
		v.Expected = append(v.Expected, &gavelv1.Expected{Path: b.Terms.Expect[i].Path, Digest: idBytes(b.Terms.Expect[i].Digest)})
	}
	if pool != nil {
		v.DomainKind, v.Lane = pool.Domain.String(), pool.Lane.String()
	}
	if b.Terms.Replaces != (build.ID{}) {
		v.Replaces = idBytes(b.Terms.Replaces)
	}
	v.State = shownState(b, who)
	if decided || who == insider {
		v.Version = b.Version
	}
	showWinner(v, b, d)
	showAttempts(v, b, d, who)
	if !house {
		showMoney(v, b, d, who)
		v.Scoring = showScoring(b, pool)
	}
	if decided {
		showVerdict(v, b, d)
	}
	if decided || who == insider {
		showContest(v, b, d)
	}
	if pool != nil {
		showSize(v, b, pool)
	}
	return v
}

// shownState returns the name of the build's state. An outsider sees the same name for all
// states between the commitment and the verdict.
func shownState(b *build.Build, who accessLevel) string {
	if who == outsider && b.Verdict == 0 {
		switch b.State {
		case build.Committed, build.Drawn, build.Validating, build.Unsealing, build.Recheck, build.Panel, build.Challenged:
			return build.Validating.String()
		}
	}
	return b.State.String()
}

func showWinner(v *gavelv1.Build, b *build.Build, d directory) {
	if a := b.Builder(); a != nil {
		v.Winner, v.WinnerId = d.Name(a.Worker), idBytes(a.Worker)
		v.StartedMillis, v.CommittedMillis = a.StartedAt, a.CommittedAt
	}
	for i := range b.Attempts {
		a := &b.Attempts[i]
		if name := d.Name(a.Worker); a.Round == build.RoundFirst && a.Seat == 0 && a.State == build.AttemptSilent && !slices.Contains(v.Defaulted, name) {
			v.Defaulted = append(v.Defaulted, name)
		}
	}
}

// showMoney fills in the auction and payment fields. A private pool has no auctions or payments.
func showMoney(v *gavelv1.Build, b *build.Build, d directory, who accessLevel) {
	v.Auctioneer, v.Stake, v.MaximumPrice = d.Name(b.Auctioneer), int64(b.Stake), int64(b.Terms.Reserve)
	v.Bids, v.KindsLeftOut = uint32(len(b.Bids)), b.Kinds.LeftOut
	v.Passes = uint32(len(b.Passed))
	if b.Verdict != 0 { // the page of the build does not show the ceiling earlier either
		v.Ceiling = int64(b.Ceiling)
	}
	for i := range b.Bids {
		if b.Bids[i].Revealed {
			v.Reveals++
		}
	}
	v.Priority, v.Epoch, v.Priced, v.Seal, v.Slot = int64(b.Terms.Priority), b.Epoch, b.Priced, b.Seal, b.Slot
	if b.Builder() != nil {
		v.PriorityCharge = int64(b.PriorityCharge)
		showAward(v, b)
	}
	if b.Verdict != 0 {
		v.Payment = int64(b.Payment)
	}
	if b.Verdict == 0 && who == outsider {
		return
	}
	for i := range b.Transfers {
		t := &b.Transfers[i]
		v.Transfers = append(v.Transfers, &gavelv1.Transfer{Id: idBytes(t.ID), Purpose: t.Purpose, From: d.Name(t.From), To: d.Name(t.To), Amount: int64(t.Amount)})
	}
}

// showAward fills in the price, which is known once the build has a builder. In a batch pool the price
// stays hidden until the epoch is cleared.
func showAward(v *gavelv1.Build, b *build.Build) {
	if b.Epoch != 0 && !b.Priced {
		return
	}
	v.Price, v.Reference, v.Share = int64(b.Price), int64(b.Reference), int64(b.Share)
}

func showAttempts(v *gavelv1.Build, b *build.Build, d directory, who accessLevel) {
	senders := buildlog.Senders(b)
	for i := range b.Attempts {
		a := &b.Attempts[i]
		if who == outsider && hidden(b, a) {
			continue
		}
		s := &gavelv1.Attempt{
			Round: a.Round.String(), Seat: a.Seat, Worker: d.Name(a.Worker), WorkerId: idBytes(a.Worker),
			State: shownAttempt(b, a), StartedMillis: a.StartedAt, CommittedMillis: a.CommittedAt, Slashed: a.Slashed,
			Kind: b.KindOf(a), KindPanel: b.OnKindPanel(a), Undrawn: b.Undrawn(a),
		}
		if w, ok := d.Worker(a.Worker); ok {
			s.Operator, s.Machine = w.Operator, w.Machine
		}
		s.CpuMillis = d.Sandbox(a.Worker).Room.CPUMillis
		if a.Commitment != (build.ID{}) {
			s.Commitment = idBytes(a.Commitment)
		}
		if b.Verdict != 0 && a.State == build.AttemptOpened {
			showResult(s, b, a)
		}
		if b.Verdict != 0 {
			showWork(s, b, a, d)
		}
		if slices.Contains(senders, a) {
			s.Log = idBytes(a.Lease(b.ID))
		}
		v.Attempts = append(v.Attempts, s)
	}
}

// shownAttempt returns the state of an attempt. Until the verdict, an attempt whose worker has already revealed
// its result is still shown as committed.
func shownAttempt(b *build.Build, a *build.Attempt) string {
	if b.Verdict == 0 && a.State == build.AttemptOpened {
		return build.AttemptCommitted.String()
	}
	return a.State.String()
}

func showResult(s *gavelv1.Attempt, b *build.Build, a *build.Attempt) {
	summary := &a.Opening.Summary
	s.Result, s.Manifest, s.ManifestBytes = idBytes(summary.Digest()), idBytes(summary.Content), summary.ManifestBytes
	s.Status, s.ExitCode, s.Warm = summary.Status.String(), summary.ExitCode, b.Warm(a)
	if f := b.Reported(a); f.Tried != 0 {
		s.Finding, s.Tried, s.Broke = f.Finding.String(), f.Tried.Names(), f.Broke.Names()
	}
	s.Agreed, s.LackedBytes, s.ManifestStored = b.Confirms(a), a.LackedBytes, readable(b, a)
}

// showVerdict fills in the fields that nobody may see before the verdict.
func showVerdict(v *gavelv1.Build, b *build.Build, d directory) {
	v.Verdict, v.Reason, v.SampledOut = b.Verdict.String(), b.Reason, b.Sampling == build.SampledOut
	if v.Interrupted = b.Interrupted(); v.Interrupted {
		v.Terms = wire.Encode(&b.Terms)
	}
	v.Once = v.SampledOut && b.Terms.SamplePPM == 0
	for i := range b.Attempts {
		a := &b.Attempts[i]
		if name := d.Name(a.Worker); a.Slashed && !slices.Contains(v.Slashed, name) {
			v.Slashed = append(v.Slashed, name)
		}
	}
	for _, x := range b.Dependences() {
		v.Dependences = append(v.Dependences, &gavelv1.Dependence{Dimension: x.Dimension.String(), Found: x.Found, Tried: x.Tried})
	}
	showBids(v, b, d)
	v.DifferingRows = assurancepb.DifferingRows(b)
	agreeing := b.Agreeing()
	if len(agreeing) == 0 {
		return
	}
	a := &b.Attempts[agreeing[0]]
	summary := &a.Opening.Summary
	checked := b.Assurance()
	v.Tools = checked.Tools
	v.RowChecks = assurancepb.RowChecks(b)
	v.Draw = assurancepb.DrawMessage(checked.Draw)
	if v.Draw != nil {
		v.Eligible = v.Draw.Others + 1
	}
	v.Result, v.Manifest, v.ManifestBytes = idBytes(summary.Digest()), idBytes(summary.Content), summary.ManifestBytes
	v.Status, v.ExitCode, v.Signal = summary.Status.String(), summary.ExitCode, summary.Signal
	if x := b.DeliveredAnnex(); x != nil {
		v.Annex, v.AnnexBytes, v.StreamsCompared = idBytes(x.Sum), x.Bytes, b.StreamsCompared()
	}
	v.Delivered, v.RunMillis = readable(b, a), a.Opening.FinishedWallMillis-a.Opening.StartedWallMillis
	v.BeganWallMillis, v.Rows = a.Opening.StartedWallMillis, uint32(len(a.Opening.Rows))
}

// showBids adds the revealed bids to the view. It is called only after the verdict, because until then another
// bidder may still get the build.
func showBids(v *gavelv1.Build, b *build.Build, d directory) {
	for i := range b.Bids {
		bid := &b.Bids[i]
		if !bid.Revealed {
			continue
		}
		finish := max(bid.Finish, -bid.Finish)
		if len(b.Terms.Value.Steps) > 1 { // the score follows from it
			finish = b.CountedFinish(bid)
		}
		opened := &gavelv1.Bid{Worker: d.Name(bid.Worker), Price: int64(bid.Price), FinishMillis: finish, Defaulted: bid.Defaulted, Skipped: bid.Skipped, Score: scoreOf(b, bid)}
		if bid.Result != (build.ID{}) {
			opened.Result = idBytes(bid.Result)
		}
		v.Opened = append(v.Opened, opened)
	}
}

// readable reports whether the requester can read an attempt's result. The outputs must have been
// stored by this attempt, or by another attempt with the same result.
func readable(b *build.Build, a *build.Attempt) bool {
	if a.State != build.AttemptOpened {
		return false
	}
	for i := range b.Attempts {
		other := &b.Attempts[i]
		if other.Stored && other.State == build.AttemptOpened && other.Result() == a.Result() {
			return true
		}
	}
	return false
}
