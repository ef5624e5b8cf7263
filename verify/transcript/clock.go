package transcript

import (
	"fmt"
	"slices"

	"gavel/raftfsm/build"
)

// checkTimes checks that the recorded farm times are in a possible order. Farm time advances with the leader's ticks, so only a
// replay of the log can check the values themselves.
func (j *judge) checkTimes() {
	b, p := j.b, &j.t.Params
	if d := b.Terms.DeadlineMillis - b.SubmittedAt; b.Contest == nil && (d <= 0 || d > p.MaxDeadlineMillis) {
		j.deviatef("Build.SubmittedAt", fmt.Sprintf("1 to %d ms before the deadline", p.MaxDeadlineMillis), "%d ms", d)
	}
	if j.t.Pool.Lane == build.LaneBatch && b.Contest == nil && b.Terms.DeadlineMillis < b.SubmittedAt+j.t.Pool.Batch.EpochMillis {
		j.deviatef("Build.SubmittedAt", "at least one epoch before the deadline", "%d", b.SubmittedAt)
	}
	j.checkAfter("Build.SubmittedAt", b.SubmittedAt, "the start of farm time", 0)
	if b.OpenedAt != 0 {
		j.checkAfter("Build.OpenedAt", b.OpenedAt, "the submission", b.SubmittedAt)
	}
	j.checkAfter("Build.VerdictAt", b.VerdictAt, "the submission", b.SubmittedAt)
	j.checkAfter("Build.VerdictAt", b.VerdictAt, "the start of bidding", b.OpenedAt)
	j.checkAfter("Build.SettledAt", b.SettledAt, "the verdict", b.VerdictAt)
	if !j.ending.delivers && !b.Posted {
		expect(j, "Build.SettledAt", b.VerdictAt, b.SettledAt)
	}
	if t := &b.Terms; t.Provisional && !(j.house && j.has(build.RuleIdleRebuilds)) {
		j.deviate("Build.Terms.Provisional", "false, because provisional answers exist only in private pools (since rules version 9)", "provisional")
	}
	j.awardTimes()
	var committed, started int64 // latest times in the first round
	for i := range b.Attempts {
		a := indexedAttempt{&b.Attempts[i], i}
		j.attemptTimes(a)
		if a.Round == build.RoundFirst {
			committed, started = max(committed, a.CommittedAt), max(started, a.StartedAt)
		}
	}
	for _, a := range j.attempts.rechecks {
		j.checkAfter(a.field("AssignedAt"), a.AssignedAt, "the first round's last commitment", committed)
	}
	j.checkAssignedTogether(j.attempts.rechecks)
	drawn := j.attempts.drawnSeats()
	j.checkAssignedTogether(drawn[:min(len(drawn), j.firstSeats())])
	first := 0
	for first < len(j.attempts.panel) && int64(j.attempts.panel[first].Seat) == int64(first)+1 {
		first++
	}
	j.checkAssignedTogether(j.attempts.panel[:first])
	var again int64
	for _, a := range j.attempts.rechecks {
		again = max(again, a.CommittedAt)
	}
	for _, a := range j.attempts.panel {
		if b.Contest != nil {
			continue
		}
		j.checkAfter(a.field("AssignedAt"), a.AssignedAt, "the earliest time for a panel (the first round's last start plus Params.PanelGapMillis)", started+p.PanelGapMillis)
		j.checkAfter(a.field("AssignedAt"), a.AssignedAt, "the last commitment of the first round and the rechecks", max(committed, again))
	}
	if w := j.attempts.winner; w != nil {
		for _, a := range j.attempts.seats {
			j.checkAfter(a.field("AssignedAt"), a.AssignedAt, "the builder's commitment", w.CommittedAt)
		}
	}
}

// checkAfter reports a violation in field if the time `at` is earlier than the time `before`. `what` names the event at `before`.
func (j *judge) checkAfter(field string, at int64, what string, before int64) {
	if at < before {
		j.deviatef(field, fmt.Sprintf("a time no earlier than %s (time %d)", what, before), "%d", at)
	}
}

