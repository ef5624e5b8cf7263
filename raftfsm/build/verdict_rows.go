package build

import (
	"slices"
	"strings"

	"gavel/internal/assurance"
	"gavel/raftfsm/wire"
)

// A shift is one build that runs many actions, its rows, and rows are compared one by one (RuleRowsCompared). Verdicts are
// still about whole results. Row digests are each worker's own claim: only those of the delivered result are known to be true,
// because coordinators compare them with its manifest before they sign that it is stored. docs/spec/PROTOCOL.md, 7.9, has the reasons.

const (
	// MaxRows is the maximum number of actions (rows) in a shift, which is a build of many short actions. An Opening with
	// that many digests, encrypted to nine coordinators, still fits into a command.
	MaxRows = 200
	// MaxShiftLodgedBytes is the maximum size of a Commit's encrypted result under RuleRowsCompared, where it replaces
	// MaxLodgedBytes. The rest of a Commit takes at most 304 bytes.
	MaxShiftLodgedBytes = MaxPayloadBytes - 512
)

// RowDigest returns the digest of one action (row) of a shift together with its result: H("row" ‖ the row's action
// digest ‖ SHA-256 of the row's manifest).
func RowDigest(action, manifest ID) ID {
	return wire.NewHasher("row").Fixed(action).Fixed(manifest).Sum()
}

// RowPlan tells a worker what to do with each action (row) of a shift, which is a build of many short actions. It has
// one letter for each row. A row without a letter is run, so the empty plan runs all rows.
type RowPlan string

// These are the letters of a RowPlan.
const (
	planRun     = '.'
	planTimeout = 't' // left out: it hit its time limit on the builder, or the shift's time was over
	planOOM     = 'm' // left out: it hit its memory limit on the builder
	planKeep    = 'k' // not disputed: a recheck keeps the worker's first result
)

// LeavingOut returns a plan that leaves out the actions (rows) of a shift whose results hit a time or memory limit. The
// plan is empty if none did.
func LeavingOut(results []*Manifest) RowPlan {
	plan := slices.Repeat([]byte{planRun}, len(results))
	for i, m := range results {
		switch m.Status {
		case StatusTimeout:
			plan[i] = planTimeout
		case StatusOOM:
			plan[i] = planOOM
		}
	}
	return RowPlan(strings.TrimRight(string(plan), string(planRun)))
}

func (p RowPlan) letter(row int) byte {
	if row >= len(p) {
		return planRun
	}
	return p[row]
}

// LeftOut reports whether the plan leaves out a row. If so, it returns the status that the result records for that row:
// StatusTimeout or StatusOOM.
func (p RowPlan) LeftOut(row int) (Status, bool) {
	switch p.letter(row) {
	case planTimeout:
		return StatusTimeout, true
	case planOOM:
		return StatusOOM, true
	}
	return 0, false
}

// Keeps reports whether a worker that repeats a build skips the action with index `row`, and reuses its own first
// result for that action.
func (p RowPlan) Keeps(row int) bool { return p.letter(row) == planKeep }

// Code encodes or decodes a plan that says which actions of a build are left out. It refuses a plan that ends with an
// action that is run, because such letters can be omitted and each plan must have only one encoding.
func (p *RowPlan) Code(c *wire.Coder) {
	c.String((*string)(p), MaxRows)
	if s := string(*p); c.Err() == nil && (strings.Trim(s, string([]byte{planRun, planTimeout, planOOM})) != "" || strings.HasSuffix(s, string(planRun))) {
		c.Refuse("%q is not a valid list of omitted rows", s)
	}
}

// codeLast encodes or decodes a plan as the last field of a record. An empty plan takes no bytes.
func (p *RowPlan) codeLast(c *wire.Coder) {
	if c.More(*p != "") {
		p.Code(c)
		if c.Err() == nil && *p == "" {
			c.Refuse("an empty list of skipped rows must be omitted")
		}
	}
}

// These are bits in the encoded Finding of an Opening. Each says that an optional part follows: the row digests, or the
// side outputs.
const (
	flagRows  = 0x80
	flagAnnex = 0x40
)

// codeFindingsAndRows encodes or decodes the end of an Opening: the findings, and the optional Rows, Annex, Work and
// Warm. Without the optional fields, the encoding is just that of the findings.
func (o *Opening) codeFindingsAndRows(c *wire.Coder) {
	first := uint8(o.Findings.Finding)
	if len(o.Rows) > 0 {
		first |= flagRows
	}
	if o.Annex.Present() {
		first |= flagAnnex
	}
	if o.Work != (Work{}) {
		first |= flagWork
	}
	if o.Warm {
		first |= flagWarm
	}
	c.U8(&first)
	if c.Decoding() {
		o.Warm = first&flagWarm != 0
		o.Findings.Finding, o.Rows, o.Annex, o.Work = Finding(first&^(flagRows|flagAnnex|flagWork|flagWarm)), nil, Annexed{}, Work{}
	}
	o.Findings.codeDimensions(c)
	if first&flagRows != 0 {
		wire.List(c, &o.Rows, MaxRows, (*wire.Coder).Bytes32)
		if c.Err() == nil && len(o.Rows) == 0 {
			c.Refuse("an empty list of rows must be omitted")
		}
	}
	if first&flagAnnex != 0 {
		o.Annex.Code(c)
	}
	if first&flagWork != 0 {
		o.Work.Code(c)
	}
}

