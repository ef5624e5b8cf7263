package build

// ReasonStranded is the Reason of a build that Strand has ended. It is part of the protocol: records
// of all rules have a reason, and builds of all rules can be stranded.
const ReasonStranded = "too few of the coordinators that the build began with are left: nothing is charged, submit it again"

// Stranded says that the build ended because its coordinators were replaced and stopped answering.
func (b *Build) Stranded() bool { return b.Reason == ReasonStranded }

// Strand ends a build that has no verdict and can get none, because its group key can no longer
// sign. Nobody pays or earns anything more. The record drops its draws, so that its transcript
// needs only the present group key; the log has them.
func (b *Build) Strand(e *Env) {
	b.Draws = nil
	for i := range b.Attempts {
		b.Attempts[i].Slashed = false
	}
	for i := range b.Penalties {
		b.void(e, &b.Penalties[i].Hold)
	}
	verdict := Failed
	if b.Contest != nil {
		verdict = Undecided
	}
	b.conclude(e, verdict, ReasonStranded)
}
