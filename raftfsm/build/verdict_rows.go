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
	// MaxRows is how many rows a shift can have. An opening with as many digests, sealed to nine coordinators,
	// still fits into a command.
	MaxRows = 200
	// MaxShiftLodgedBytes is MaxLodgedBytes under RuleRowsCompared. The rest of a commit takes 304 bytes at most.
	MaxShiftLodgedBytes = MaxPayloadBytes - 512
)

// RowDigest is H("row" ‖ the row's action digest ‖ SHA-256 of the row's manifest).
func RowDigest(action, manifest ID) ID {
	return wire.NewHasher("row").Fixed(action).Fixed(manifest).Sum()
}

// RowPlan says what a worker does with the rows of a shift, with one letter for each row. A row without a
// letter is run, so the empty plan runs all.
type RowPlan string

// The letters of a plan.
const (
	planRun     = '.'
	planTimeout = 't' // left out: it hit its time limit on the builder, or the shift's time was over
	planOOM     = 'm' // left out: it hit its memory limit on the builder
	planKeep    = 'k' // not disputed: a recheck keeps the worker's first result
)

// LeavingOut returns the plan that leaves out the rows whose results hit a limit. It is empty if none did.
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

// LeftOut returns the status with which a row stands in the result without being run.
func (p RowPlan) LeftOut(row int) (Status, bool) {
	switch p.letter(row) {
	case planTimeout:
		return StatusTimeout, true
	case planOOM:
		return StatusOOM, true
	}
	return 0, false
}

// Keeps reports whether a recheck keeps the worker's first result of a row.
func (p RowPlan) Keeps(row int) bool { return p.letter(row) == planKeep }

// Code is the canonical encoding of a plan that leaves rows out. Such a plan ends with a row that is left out.
func (p *RowPlan) Code(c *wire.Coder) {
	c.String((*string)(p), MaxRows)
	if s := string(*p); c.Err() == nil && (strings.Trim(s, string([]byte{planRun, planTimeout, planOOM})) != "" || strings.HasSuffix(s, string(planRun))) {
		c.Refuse("%q is not a valid list of omitted rows", s)
	}
}

// codeLast codes a plan at the end of a record. An empty plan takes no bytes.
func (p *RowPlan) codeLast(c *wire.Coder) {
	if c.More(*p != "") {
		p.Code(c)
		if c.Err() == nil && *p == "" {
			c.Refuse("an empty list of skipped rows must be omitted")
		}
	}
}

// The bits of an opening's finding that say what follows the findings.
const (
	flagRows  = 0x80
	flagAnnex = 0x40
)

// codeFindingsAndRows codes the end of an opening. Without rows and annex it is the encoding of the findings.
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

// Unknown names what an opening has that these rules do not know, or returns "".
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

// blindRows is the nonce of a commitment that also covers row digests: H("rows" ‖ nonce ‖ count ‖ digests).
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

// DecodeCommit decodes the payload of TypeCommit as a farm with these rules does.
func DecodeCommit(payload []byte, r Rules) (*Commit, error) {
	m := &Commit{beforeRows: !r.Has(RuleRowsCompared)}
	return m, wire.Decode(payload, m)
}

// MayLeaveOut reports whether an attempt's worker may leave out rows that hit a limit. Only the builder of a private
// pool may, because a builder that is paid would earn the price of rows that it did not run. One that gave direct
// answers may not, because nothing could refute its answer for such a row.
func (b *Build) MayLeaveOut(a *Attempt, pool *Pool) bool {
	return b.Rules.Has(RuleRowsCompared) && pool.Lane == LaneHouse && a.Round == RoundFirst && a.Seat == 0 && !b.Answered(a)
}

// Plan returns what the worker of an attempt does with each row. Everybody leaves out the rows that the builder
// left out. A recheck also keeps the rows that are not disputed, if its worker has first results of them. The only
// voter keeps none: nobody can dispute its rows, and a panel may still judge against it.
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
		if plan[row] = b.LeftOut.letter(row); plan[row] == planRun && !disputed(voters, row) {
			plan[row] = planKeep
		}
	}
	return RowPlan(plan)
}

// voters are the builder and the validators whose first runs are opened and hit no limit.
func (b *Build) voters() []*Attempt {
	return slices.DeleteFunc(b.parties(), func(a *Attempt) bool { return a.State != AttemptOpened || a.limited() })
}