// Unknown returns a description of a field that is set in the opening but not allowed under the rules r, or "" if there
// is none.
func (o *Opening) Unknown(r Rules) string {
	switch {
	case len(o.Rows) > 0 && !r.Has(RuleRowsCompared):
		return "row digests"
	case o.Annex.Present() && !r.Has(RuleAnnex):
		return "an annex"
	case o.Work.Millis > 0 && !r.Has(RuleDeclaredSize):
		return "the time of its run"
	case o.Work.Salted != ID{} && !r.Has(RuleSaltedOutputs):
		return "a salted digest"
	case o.Warm && !r.Has(RuleWarmBuilds):
		return "the mark of a warm run"
	}
	return ""
}

// blindRows mixes the row digests into a commitment's nonce, so that the commitment covers them too: H("rows" ‖ nonce
// ‖ count ‖ digests). Without rows, it returns nonce unchanged.
func blindRows(nonce ID, rows []ID) ID {
	if len(rows) == 0 {
		return nonce
	}
	h := wire.NewHasher("rows").Fixed(nonce).U64(uint64(len(rows)))
	for _, d := range rows {
		h.Fixed(d)
	}
	return h.Sum()
}

// DecodeCommit decodes the payload of TypeCommit in the format of the given rules.
func DecodeCommit(payload []byte, r Rules) (*Commit, error) {
	m := &Commit{beforeRows: !r.Has(RuleRowsCompared)}
	return m, wire.Decode(payload, m)
}

// MayLeaveOut reports whether the worker of attempt a may drop single actions that hit a time or memory limit, in a
// build of many actions.
//
// Only the builder in a private pool may drop actions, and only under RuleRowsCompared. In a pool with prices, it would
// be paid for actions that it did not run. A builder that has already given direct answers must not drop any action,
// because nothing could then refute its answer for that action.
func (b *Build) MayLeaveOut(a *Attempt, pool *Pool) bool {
	return b.Rules.Has(RuleRowsCompared) && pool.Lane == LaneHouse && a.Round == RoundFirst && a.Seat == 0 && !b.Answered(a)
}

// Plan tells the worker of attempt a which actions to run, in a build of many actions. Every worker leaves out the
// actions that the builder left out.
//
// A worker that repeats its run (a recheck) runs only the actions on which workers disagree, and reuses its first
// results for the rest. The exception is a worker that has the only valid first result. No action is disputed then, but
// a panel may still judge against that result, so the worker runs all actions again.
func (b *Build) Plan(a *Attempt) RowPlan {
	if a.Round != RoundRecheck {
		return b.LeftOut
	}
	voters := b.voters()
	own := slices.IndexFunc(voters, func(v *Attempt) bool { return v.Worker == a.Worker })
	if own < 0 || len(voters) == 1 || len(voters[own].Opening.Rows) == 0 {
		return b.LeftOut
	}
	plan := make([]byte, len(voters[own].Opening.Rows))
	for row := range plan {
		if plan[row] = b.LeftOut.letter(row); plan[row] == planRun && !rowDisputed(voters, row) {
			plan[row] = planKeep
		}
	}
	return RowPlan(plan)
}

// voters returns the first attempts of the builder and the validators that are revealed and hit no limit.
func (b *Build) voters() []*Attempt {
	return slices.DeleteFunc(b.parties(), func(a *Attempt) bool { return a.State != AttemptOpened || a.limited() })
}

// row returns the digest that an attempt reports for action (row) i of a shift, or zero if it reports none.
func (a *Attempt) row(i int) ID {
	if i >= len(a.Opening.Rows) {
		return ID{}
	}
	return a.Opening.Rows[i]
}

// rowDisputed reports whether some of the attempts have different digests for one action (row) of a shift.
func rowDisputed(among []*Attempt, row int) bool {
	return slices.ContainsFunc(among, func(a *Attempt) bool { return a.row(row) != among[0].row(row) })
}

// rowChangedInRecheck reports whether a worker's recheck has a different digest for one action (row) than its first run.
func (b *Build) rowChangedInRecheck(a *Attempt, row int) bool {
	r := b.recheckOf(a.Worker)
	return r != nil && !r.limited() && r.row(row) != a.row(row)
}