// awardTimes checks Build.AwardedAt, Build.FirstAwardedAt and the times at which the builders were assigned.
func (j *judge) awardTimes() {
	b := j.b
	var last int64
	for _, a := range j.attempts.builders {
		j.checkAfter(a.field("AssignedAt"), a.AssignedAt, "the previous award", last)
		last = a.AssignedAt
	}
	expect(j, "Build.AwardedAt", last, b.AwardedAt)
	j.firstAward()
	for _, w := range j.awards {
		j.checkAfter(w.attempt.field("AssignedAt"), w.attempt.AssignedAt, "the end of bidding", j.biddingEnd())
	}
	if len(j.attempts.builders) > 0 && len(j.awards) == 0 && j.attempts.winner != nil {
		j.checkAfter(j.attempts.winner.field("AssignedAt"), last, "the time when the build was first offered to workers", b.OpenedAt)
	}
}

// firstAward checks Build.FirstAwardedAt, the time at which the last auction first gave the build to a worker. If that
// worker fails, the lateness of its replacement is measured from this time. If the last auction had no winner, the
// field must be 0 or the time at which an earlier builder was chosen.
func (j *judge) firstAward() {
	b := j.b
	earlier := map[int64]bool{}
	for _, a := range j.attempts.builders {
		// An award at exactly OpenedAt may belong to the previous auction: a replacement builder can get the build and drop it in the same
		// millisecond, which opens the next auction.
		ofEarlierAuction := a.AssignedAt == b.OpenedAt && j.attempts.builders[0].AssignedAt < b.OpenedAt && a.AssignedAt != b.FirstAwardedAt
		ofLastAuction := len(j.awards) > 0 && a.index >= j.awards[0].attempt.index // an early close allows an award at OpenedAt too
		if a.AssignedAt >= b.OpenedAt && a.AssignedAt > 0 && (ofLastAuction || !ofEarlierAuction) {
			expect(j, "Build.FirstAwardedAt", a.AssignedAt, b.FirstAwardedAt)
			return
		}
		earlier[a.AssignedAt] = true
	}
	if b.FirstAwardedAt != 0 && !earlier[b.FirstAwardedAt] {
		j.deviatef("Build.FirstAwardedAt", "the time of one of the awards, or 0", "%d", b.FirstAwardedAt)
	}
}

// attemptTimes checks the times of one attempt's assignment.
func (j *judge) attemptTimes(a indexedAttempt) {
	b, p := j.b, &j.t.Params
	j.checkAfter(a.field("AssignedAt"), a.AssignedAt, "the submission", b.SubmittedAt)
	if a.StartedAt != 0 {
		j.checkAfter(a.field("StartedAt"), a.StartedAt, "the assignment", a.AssignedAt)
		j.checkAfter("Build.VerdictAt", b.VerdictAt, "the start of the last run", a.StartedAt)
	}
	j.checkAfter("Build.VerdictAt", b.VerdictAt, "the last assignment", a.AssignedAt)
	if a.committed() {
		j.checkAfter(a.field("CommittedAt"), a.CommittedAt, "the start of the run", max(a.StartedAt, a.AssignedAt))
		j.checkAfter("Build.VerdictAt", b.VerdictAt, "the last commitment", a.CommittedAt)
	}
	j.checkAfter(a.field("LeaseUntil"), a.LeaseUntil, "the earliest timeout of the assignment", max(a.AssignedAt, a.StartedAt)+p.LeaseMillis)
	if a.committed() {
		j.checkAfter(a.field("LeaseUntil"), a.LeaseUntil, "the first millisecond after the commitment", a.CommittedAt+1)
	}
	expect(j, a.field("Deferred"), false, a.Deferred)
	if a.UploadTried {
		j.uploadTimes(a)
		return
	}
	builds := int64(1)
	if b.Terms.Vary != 0 && a.Round != build.RoundRecheck && a.Seat != 0 {
		builds = 15
	}
	if j.has(build.RuleGuiltNeedsRepeat) && a.Round == build.RoundRecheck {
		builds = 3
	}
	bound := builds*j.limit() + p.GraceMillis + megabytes(b.Terms.InputBytes)*p.MillisPerMB
	if a.StartedAt != 0 || a.committed() {
		added := int64(0) // extra time that heartbeats gave a worker that also ran other builds; less than the time from start to last heartbeat
		if j.has(build.RuleSeatsBeside) {
			added = max(0, min(a.BoundUntil-a.StartedAt-bound, a.LeaseUntil-p.LeaseMillis-a.StartedAt-1))
		}
		expect(j, a.field("BoundUntil"), a.StartedAt+bound+added, a.BoundUntil)
	} else if b.Terms.Provisional && a.Round == build.RoundFirst && a.Seat != 0 { // this validator may defer its run, and its time limit starts only afterwards
		j.checkAfter(a.field("BoundUntil"), a.BoundUntil, "the validator's assignment plus the time allowed for its run", a.AssignedAt+bound)
	} else if d := a.BoundUntil - a.AssignedAt; bound > 0 && (d < bound || d%bound != 0) {
		j.deviatef(a.field("BoundUntil"), fmt.Sprintf("a time that is a multiple of %d ms after the assignment at %d", bound, a.AssignedAt), "%d", a.BoundUntil)
	}
	if a.committed() {
		j.checkAfter(a.field("BoundUntil"), a.BoundUntil, "the first millisecond after the commitment", a.CommittedAt+1)
	}
}