// row returns the digest that an attempt claims for a row, or zeros if it claims none.
func (a *Attempt) row(i int) ID {
	if i >= len(a.Opening.Rows) {
		return ID{}
	}
	return a.Opening.Rows[i]
}

// disputed says that some of the attempts claim different digests for a row.
func disputed(among []*Attempt, row int) bool {
	return slices.ContainsFunc(among, func(a *Attempt) bool { return a.row(row) != among[0].row(row) })
}

// wavers says that a worker's recheck has another digest for a row than its first run.
func (b *Build) wavers(a *Attempt, row int) bool {
	r := b.again(a.Worker)
	return r != nil && !r.limited() && r.row(row) != a.row(row)
}

// rowsBelied says that two runs with one result claim different row digests, so one of them lies. The lie may
// have kept a flaky row out of the rechecks, and then a repeated result proves no guilt.
func (b *Build) rowsBelied(result ID) bool {
	with := slices.DeleteFunc(b.votes(), func(a *Attempt) bool { return a.Result() != result })
	return slices.ContainsFunc(with, func(a *Attempt) bool { return !slices.Equal(a.Opening.Rows, with[0].Opening.Rows) })
}

// skimps says that the validators of a shift, two at least, all have one other digest for some row than the
// builder, none of them wavers in it, and no other machine has the builder's. One flaky row would otherwise earn a
// builder the price of rows that it did not run.
func (b *Build) skimps(builder *Attempt) bool {
	validators := slices.DeleteFunc(b.voters(), func(a *Attempt) bool { return a == builder })
	if len(validators) < max(2, int(b.Terms.Validators)) {
		return false
	}
	votes := b.votes()
	for row := range validators[0].Opening.Rows {
		wavers := func(a *Attempt) bool { return b.wavers(a, row) }
		confirms := func(a *Attempt) bool { return a != builder && a.row(row) == builder.row(row) }
		if !disputed(validators, row) && !slices.ContainsFunc(validators, wavers) && !slices.ContainsFunc(votes, confirms) {
			return true
		}
	}
	return false
}

// DeliveredRows returns the row digests of the delivered result. It is nil until the result is stored, and for a
// result without them.
func (b *Build) DeliveredRows() []ID {
	if !b.Delivers || int(b.Uploader) >= len(b.Attempts) || !b.Attempts[b.Uploader].Stored {
		return nil
	}
	return b.Attempts[b.Uploader].Opening.Rows
}

// AgreedRow returns the digest of a delivered row that other machines have reproduced. ok is false until the
// result is stored, and for a row that was left out.
func (b *Build) AgreedRow(row int) (digest ID, ok bool) {
	rows := b.DeliveredRows()
	if row < 0 || row >= len(rows) || b.RowAssurance(row).Meets(assurance.Order{Confirmations: 1}) != nil {
		return ID{}, false
	}
	return rows[row], true
}

// RowsDiffer reports whether RowAssurance of some row may differ from Assurance.
func (b *Build) RowsDiffer() bool {
	return b.Rules.Has(RuleRowsCompared) && b.Delivers && (b.LeftOut != "" || b.Verdict.Assured() == assurance.NotReproducible)
}

// RowAssurance returns how well one row of a shift's delivered result was checked. Row -1 stands for the whole
// result. A row is Undecided, and needs a build of its own, if it was left out, or if it is disputed and the
// shift does not show that the row itself fails to reproduce.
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
	case !disputed(voters, row) && a.Confirmations >= int(b.Terms.Validators) && len(voters) > 0 && voters[0].row(row) == rows[row]:
		a.Verdict = assurance.Reproduced
	case !b.showsFlaky(voters, row, len(rows)):
		a.Verdict = assurance.Undecided
	}
	return a
}

// showsFlaky says that a row would not be reproducible alone either: it is the only disputed one, so the verdict
// is about it, or every party wavers in it. So a forged row cannot hide behind a flaky one.
func (b *Build) showsFlaky(voters []*Attempt, row, rows int) bool {
	if !disputed(voters, row) {
		return false
	}
	if len(voters) == len(b.parties()) && !slices.ContainsFunc(voters, func(a *Attempt) bool { return !b.wavers(a, row) }) {
		return true
	}
	for other := range rows {
		if other != row && disputed(voters, other) {
			return false
		}
	}
	return true
}