// rowDigestsConflict reports whether two workers report the given overall result, but different digests for its single
// actions. One of them must then be lying.
//
// Only disputed actions are run again, so the lie may have kept a non-deterministic action from being rerun. A worker
// that repeats its wrong result is then not proven guilty.
func (b *Build) rowDigestsConflict(result ID) bool {
	with := slices.DeleteFunc(b.votes(), func(a *Attempt) bool { return a.Result() != result })
	return slices.ContainsFunc(with, func(a *Attempt) bool { return !slices.Equal(a.Opening.Rows, with[0].Opening.Rows) })
}

// builderSkippedRow reports whether the builder has evidently not run one of the actions, in a build of many actions.
// Without this check, one non-deterministic action would excuse the builder's differing result, and it would be paid
// for actions that it did not run.
//
// An action counts as skipped if three things hold. All validators, and at least two, got the same digest for it. None
// of them got a different digest when repeating the build. And no other machine got the builder's digest.
func (b *Build) builderSkippedRow(builder *Attempt) bool {
	validators := slices.DeleteFunc(b.voters(), func(a *Attempt) bool { return a == builder })
	if len(validators) < max(2, int(b.Terms.Validators)) {
		return false
	}
	votes := b.votes()
	for row := range validators[0].Opening.Rows {
		wavers := func(a *Attempt) bool { return b.rowChangedInRecheck(a, row) }
		confirms := func(a *Attempt) bool { return a != builder && a.row(row) == builder.row(row) }
		if !rowDisputed(validators, row) && !slices.ContainsFunc(validators, wavers) && !slices.ContainsFunc(votes, confirms) {
			return true
		}
	}
	return false
}

// DeliveredRows returns the digests of the single actions (rows) in the delivered result. It is nil until the result is
// stored, and for a result without row digests.
func (b *Build) DeliveredRows() []ID {
	if !b.Delivers || int(b.Uploader) >= len(b.Attempts) || !b.Attempts[b.Uploader].Stored {
		return nil
	}
	return b.Attempts[b.Uploader].Opening.Rows
}

// AgreedRow returns the digest of one action (row) of the delivered result, if other machines have reproduced it. ok is
// false until the result is stored, and for a row that was left out.
func (b *Build) AgreedRow(row int) (digest ID, ok bool) {
	rows := b.DeliveredRows()
	if row < 0 || row >= len(rows) || b.RowAssurance(row).Meets(assurance.Order{Confirmations: 1}) != nil {
		return ID{}, false
	}
	return rows[row], true
}

// RowsDiffer reports whether the single actions in a build of many actions may have been checked to different degrees.
// That can happen if some were left out, or if the results are not reproducible. If it returns false, RowAssurance
// equals Assurance for every action.
func (b *Build) RowsDiffer() bool {
	return b.Rules.Has(RuleRowsCompared) && b.Delivers && (b.LeftOut != "" || b.Verdict.Assured() == assurance.NotReproducible)
}

// RowAssurance returns how well one action (row) of a shift's delivered result was checked. Row -1 means the whole
// result. A row is Undecided, and needs a build of its own, if it was left out. In a shift that is NotReproducible, a
// row is also Undecided if workers disagree about it and the shift does not show that the row itself is flaky.
func (b *Build) RowAssurance(row int) assurance.Assurance {
	a := b.Assurance()
	if row < 0 || !b.RowsDiffer() {
		return a
	}
	rows := b.DeliveredRows()
	_, leftOut := b.LeftOut.LeftOut(row)
	switch {
	case !leftOut && a.Verdict != assurance.NotReproducible:
		return a
	case leftOut || row >= len(rows):
		a.Verdict, a.Confirmations, a.Contradictions = assurance.Undecided, 0, 0
		return a
	}
	a.Confirmations, a.Contradictions = assurance.Tally(rows[row], assurance.Backed(b.runsBy(func(at *Attempt) ID { return at.row(row) })))
	voters := b.voters()
	switch {
	case !rowDisputed(voters, row) && a.Confirmations >= int(b.Terms.Validators) && len(voters) > 0 && voters[0].row(row) == rows[row]:
		a.Verdict = assurance.Reproduced
	case !b.showsFlaky(voters, row, len(rows)):
		a.Verdict = assurance.Undecided
	}
	return a
}

// showsFlaky reports whether one action, in a build of many actions, is itself shown to be non-deterministic. The
// argument `row` is the action's index, and `rows` is the number of actions.
//
// The workers must disagree about the action. In addition, either it is the only action that they disagree about, or
// every worker got a new digest for it when repeating the build. Without these conditions, a forged action could hide
// behind another action that is non-deterministic.
func (b *Build) showsFlaky(voters []*Attempt, row, rows int) bool {
	if !rowDisputed(voters, row) {
		return false
	}
	if len(voters) == len(b.parties()) && !slices.ContainsFunc(voters, func(a *Attempt) bool { return !b.rowChangedInRecheck(a, row) }) {
		return true
	}
	for other := range rows {
		if other != row && rowDisputed(voters, other) {
			return false
		}
	}
	return true
}
