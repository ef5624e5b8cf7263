package raftfsm

import (
	"slices"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// Assignments lists all current duties of a worker.
type Assignments struct {
	Registered, Absent bool // an absent worker must send any command to become present again
	FreeStake          escrow.Credits
	Auctions           []AuctionOffer
	Reveals            []RevealDuty
	Leases             []Lease
	Uploads            []Upload
	Asks               []AskDuty
	// Busy lists the builds in which the worker still takes part. The worker must keep its
	// results for those builds.
	Busy []ID
}

// AuctionOffer is an auction in which the worker may bid.
type AuctionOffer struct {
	Auction, Build, ActionDigest ID
	ActionBytes                  uint64
	Platform                     string
	TimeoutMillis                int64
	InputBytes                   uint64
	Reserve, Bond                escrow.Credits
	Value                        auction.ValueFunction
	OpenedAt, EndsAt             int64
	Committed                    bool       // the worker has bid
	Size                         build.Size // the size that the build's terms declare
	Profile                      build.Profile
}

// RevealDuty identifies an auction in which the worker must reveal its sealed bid.
type RevealDuty struct{ Build, Auction ID }

// Lease is a worker's assignment: one build that it must run. Despite its name, it has nothing to do with renting a
// worker.
type Lease struct {
	Lease, Build, ActionDigest ID
	ActionBytes                uint64
	Platform                   string
	Builder                    bool
	LogKey                     ID
	Started, Again             bool
	LeaseUntil, BoundUntil     int64
	LeaseMillis                int64
	Vary                       build.Dimensions // what to vary in a second run, after the run in the fixed environment
	Rows                       build.RowPlan    // what the worker must do with each row of a shift
	Salts                      bool             // the worker's opening must include a salted digest of its outputs
	MayLeaveOut                bool             // the worker may leave out rows that hit a limit
	Runs                       uint32           // the maximum number of runs in a recheck; the worker stops when a result differs from the first
	Rules                      build.Rules      // the rules under which the build was submitted
	Account                    ID               // the build's requester
	Isolated                   bool             // no other account may be given the result
	Answered                   bool             // the worker has already run the rows, to give direct answers
	Roster                     uint64           // the roster version; the worker encrypts its opening to that roster's members
	Deferred                   bool             // the assignment waits for idle time, and needs no heartbeat
	LimitMillis                int64            // the run's time limit; below the action's timeout only in a rate pool
	Size                       build.Size       // the size that the build's terms declare
	Profile                    build.Profile    // of the sandbox
	// WarmOwner identifies the requester or CI rule for which the worker may keep directories, such as a compiler's cache,
	// from one build to the next. Zero means that the worker keeps none. A recheck must not use those directories.
	WarmOwner ID
}

// Upload asks a worker to upload the outputs of one of its runs, whose result it has already revealed.
type Upload struct {
	Build, Lease, Result ID
	Evidence             bool
	Until                int64
}

// evidenceBuilds is the number of recent settled builds with differing results whose workers are asked to upload their
// outputs as evidence. For older builds, the request is dropped.
const evidenceBuilds = 32

// Assignments returns a worker's duties. An assignment does not say whether the worker is an ordinary
// validator or a member of a panel.
func (s *State) Assignments(worker ID) Assignments {
	var out Assignments
	w, ok := s.participants.worker(worker)
	if !ok {
		return out
	}
	p := s.attendance.presenceOf(worker)
	out.Registered, out.Absent = true, w.Absent || !p.Expired && (p.Called() || p.Gone && !p.Goodbye)
	a, _ := s.ledger.Account(worker)
	out.FreeStake = a.Stake
	for _, b := range s.builds.agendaOf(worker) {
		if pool, _ := s.markets.pool(b.Terms.Pool); w.In(pool) {
			s.assignBuild(&out, w, b)
		}
	}
	s.assignBacklog(&out, w)
	s.assignAsks(&out, w)
	for _, b := range s.builds.unexplained() {
		if pool, _ := s.markets.pool(b.Terms.Pool); w.In(pool) {
			out.Uploads = append(out.Uploads, evidenceUploads(b, worker)...)
		}
	}
	return out
}

func (s *State) assignBuild(out *Assignments, w *build.Worker, b *build.Build) {
	if b.State == build.Bidding || b.State == build.Revealing {
		s.assignAuction(out, w, b)
	}
	part := false
	for i := range b.Attempts {
		a := &b.Attempts[i]
		if a.Worker != w.ID {
			continue
		}
		part = part || takesPart(a)
		if a.Active() && !a.Deferred {
			out.Leases = append(out.Leases, s.lease(b, a))
		}
	}
	if part {
		out.Busy = append(out.Busy, b.ID)
	}
	if !b.State.Delivering() && b.State != build.Pricing {
		return
	}
	if a := &b.Attempts[b.Uploader]; b.State.Delivering() && a.Worker == w.ID && !a.Stored {
		out.Uploads = append(out.Uploads, Upload{Build: b.ID, Lease: a.Lease(b.ID), Result: b.Delivered, Until: min(a.LeaseUntil, a.BoundUntil)})
	}
	out.Uploads = append(out.Uploads, evidenceUploads(b, w.ID)...)
}

// lease returns the description of an active attempt that its worker receives as an assignment.
func (s *State) lease(b *build.Build, a *build.Attempt) Lease {
	roster, _ := s.RosterOf(b.ID)
	pool := s.PoolOf(b)
	l := Lease{
		Lease: a.Lease(b.ID), Build: b.ID, ActionDigest: b.Terms.ActionDigest, ActionBytes: b.Terms.ActionBytes,
		Platform: b.Terms.Platform, Builder: a.Round == build.RoundFirst && a.Seat == 0, LogKey: b.Terms.LogKey,
		Started: a.State == build.AttemptStarted, Again: a.Round == build.RoundRecheck,
		LeaseUntil: a.LeaseUntil, BoundUntil: a.BoundUntil, LeaseMillis: b.Lease(&s.genesis.Params), Vary: b.VariedBy(a), Runs: b.Runs(a), Rules: b.Rules, Account: b.Requester, Isolated: b.Isolated,
		Roster: roster, Deferred: a.Deferred, Answered: b.Answered(a), Rows: b.Plan(a), MayLeaveOut: b.MayLeaveOut(a, pool), Salts: b.Salts(a, pool),
		LimitMillis: pool.LimitMillis(&b.Terms), Size: b.Terms.Size, Profile: b.Profile,
	}
	if len(b.Terms.Warm) > 0 && !b.Isolated && a.Round != build.RoundPanel {
		l.WarmOwner = b.Requester
		if j, isJob := s.Job(b.Requester); isJob { // each CI run has a new account, so the CI rule owns the directories
			l.WarmOwner = j.Rule
		}
	}
	return l
}

func (s *State) assignAuction(out *Assignments, w *build.Worker, b *build.Build) {
	committed, revealed := false, false
	for i := range b.Bids {
		if b.Bids[i].Worker == w.ID {
			committed, revealed = true, b.Bids[i].Revealed
		}
	}
	eligible := w.Serves(b.Requester) && b.MayBid(w.ID) && !slices.Contains(b.Passed, w.ID)
	_, roster := s.RosterOf(b.ID)
	for i := range roster {
		m := &roster[i]
		eligible = eligible && !(m.ID == b.Auctioneer && m.Operator == w.Operator)
	}
	t := &b.Terms
	if b.State == build.Bidding && eligible && !b.BiddingDone {
		out.Auctions = append(out.Auctions, AuctionOffer{
			Auction: b.Auction(), Build: b.ID, ActionDigest: t.ActionDigest, ActionBytes: t.ActionBytes, Platform: t.Platform,
			TimeoutMillis: t.TimeoutMillis, InputBytes: t.InputBytes, Reserve: t.Reserve, Bond: b.Bond(), Value: t.Value,
			OpenedAt: b.OpenedAt, EndsAt: b.Deadline, Committed: committed, Size: t.Size, Profile: b.Profile,
		})
	}
	if b.State == build.Revealing && committed && !revealed && !b.RevealsDone {
		out.Reveals = append(out.Reveals, RevealDuty{b.ID, b.Auction()})
	}
}

// resultsMayDiffer reports whether a build's verdict implies that its results may differ.
func resultsMayDiffer(b *build.Build) bool {
	switch b.Verdict {
	case build.Judged, build.NonDeterministic, build.EnvironmentDependent, build.Unverified, build.Refuted, build.Undecided:
		return true
	}
	return false
}

// Disputed returns the decided builds in which a worker has run, and whose results may differ. Of the settled builds it
// looks only at the newest evidenceBuilds.
func (s *State) Disputed(worker ID) (out []*build.Build) {
	for _, list := range [][]*build.Build{s.builds.unexplained(), s.builds.agendaOf(worker)} {
		for _, b := range list {
			if resultsMayDiffer(b) && hasPart(b, worker) {
				out = append(out, b)
			}
		}
	}
	return out
}

// evidenceUploads returns the upload requests for a worker whose outputs differ from the outputs that the
// requester received. People compare the two sets of outputs to find out why they differ.
func evidenceUploads(b *build.Build, worker ID) []Upload {
	if !resultsMayDiffer(b) {
		return nil
	}
	var out []Upload
	for i := range b.Attempts {
		a := &b.Attempts[i]
		if a.Worker != worker || a.State != build.AttemptOpened || a.Stored || a.Round == build.RoundRecheck {
			continue
		}
		if b.Delivers && b.Has(a) || b.Contest != nil && a.Result() == b.Contest.Result {
			continue
		}
		out = append(out, Upload{Build: b.ID, Lease: a.Lease(b.ID), Result: a.Result(), Evidence: true})
	}
	return out
}

// FitsNow reports whether a queued build fits on a worker's machine beside that worker's other assignments. The answer
// depends on hidden validations too.
func (s *State) FitsNow(b *build.Build, worker ID) bool {
	return b.FitsNow(s.readOnlyEnv(s.PoolOf(b)), worker)
}
