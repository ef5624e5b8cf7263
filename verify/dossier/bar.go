package dossier

import (
	"cmp"
	"fmt"

	"gavel/internal/base/shortid"
	"gavel/internal/proof/checkfailure"
	"gavel/internal/proof/headline"
	"gavel/internal/proof/requirement"
)

// This file holds a dossier's own build to the user's bar, and words the result.

// Confirmed reports whether the file passes a strict check. Unless the request was lax, it equals [Report.Verified].
func (r *Report) Confirmed() bool {
	return r.Verified() && r.Assurance != nil && r.Assurance.Lacks == "" && r.FarmNamed && r.ruling.TooFew == nil
}

// Headline returns the words that precede the file's name in a report's first line, with the report's gravest caveats.
func (r *Report) Headline() string {
	switch {
	case r.Verdict() == requirement.Unconfirmed:
		return checkfailure.ShortfallOf(r, r.Failures[0]).Refusal()
	case !r.Verified() || r.Assurance == nil:
		return headline.NotVerified
	}
	return headline.Facts{
		Bar: r.bar, TrialAllowed: r.trialAllowed, Doubt: r.doubt(), Unnamed: !r.FarmNamed, SHA256: r.SHA256, Count: r.Count,
		LastStepOnly: !r.stepsCounted, Uncompared: !r.compared, OfClaim: r.claimCaveats,
	}.String()
}

// doubt says why the evidence fails a strict check, or returns 0.
func (r *Report) doubt() headline.Shortfall {
	switch {
	case r.Assurance.Lacks != "":
		return cmp.Or(r.Assurance.brief, headline.Incomplete)
	case r.ruling.TooFew != nil:
		return headline.TooFew
	}
	return 0
}

// Weaken records why the file fails a strict check, for a reason found outside the dossier, such as an unchecked input.
// brief completes the headline "genuine, but …", and lacks is the reason as a full sentence. If the headline already
// has a reason, that reason stays. Weaken adds no failure.
func (r *Report) Weaken(brief headline.Shortfall, lacks string) {
	r.notProven("that the file is right: %s", lacks)
	if a := r.Assurance; a != nil && a.brief == 0 {
		a.brief, a.Lacks = brief, lacks
	}
}

// Compared records that the build's inputs equal the files of a commit.
func (r *Report) Compared(proven string, caveats ...string) {
	r.compared = true
	r.claimCaveats = caveats
	r.Proven = append(r.Proven, proven)
}

func (r *Report) fallShort(s headline.Shortfall, sentence string) {
	r.Failures = checkfailure.AddShortfall(r, r.Failures, s, sentence)
}

// holdToBar adds a failure for each demand of the user's bar that genuine evidence does not meet. Call it after Hold,
// because a policy can name the farm.
func (r *Report) holdToBar(t *Trust) {
	if !r.Verified() || r.Assurance == nil {
		return
	}
	cluster, _ := shortid.Whole(r.Cluster) // without a summary it is unknown, and names no farm
	r.trialAllowed = r.Simulated && t.AllowTrial && !t.Owns(cluster)
	if !r.bar.Counts() {
		return
	}
	if r.Assurance.brief == headline.FailedCommand && !r.bar.Lax {
		r.failAs(checkfailure.Disowned, "%s", r.Assurance.Lacks)
		return
	}
	if !r.FarmNamed && r.Cluster != "" {
		r.fallShort(headline.Unnamed, t.NotNamed().Error())
	}
	lacks := r.Assurance.Lacks != "" && !r.bar.Lax
	if lacks {
		r.fallShort(r.doubt(), r.Assurance.Lacks)
	}
	if r.missingPart != "" {
		r.fallShort(headline.Incomplete, r.missingPart)
	}
	switch {
	case r.ruling.TooFew == nil:
	case r.Simulated && r.Count.Shared > 0:
		r.fallShort(headline.Trial, ErrTrial.Error())
	case !lacks:
		r.fallShort(headline.TooFew, fmt.Sprintf("%v. %s", r.ruling.TooFew, buildAgain(r.bar)))
	}
}

// buildAgain is the advice for a weak build. Its attestations stay as they are, so the file needs those of the new build.
func buildAgain(b requirement.Bar) string {
	return "To build it again, run " + b.ConfirmCommand() + ". Then check the file with gavel verify FILE, or with a new proof"
}
