package client

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/internal/assurance"
	"gavel/internal/bazel/resultcheck"
	"gavel/internal/proof/check"
	"gavel/internal/proof/gather"
	"gavel/internal/proof/lineage"
	"gavel/internal/protocol/lineageclient"
	"gavel/raftfsm/build"
	"gavel/verify/dossier"
)

// Each form of the check only lists results. Package resultcheck judges them, and this file turns its findings into a Confirmed.

// inputTimeout is how long a check waits for the verdict of an unfinished build that has rebuilt one of the input
// files.
const inputTimeout = 2 * time.Minute

// checkList collects the results that package resultcheck is to check (a resultcheck.Question), plus details that only the Confirmed
// report needs.
type checkList struct {
	resultcheck.Question
	origins []origin                  // of each answer
	uploads []*gavelv1.UploadedResult // of each upload
	omitted error                     // why a result is not listed
	// ofInvocation says that the list has exactly the results that the given runs of Bazel received. Only then may a flaky
	// test pass the check.
	ofInvocation bool
}

// origin records the build or the direct answer from which a checked result came. Each field may be nil.
type origin struct {
	view   *gavelv1.Build
	direct *DirectAnswer
}

func directAnswer(name string, worker, action, manifest, signature []byte) *DirectAnswer {
	return &DirectAnswer{
		Worker: name, WorkerID: hex.EncodeToString(worker), Action: hex.EncodeToString(action),
		Manifest: hex.EncodeToString(manifest), Signature: hex.EncodeToString(signature),
	}
}

func (l *checkList) add(a resultcheck.Answer, from origin) {
	l.Answers = append(l.Answers, a)
	l.origins = append(l.origins, from)
}

func (l *checkList) omit(why error) { l.omitted = cmp.Or(l.omitted, why) }

// omitIfUnpriced records that b cannot be checked if the farm has not set its price yet. Such a build is not in the
// transparency log, so it has no evidence.
func (l *checkList) omitIfUnpriced(b *givenBuild) {
	if b.State == build.Pricing.String() {
		l.omit(fmt.Errorf("build %s cannot be checked yet: the farm must first set its price and add it to the transparency log", shortBuild(b.Build)))
	}
}

func (f *Farm) evidence() resultcheck.Farm {
	return &lineageclient.Farm{Client: f.Client, Timeout: inputTimeout}
}

// checker returns a function that checks the farm's evidence in the same way as gavel verify FILE.
func (f *Farm) checker() gather.Checker {
	cluster := build.ID(f.Cluster())
	o := check.Options{Cluster: &cluster, Trust: dossier.Trust{Recoveries: []build.ID{f.Rosters().RecoveryID(cluster)}}} // the user has accepted this recovery
	o.Trust.AllowTrial = f.usersTrust().AcceptsTrial(cluster)
	return func(p *lineage.Proof) (map[lineage.Step]lineage.Checked, error) { return check.Steps(p, o) }
}

// newConfirmed returns a report that says only what the user's trust makes of this farm.
func (f *Farm) newConfirmed(info *gavelv1.InfoResponse) *Confirmed {
	trust := f.usersTrust()
	return &Confirmed{Early: info.Early, Unnamed: !trust.Names(f.Cluster()), Trial: info.Simulated && !trust.AcceptsTrial(f.Cluster()), Fallen: []Fallen{}}
}

// judge checks the listed results with resultcheck.Judge, and adds the findings to out.
func (l *checkList) judge(ctx context.Context, farm resultcheck.Farm, checker gather.Checker, out *Confirmed) error {
	l.Runfiles = check.RunfilesOfWorkspace()
	report, err := resultcheck.Judge(ctx, farm, checker, &l.Question)
	if err != nil {
		return err
	}
	origins := map[*resultcheck.Answer]origin{}
	for i := range l.Answers {
		origins[&l.Answers[i]] = l.origins[i]
	}
	uploads := map[*resultcheck.Upload]*gavelv1.UploadedResult{}
	for i := range l.Uploads {
		uploads[&l.Uploads[i]] = l.uploads[i]
	}
	out.Fallen = []Fallen{}
	for _, f := range report.Findings {
		if f.Upload != nil {
			out.addUpload(uploads[f.Upload], f.Target)
		} else {
			out.addFinding(f, origins[f.Answer], l.ofInvocation)
		}
	}
	out.Unchecked = len(out.NotReproducible)
	out.Unexplained = report.Unexplained
	out.Logs = report.Logs
	out.Count = report.Count
	for worker, builds := range report.Outvoted {
		var ids []string
		for _, id := range builds {
			ids = append(ids, hex.EncodeToString(id[:]))
		}
		out.addOutvoted(worker, ids)
	}
	for _, err := range append([]error{l.omitted}, report.Incomplete...) {
		switch {
		case err == nil:
		case out.Unfollowed == "":
			out.Unfollowed = refusal.Plain(err).Error()
		default:
			out.AlsoUnfollowed = append(out.AlsoUnfollowed, refusal.Plain(err).Error())
		}
	}
	if s := l.Shipment; s != nil {
		out.Shipped = &Shipped{
			Files: s.Files(), Tests: s.Tests(), Commands: report.Commands, Written: s.Written(), Unread: s.Unread(), Uncompared: report.Uncompared,
			Flags: report.Repair.Flags, Ask: report.Repair.Ask, Rebuild: report.Repair.Rebuild, SystemLinks: s.SystemLinks(),
		}
		for _, target := range s.Accepted() {
			out.Shipped.Accepted = append(out.Shipped.Accepted, AcceptedTarget{target, report.Excused[target]})
		}
	}
	return nil
}

