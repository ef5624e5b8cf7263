package check

import (
	"errors"
	"fmt"
	"strings"

	"gavel/internal/assurance"
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
	"gavel/raftfsm/wire"
)

// demandReleaseTerms adds a failure for each job whose build is not trustworthy enough for a release. These demands need
// no commit, so they hold for a reader without a clone too. The callback `job` names the job of a build.
func (q *inquiry) demandReleaseTerms(job func(build.ID) string) {
	for _, b := range q.proof.Builds {
		var t build.Transcript
		if err := wire.Decode(b.Transcript, &t); err != nil {
			q.report.Fail("%s has no valid transcript: %v", job(b.ID), err)
			continue
		}
		for i := range q.report.Steps {
			if s := &q.report.Steps[i]; s.Build == b.ID {
				if why := unfitForRelease(s, &t.Build.Terms); why != "" {
					q.report.Fail("%s %s", job(b.ID), why)
				}
			}
		}
	}
}

// unfitForRelease says why a release cannot rest on a step, or returns "". It cannot if the requester chose the builder or
// weakened the verification, for example by sampling. Nor can it if the result is disputed, or if too few machines
// confirmed it.
func unfitForRelease(s *Step, t *build.Terms) string {
	order := assurance.Strict()
	order.Validators = ReleaseConfirmations
	order.Confirmations = ReleaseConfirmations
	switch err := s.Assurance.Meets(order); {
	case t.Builder != build.ID{} || t.Kind != "" || t.Provisional:
		return "was requested with a chosen builder, a chosen kind of machine or a provisional result. A release allows none of these"
	case len(t.Warm) > 0:
		return "was requested with warm directories, but a release must be built without them"
	case t.SamplePPM != draw.PPM:
		return "was requested with sampling, so it had only a chance of being validated. A release must always be validated"
	case errors.Is(err, assurance.ErrTooFew) && len(s.Dissenters) > 0:
		return fmt.Sprintf("is disputed: %s got another result, and too few workers confirm this one. A release needs %d confirmations besides the first result, but this job has %d",
			quoteIfUnprintable(strings.Join(s.Dissenters, " and ")), order.Confirmations, s.Confirmations)
	case err != nil && !errors.Is(err, assurance.ErrFailed): // the step's fault says that its command failed
		return fmt.Sprintf("is not verified well enough for a release: %v", err)
	}
	return ""
}