// uploadTimes checks when a worker was asked to upload. The first worker is asked at the verdict, and each later one when
// the previous worker's time has run out.
func (j *judge) uploadTimes(a indexedAttempt) {
	asked, b := j.askedAt(a), j.b
	j.checkAfter(a.field("LeaseUntil"), a.LeaseUntil, "the earliest timeout of the upload request", asked+j.t.Params.LeaseMillis)
	if asked > b.SettledAt {
		j.deviatef(a.field("BoundUntil"), fmt.Sprintf("an upload request no later than the settlement at %d", b.SettledAt), "an upload deadline which implies that the request was made at %d", asked)
	}
	holders := j.holders()
	at := slices.IndexFunc(holders, func(h indexedAttempt) bool { return h.index == a.index })
	switch {
	case at == 0 && j.ending.delivers:
		expect(j, a.field("BoundUntil"), b.VerdictAt-asked+a.BoundUntil, a.BoundUntil)
	case at > 0 && j.house && j.has(build.RuleAttendance): // the previous worker may have left early, and a private pool has no fine for that
		j.checkAfter(a.field("BoundUntil"), asked, "the previous upload request (this compares request times, which are derived from BoundUntil)", j.askedAt(holders[at-1]))
	case at > 0:
		before := holders[at-1]
		j.checkAfter(a.field("BoundUntil"), asked, "the timeout of the previous upload request (the value checked is this request's time, derived from BoundUntil)", min(before.LeaseUntil, before.BoundUntil))
	}
	validated := !j.house && j.b.Sampling == build.SampledOut && !j.once() // validators are drawn if an unsampled build is not delivered
	if at == len(holders)-1 && j.has(build.RuleLastUploaderWaits) && !validated {
		j.checkAfter(a.field("LeaseUntil"), a.LeaseUntil, "the last uploader's time limit", a.BoundUntil)
	}
	if at == len(holders)-1 && !j.ending.delivers {
		j.checkAfter("Build.VerdictAt", b.VerdictAt, "the timeout of the last upload", min(a.LeaseUntil, a.BoundUntil))
	}
}

// askedAt returns when an attempt's worker was asked to upload: the upload's deadline minus the time allowed for it.
func (j *judge) askedAt(a indexedAttempt) int64 {
	p, s, x := &j.t.Params, &a.Opening.Summary, &a.Opening.Annex
	const maximum, maxOfAnnex = 4 << 30, 256 << 20
	annex := min(min(x.Bytes, maximum)+min(x.BlobBytes, maximum), maxOfAnnex)
	return a.BoundUntil - p.UploadMillis - megabytes(min(s.ManifestBytes, maximum)+min(s.OutputBytes, maximum)+annex)*p.MillisPerMB
}

// megabytes returns the size in MiB, rounded up.
func megabytes(n uint64) int64 { return int64((n + 1<<20 - 1) >> 20) }
