package build

import (
	"fmt"
	"slices"

	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// Challenge is the command that asks a new panel to check an old result. It carries the coordinators' certified summary
// of the build, because the build itself may no longer be in the farm state.
type Challenge struct {
	Claim       []byte // canonical Claim of the old build's transcript
	Rest        ID     // hash of the transcript's rest
	Certificate Certificate
	Reason      string
}

// Code encodes or decodes the value in its canonical form.
func (m *Challenge) Code(c *wire.Coder) {
	c.Blob(&m.Claim, MaxClaimBytes)
	c.Bytes32(&m.Rest)
	m.Certificate.Code(c)
	c.String(&m.Reason, MaxReasonBytes)
}

// Transcript returns the digest of the challenged build's transcript, computed from m.Claim and m.Rest.
func (m *Challenge) Transcript() ID { return ClaimedTranscript(m.Claim, m.Rest) }

// Contest holds the data of a build that is a challenge of an old result. Such a build has no auction and no builder,
// only a panel.
type Contest struct {
	Build      ID // whose result is challenged
	Requester  ID // of that build; its inputs belong to this account
	Transcript ID
	Result     ID // the result that was delivered
	Bond       escrow.Credits
	Found      ID // if Refuted: the result of two thirds of the panel
	Reason     string
}

// Code encodes or decodes the value in its canonical form.
func (x *Contest) Code(c *wire.Coder) {
	c.Bytes32(&x.Build)
	c.Bytes32(&x.Requester)
	c.Bytes32(&x.Transcript)
	c.Bytes32(&x.Result)
	x.Bond.Code(c)
	c.Bytes32(&x.Found)
	c.String(&x.Reason, MaxReasonBytes)
}

// Inputs returns the account that owns the build's inputs. For a challenge, that is the requester of the challenged
// build.
func (b *Build) Inputs() ID {
	if b.Contest != nil {
		return b.Contest.Requester
	}
	return b.Requester
}

// PurposePanel is the purpose of the signature from which a challenge's panel is drawn.
const PurposePanel = "panel"

// ChallengeID returns the id of a challenge's build: H("challenge" ‖ cluster ‖ challenger ‖ request id ‖
// transcript).
func ChallengeID(cluster, challenger ID, request [16]byte, transcript ID) ID {
	return wire.NewHasher("challenge").Fixed(cluster).Fixed(challenger).Var(request[:]).Fixed(transcript).Sum()
}

// Challengeable returns a refusal unless the claim's build can be challenged. The build must have delivered a result
// that was either confirmed, or accepted unchecked because the build was not sampled.
func (m *Claim) Challengeable() Outcome {
	if !m.Delivers || m.Verdict != Agreed && m.Verdict != Judged && m.Verdict != Unsampled {
		return Refuse(CodeRefused, "the build ended %v: only a delivered result with the verdict agreed, judged or unsampled can be challenged", m.Verdict)
	}
	if m.Validators < 1 || m.Validators > MaxSeats || m.TimeoutMillis <= 0 || m.TimeoutMillis > MaxTimeoutMillis {
		return Refuse(CodeMalformed, "the claim's number of validators (%d) or its timeout (%d ms) is out of range", m.Validators, m.TimeoutMillis)
	}
	return Outcome{}
}

// contestField returns the workers that may rebuild a challenged result. The second result counts the independent
// parties that are left out only because they are suspended.
//
// A worker must be present, not be suspended, and have the stake that the challenged build required. It must not belong
// to the challenger's operator, or to a party that took part in that build. If the build used no image, the worker also
// needs the same tools as a machine that got the delivered result. Different tools may honestly give a different
// result.
func (e *Env) contestField(m *Claim, requester ID, operator string) (f Field, suspended int) {
	var members []*Worker
	profile := e.contestProfile(m)
	for _, w := range e.Workers() {
		_, took := slices.BinarySearch(m.Took, w.DomainIn(e.Pool))
		alike := m.Platform != PlatformHost || slices.ContainsFunc(m.Classes, func(class string) bool { return e.Rules.sameTools(class, w.Class) })
		mine := operator != "" && w.Operator == operator
		serves := w.Serves(requester) || e.Rules.Has(RuleLeasedValidateForAll)
		small := e.Rules.Has(RuleRoom) && !e.house() && e.Sandbox(w.ID).Room.TooSmall(m.Platform, m.InputBytes)
		small = small || e.Rules.Has(RuleMachineSizes) && !e.Sandbox(w.ID).Room.Holds(m.Size.Need()) // only the claim of a pool that pays by time has a size
		if e.takesWork(w) && !small && e.runs(w, m.Platform) && e.supportsProfile(w, profile, m.Platform) && e.ofKind(w, m.Kind) && serves && alike && !took && !mine && e.wholeStake(w) >= m.Stake && e.stakeLimit(w.ID) >= m.Stake {
			members = append(members, w)
		}
	}
	f = e.fieldOf(slices.DeleteFunc(slices.Clone(members), func(w *Worker) bool { return e.suspended(w.ID) }))
	if f.Stake = m.Stake; f.Stake > 0 {
		f.Kinds = e.kindsOf(f.Eligible)
	}
	return f, e.fieldOf(members).Domains - f.Domains
}

// panelOf returns how many workers judge a dispute, in a build with k validators. That is 2k+1 if enough independent
// parties are available. The argument `left` is their number. If it is smaller, the result is the largest odd number
// that does not exceed it.
func panelOf(validators uint32, left int) int {
	seats := min(2*int(validators)+1, left)
	if seats%2 == 0 {
		seats--
	}
	return seats
}

// ChallengeCost returns the amounts that a challenger puts into escrow in a pool with flat fees: the bond, and the fees
// of a panel with the given number of seats.
func ChallengeCost(e *Env, seats int) (bond, fees escrow.Credits) {
	if e.house() {
		return 0, 0
	}
	return e.Params.ChallengeBond, escrow.Credits(seats) * e.Params.ValidatorFee
}

// NewChallenge creates the build that checks a challenged result, and funds its escrow. The caller has checked the
// challenge's certificate.
func NewChallenge(e *Env, challenger ID, operator string, request [16]byte, m *Challenge, claim *Claim, sequence uint64) (*Build, Outcome) {
	f, suspended := e.contestField(claim, challenger, operator)
	seats := panelOf(claim.Validators, f.Domains)
	if seats < 3 && f.Domains+suspended >= 3 {
		return nil, Refuse(CodeTooFew, "a new panel needs at least 3 %ss of pool %q, but there are only %d, not counting %d suspended: see gavel worker list and gavel worker reinstate", e.Pool.Domain, e.Pool.Name, f.Domains, suspended)
	}
	if seats < 3 {
		return nil, Refuse(CodeTooFew, "a new panel needs at least 3 %[2]ss of pool %[3]q, but there are %[1]d: those that took part in the build, and the challenger's own, do not count", f.Domains, e.Pool.Domain, e.Pool.Name)
	}
	bond, fees := ChallengeCost(e, seats)
	if e.Pool.PaysByTime() && claim.Size.Declared() { // escrow covers runs that last until they are stopped
		fees = escrow.Credits(seats) * e.mostFee(&Terms{TimeoutMillis: claim.TimeoutMillis, Size: claim.Size})
	}
	a, ok := e.Ledger.Account(challenger)
	if !ok || a.Available < bond+fees {
		return nil, Refuse(CodeFunds, "the balance of %s credits does not cover a bond of %s and a panel's fees of %s", a.Available, bond, fees)
	}
	transcript := m.Transcript()
	b := &Build{
		ID: ChallengeID(e.Cluster, challenger, request, transcript), Requester: challenger, Operator: operator, Request: request, Sequence: sequence, Rules: e.Rules, LeaseMillis: e.LeaseMillis, Prices: e.Prices,
		Profile: e.contestProfile(claim),
		Terms: Terms{
			Pool: claim.Pool, ActionDigest: claim.ActionDigest, ActionBytes: claim.ActionBytes, Platform: claim.Platform, TimeoutMillis: claim.TimeoutMillis,
			InputBytes: claim.InputBytes, Validators: claim.Validators, SamplePPM: draw.PPM, Budget: bond + fees, Kind: claim.Kind, Size: claim.Size,
		},
		State: Challenged, SubmittedAt: e.Now, OpenedAt: e.Now, Eligible: f.Eligible, Domains: uint32(f.Domains), Stake: f.Stake, Kinds: f.Kinds, PanelSeats: uint32(seats), LeftOut: claim.LeftOut,
		Contest: &Contest{Build: claim.Build, Requester: claim.Requester, Transcript: transcript, Result: claim.Result, Bond: bond, Reason: m.Reason},
	}
	b.Classes = e.classesOf(e.Rules, claim.Platform, f.Eligible)
	b.lockEscrow(e)
	return b, Outcome{Subject: b.ID}
}

// drawPanel draws the panel of a challenge. It shuffles the eligible parties (domains), and fills the panel in that
// order.
func (b *Build) drawPanel(e *Env, seed [32]byte) {
	b.Names, b.NextName = draw.Domains(seed, b.Eligible), 0
	b.State = Panel
	b.seatPanel(e)
}

// JudgeContest decides a challenge from the panel's revealed results. The old result is upheld if two thirds of the
// panel have it, and refuted if two thirds share another result. Otherwise, or with fewer than three results, the
// challenge is undecided. killed is the set of results whose runs hit a limit. These never refute, because the machine
// may only have been slow. The order of panel does not matter.
func JudgeContest(old ID, panel []ID, killed map[ID]bool) (verdict State, found ID) {
	if len(panel) < 3 {
		return Undecided, ID{}
	}
	counts := map[ID]int{}
	for _, d := range panel {
		counts[d]++
	}
	for _, d := range wire.SortedKeys(counts, wire.Compare32) {
		switch {
		case 3*counts[d] < 2*len(panel):
		case d == old:
			return Upheld, d
		case !killed[d]:
			return Refuted, d
		}
	}
	return Undecided, ID{}
}

// contestFinding returns the verdict of a challenge and the result that its panel found, from the panel's revealed
// results.
func (b *Build) contestFinding() (verdict State, found ID) {
	var panel []ID
	killed := map[ID]bool{}
	for _, a := range b.Round(RoundPanel) {
		if a.State == AttemptOpened {
			panel = append(panel, a.Result())
			killed[a.Result()] = a.limited()
		}
	}
	return JudgeContest(b.Contest.Result, panel, killed)
}

// decideContest ends a challenge with its panel's judgement. Under the first rules, a panel member whose result differs
// from that of two thirds is slashed. Since RulesRepeat it is only fined, because it builds once and so has not
// repeated its result.
func (b *Build) decideContest(e *Env) {
	verdict, found := b.contestFinding()
	with, opened := 0, 0
	for _, a := range b.Round(RoundPanel) {
		if a.State != AttemptOpened {
			continue
		}
		opened++
		if a.Result() == found {
			with++
		} else if verdict != Undecided && !b.Rules.Has(RuleGuiltNeedsRepeat) && !a.limited() {
			a.Slashed = true
		}
	}
	switch verdict {
	case Undecided:
		b.conclude(e, Undecided, fmt.Sprintf("of %d opened seats no two thirds share a result that decides", opened))
	case Upheld:
		b.conclude(e, Upheld, fmt.Sprintf("%d of %d on a fresh panel have the old result", with, opened))
	default:
		b.Contest.Found = found
		b.conclude(e, Refuted, fmt.Sprintf("%d of %d on a fresh panel have another result than the old one", with, opened))
	}
}

// settleBond settles a challenge's bond, after the panel's fees were paid from escrow. If the old result is upheld, the
// bond goes to the treasury. If the result is refuted, the challenger gets the bond back, and the treasury refunds the
// fees as far as it has credits.
func (b *Build) settleBond(e *Env, fees escrow.Credits) {
	switch b.Verdict {
	case Upheld:
		b.pay(e, due{to: e.Treasury, amount: b.Contest.Bond, purpose: "challenge"})
	case Refuted:
		t, _ := e.Ledger.Account(e.Treasury)
		amount := min(fees, t.Available)
		if amount == 0 {
			return
		}
		b.Used = append(b.Used, b.transfer(e, e.Treasury, due{to: b.Requester, amount: amount, purpose: "reimbursement"}))
	}
}
