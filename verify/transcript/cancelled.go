package transcript

import "gavel/raftfsm/build"

// stopped reports whether the build was cancelled while a builder had it, PROTOCOL section 7.2.
func (j *judge) stopped() bool {
	w := j.attempts.winner
	return j.has(build.RuleCancelRunning) && w != nil && w.State == build.AttemptReleased
}

// checkCancelled checks the end of a build whose builder was stopped.
func (j *judge) checkCancelled() {
	j.checkUncommitted()
	expect(j, "Build.Seal", 0, j.b.Seal)
	j.ending.among = []build.State{build.Cancelled}
}

// finished returns the time at which the builder's work ended.
func (j *judge) finished(w indexedAttempt) int64 {
	if j.stopped() {
		return j.b.VerdictAt
	}
	return w.CommittedAt
}