func (c *Confirmed) addUpload(u *gavelv1.UploadedResult, target string) {
	u.Target = target
	if u.Differs != "" {
		c.Fallen = append(c.Fallen, withdrawnUpload(u))
	} else {
		c.Uploads = append(c.Uploads, usedUpload(u))
	}
}

func (c *Confirmed) addFinding(f resultcheck.Finding, from origin, mayBeFlaky bool) {
	x := unconfirmed(f)
	switch {
	case f.Kind == resultcheck.Refuted:
		c.Fallen = append(c.Fallen, fallen(f, x, from))
	case f.With != "", f.Kind == resultcheck.Weak, f.Kind == resultcheck.Local, f.Kind == resultcheck.Outdated, f.Kind == resultcheck.Log:
		c.NotRebuilt = append(c.NotRebuilt, x)
	case f.Kind == resultcheck.Once:
		c.TestsOnce++
	case f.Kind == resultcheck.Flaky && mayBeFlaky:
		c.addFlaky(x, f.Outvoted)
	case f.Kind == resultcheck.Flaky && f.Lacks == nil && !f.Outvoted: // the verdict confirms the status
	default:
		c.NotReproducible = append(c.NotReproducible, x)
	}
}

func unconfirmed(f resultcheck.Finding) Unconfirmed {
	x := Unconfirmed{Action: lineage.Alone, Command: []string{}, Outputs: append([]string{}, f.Outputs...), With: f.With, Target: f.Target}
	if s := f.Step; s != nil {
		x.Action = s.Row
		x.Command = append(x.Command, s.Recipe.Argv...)
		x.Warm = s.Assurance.Warm && f.With == ""
		if s.Build != (build.ID{}) {
			x.Build = hex.EncodeToString(s.Build[:])
		}
		if s.Recipe.Test && x.Target != "" {
			x.Outputs = []string{} // the target names a test better than its outputs do, which are only reports
		}
	}
	x.Cause, x.Why = causeOf(f)
	return x
}

func causeOf(f resultcheck.Finding) (cause, why string) {
	switch {
	case f.Kind == resultcheck.Local:
		return CauseLocal, cmp.Or(f.Why, "no worker made it")
	case f.Kind == resultcheck.Outdated:
		return CauseOutdated, cmp.Or(f.Why, "it is old")
	case f.Kind == resultcheck.Log:
		return CauseLog, cmp.Or(f.Why, "it is a declared log, which no other machine compares")
	case f.Kind == resultcheck.NotReproducible, f.Kind == resultcheck.Flaky:
		return CauseNotReproducible, "its result differs from build to build"
	case errors.Is(f.Lacks, assurance.ErrNotRebuilt):
		return CauseUnsampled, "nobody built it again"
	case errors.Is(f.Lacks, assurance.ErrWarm):
		return CauseWarm, "it was only built warm"
	case errors.Is(f.Lacks, assurance.ErrTooFew):
		return CauseTooFew, f.Lacks.Error()
	case f.Lacks != nil:
		return CauseOther, f.Lacks.Error()
	}
	return CauseOther, "no other machine has confirmed it"
}

func fallen(f resultcheck.Finding, x Unconfirmed, from origin) Fallen {
	out := Fallen{
		Build: x.Build, Action: x.Action, Command: x.Command, Outputs: x.Outputs, Target: x.Target, With: f.With, Warm: x.Warm, Why: f.Why,
		Verdict: cmp.Or(from.view.GetVerdict(), f.Step.Verdict), WithdrawnBy: hex.EncodeToString(from.view.GetWithdrawnBy()),
	}
	if f.With != "" {
		return out
	}
	out.Direct = from.direct
	if f.Step.Recipe.Test && f.Outvoted && f.Step.Assurance.Failed {
		out.Why = "Bazel was told early that the test passed, and the verdict is that it failed"
	}
	return out
}

// addFlaky adds a test to c.Flaky, unless the test's target is already listed.
func (c *Confirmed) addFlaky(x Unconfirmed, outvoted bool) {
	at := slices.IndexFunc(c.Flaky, func(y Unconfirmed) bool {
		return y.Target == x.Target && (x.Target != "" || slices.Equal(x.Outputs, y.Outputs))
	})
	if at < 0 {
		at = len(c.Flaky)
		c.Flaky = append(c.Flaky, x)
	}
	c.Flaky[at].Outvoted = c.Flaky[at].Outvoted || outvoted
}
