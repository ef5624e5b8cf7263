package verifying

import (
	"cmp"
	"errors"
	"strings"

	"gavel/internal/assurance"
	"gavel/internal/proof/check"
	"gavel/internal/proof/cirun"
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
)

// Validators is the minimum number of machines that must rebuild each job.
const Validators = 2

// checkTerms calls the function `wrong` if a build is not trustworthy enough for a release. That is so if the requester
// chose the builder or weakened the verification, for example by sampling. It is also so if the result is disputed, or
// if too few machines confirmed it.
func checkTerms(step *check.Step, t *build.Terms, pool string, wrong func(format string, args ...any)) {
	order := assurance.Strict()
	order.Validators, order.Confirmations, order.Pool = Validators, check.ReleaseConfirmations, pool
	switch err := step.Assurance.Meets(order); {
	case t.Builder != build.ID{} || t.Kind != "" || t.Provisional:
		wrong("was requested with a chosen builder, a chosen kind of machine or a provisional result. A release allows none of these")
	case len(t.Warm) > 0:
		wrong("was requested with warm directories, but a release must be built without them")
	case t.SamplePPM != draw.PPM:
		wrong("was requested with sampling, so it had only a chance of being validated. A release must always be validated")
	case errors.Is(err, assurance.ErrTooFew) && len(step.Dissenters) > 0:
		wrong("is disputed: %s got another result, and too few workers confirm this one. A release needs %d confirmations besides the first result, but this job has %d", strings.Join(step.Dissenters, " and "), order.Confirmations, step.Confirmations)
	case err != nil && !errors.Is(err, assurance.ErrFailed): // ErrFailed is skipped, because package check already reports failed jobs
		wrong("is not verified well enough for a release: %v", err)
	}
}

// checkOrderer checks who ordered a build. The requester must be the account that the user, or else the commit, names. If neither names an account,
// the requester must be a CI job of the commit's repository and workflow.
func (q *inquiry) checkOrderer(b *build.Build, wrong func(format string, args ...any)) {
	if account := cmp.Or(q.Account, q.commit.Account); account != (build.ID{}) {
		if b.Requester != account {
			wrong("was requested by the account %x, but the release's account is %x", b.Requester, account)
		}
		return
	}
	run, err := cirun.Read(q.proof.Release.Run)
	if err != nil || run.Digest() != b.Job || run.Account != b.Requester {
		wrong("was requested by the account %x, but the proof does not show that a CI job of %s owned that account", b.Requester, q.commit.Repository)
		return
	}
	q.report.Release.CIJob = run.String()
	if err := run.Released(q.commit.Repository, q.commit.Workflow, q.commit.Tag, q.commit.ID); err != nil {
		wrong("was requested by a CI job that %v", err)
	}
}
