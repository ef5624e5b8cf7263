package transcript

import (
	"fmt"

	"gavel/internal/base/plural"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// indexedAttempt pairs an attempt (one worker's run of the build) with its index in Build.Attempts.
type indexedAttempt struct {
	*build.Attempt
	index int
}

func (a indexedAttempt) field(name string) string { return attemptField(a.index, name) }

// committed reports whether the attempt's worker published a commitment.
func (a indexedAttempt) committed() bool {
	switch a.State {
	case build.AttemptCommitted, build.AttemptOpened, build.AttemptMismatched, build.AttemptLimited:
		return true
	}
	return false
}

func (a indexedAttempt) opened() bool { return a.State == build.AttemptOpened }

// result returns the digest of an opened attempt's result: H("result" ‖ status ‖ exit code ‖ signal ‖ shape ‖ content ‖
// manifest bytes ‖ output bytes).
func (a indexedAttempt) result() [32]byte {
	s := &a.Opening.Summary
	return wire.NewHasher("result").U64(uint64(s.Status)).U64(uint64(s.ExitCode)).U64(uint64(s.Signal)).
		Fixed(s.Shape).Fixed(s.Content).U64(s.ManifestBytes).U64(s.OutputBytes).Sum()
}

// limited reports whether the command ran out of time or memory. Such a result may depend on the machine.
func (a indexedAttempt) limited() bool {
	return a.Opening.Summary.Status == build.StatusTimeout || a.Opening.Summary.Status == build.StatusOOM
}

// attemptsByRole contains a build's attempts, grouped by role. Each group is in the order of assignment.
type attemptsByRole struct {
	builders []indexedAttempt // seat 0 of the first round: builders that failed, then the winner
	seats    []indexedAttempt // the validators of the first round
	rechecks []indexedAttempt
	panel    []indexedAttempt
	kin      []indexedAttempt // the second panel, which asks other workers of a dissenting worker's kind (PROTOCOL 8.3)
	late     int              // how many attempts at the end of seats were assigned after the drawn order of workers was used up (since rules version 10)
	drawn    bool             // validators were drawn
	winner   *indexedAttempt  // the last builder, if it committed to a result or the build was cancelled while it ran
}

// sortAttempts groups the attempts by round and seat, and applies the checks that are common to all attempts.
func (j *judge) sortAttempts() {
	before := map[[32]byte]uint32{}
	for i := range j.b.Attempts {
		a := indexedAttempt{&j.b.Attempts[i], i}
		switch {
		case a.Round == build.RoundFirst && a.Seat == 0:
			j.attempts.builders = append(j.attempts.builders, a)
		case a.Round == build.RoundFirst:
			j.attempts.seats = append(j.attempts.seats, a)
		case a.Round == build.RoundRecheck:
			j.attempts.rechecks = append(j.attempts.rechecks, a)
		case j.kindSeat(a):
			j.attempts.kin = append(j.attempts.kin, a)
		case a.Round == build.RoundPanel:
			j.attempts.panel = append(j.attempts.panel, a)
		default:
			j.deviatef(a.field("Round"), "0, 1 or 2", "%d", uint8(a.Round))
		}
		if i > 0 {
			j.checkAttemptOrder(indexedAttempt{&j.b.Attempts[i-1], i - 1}, a)
		}
		expect(j, a.field("Ordinal"), before[a.Worker], a.Ordinal)
		before[a.Worker]++
		if domain, ok := j.domainOf(a.Worker); ok {
			expect(j, a.field("Domain"), domain, a.Domain)
		}
		j.checkAttempt(a)
	}
	if n := len(j.attempts.builders); n > 0 {
		if last := j.attempts.builders[n-1]; last.State != build.AttemptSilent {
			j.attempts.winner = &last
		}
	}
	for i, a := range j.attempts.builders {
		if i+1 < len(j.attempts.builders) {
			expect(j, a.field("State"), build.AttemptSilent, a.State)
		} else if a.State != build.AttemptSilent && !a.committed() && !j.stopped() {
			j.deviate(a.field("State"), "a builder that stopped answering, gave up, or committed to a result", stateName(a.State))
		}
	}
	j.checkLeftOut()
	if len(j.b.Attempts) > 0 {
		j.proven("%s made before any result was known", plural.Of(j.openings(), "revealed result matches its commitment, which was", "revealed results match their commitments, which were"))
	}
}

// checkAttemptOrder checks that run a may follow the previous run in Build.Attempts. The builders come first, then the
// validators, then the repeated runs, and then the extra validators of a dispute. The times of assignment must not
// decrease.
func (j *judge) checkAttemptOrder(before, a indexedAttempt) {
	stage := func(a indexedAttempt) int {
		if a.Round == build.RoundFirst && a.Seat > 0 {
			return 1
		}
		if j.kindSeat(a) {
			return 2*int(a.Round) + 1
		}
		return 2 * int(a.Round)
	}
	if stage(before) > stage(a) {
		j.deviate(a.field("Round"), "a round no earlier than "+before.Round.String()+" (attempts are listed in the order of their assignment)", a.Round.String())
	}
	j.checkAfter(a.field("AssignedAt"), a.AssignedAt, "the previous attempt", before.AssignedAt)
}

// checkAssignedTogether checks that the attempts have the same assignment time, because one command assigned them all.
func (j *judge) checkAssignedTogether(list []indexedAttempt) {
	for _, a := range list {
		expect(j, a.field("AssignedAt"), list[0].AssignedAt, a.AssignedAt)
	}
}

// checkAttempt checks the state, times and opening of a single attempt.
func (j *judge) checkAttempt(a indexedAttempt) {
	switch a.State {
	case build.AttemptCommitted, build.AttemptOpened, build.AttemptMismatched, build.AttemptSilent, build.AttemptReleased:
	case build.AttemptLimited:
		if !j.has(build.RuleLimitedRunsSetAside) || a.Round != build.RoundFirst || a.Seat == 0 || !a.limited() {
			j.deviate(a.field("State"), "another state, because only a validator whose run hit a limit can have the state \"limited\" (since rules version 6)", stateName(a.State))
		}
	default:
		j.deviate(a.field("State"), "a final state, because the build has settled", stateName(a.State))
	}
	if a.State != build.AttemptSilent || !j.has(build.RuleSilentTriedAgain) {
		expect(j, a.field("GaveUp"), false, a.GaveUp)
	}
	expect(j, a.field("Hold"), [32]byte{}, a.Hold)
	expect(j, a.field("Lodged"), 0, len(a.Lodged))
	if a.committed() {
		if a.Commitment == ([32]byte{}) {
			j.deviate(a.field("Commitment"), "a commitment", "none")
		}
	} else {
		expect(j, a.field("Commitment"), [32]byte{}, a.Commitment)
		expect(j, a.field("CommittedAt"), 0, a.CommittedAt)
		expect(j, a.field("Class"), "", a.Class)
	}
	if a.opened() || a.State == build.AttemptLimited {
		j.checkOpening(a)
	}
	if !a.opened() {
		expect(j, a.field("Stored"), false, a.Stored)
		expect(j, a.field("UploadTried"), false, a.UploadTried)
	}
	if a.Round == build.RoundRecheck {
		expect(j, a.field("Stored"), false, a.Stored)
		expect(j, a.field("UploadTried"), false, a.UploadTried)
	}
}

// checkOpening checks that an attempt's commitment matches its revealed values: H("commit" ‖ cluster ‖ result digest ‖ worker ‖ build ‖ nonce). The
// optional values (findings, row digests, side outputs, work, warm flag, times) are first hashed into the nonce.
func (j *judge) checkOpening(a indexedAttempt) {
	o := &a.Opening
	nonce := o.Nonce
	if f := o.Findings; f != (build.Findings{}) {
		nonce = wire.NewHasher("findings").Fixed(nonce).U64(uint64(f.Finding)).U64(uint64(f.Tried)).U64(uint64(f.Broke)).Sum()
	}
	if len(o.Rows) > 0 {
		h := wire.NewHasher("rows").Fixed(nonce).U64(uint64(len(o.Rows)))
		for _, d := range o.Rows {
			h = h.Fixed(d)
		}
		nonce = h.Sum()
		if !j.has(build.RuleRowsCompared) {
			j.deviatef(a.field("Opening.Rows"), "no row digests before rules version 9", "%d", len(o.Rows))
		}
	}
	if o.Annex.Bytes > 0 {
		nonce = wire.NewHasher("annex").Fixed(nonce).Var(wire.Encode(&o.Annex)).Sum()
		if !j.has(build.RuleAnnex) {
			j.deviatef(a.field("Opening.Annex"), "no side outputs before rules version 9", "%d bytes", o.Annex.Bytes)
		}
	}
	if w := o.Work; w != (build.Work{}) {
		nonce = wire.NewHasher("work").Fixed(nonce).U64(uint64(w.Millis)).Fixed(w.Salted).Sum()
		if w.Millis > 0 && !j.has(build.RuleDeclaredSize) || w.Salted != ([32]byte{}) && !j.has(build.RuleSaltedOutputs) {
			j.deviate(a.field("Opening.Work"), "neither a time nor a salted digest before rules version 9", "a time or a salted digest")
		}
	}
	if o.Warm {
		nonce = wire.NewHasher("warm").Fixed(nonce).Sum()
		expect(j, a.field("Opening.Warm"), j.has(build.RuleWarmBuilds), o.Warm)
	}
	if o.StartedWallMillis != 0 || o.FinishedWallMillis != 0 {
		nonce = wire.NewHasher("measured").Fixed(nonce).I64(o.StartedWallMillis).I64(o.FinishedWallMillis).Sum()
	}
	want := wire.NewHasher("commit").Fixed(j.t.Cluster).Fixed(a.result()).Fixed(a.Worker).Fixed(j.b.ID).Fixed(nonce).Sum()
	expect(j, a.field("Commitment"), want, a.Commitment)
	if len(o.Signature) == 0 {
		j.notProven("that %s attested its result: the worker revealed the result without a signature", j.who(a.Worker))
	}
}

func (j *judge) openings() (n int) {
	for i := range j.b.Attempts {
		if s := j.b.Attempts[i].State; s == build.AttemptOpened || s == build.AttemptLimited {
			n++
		}
	}
	return n
}

func (j *judge) who(id [32]byte) string {
	for i := range j.t.Parties {
		if p := &j.t.Parties[i]; p.ID == id && p.Name != "" {
			return fmt.Sprintf("%q", p.Name)
		}
	}
	return show(id)[:16]
}
