package transcript

import (
	"gavel/internal/assurance"
	"gavel/internal/base/plural"
	"gavel/raftfsm/build"
)

// Agreement describes a worker whose run produced the delivered result.
type Agreement struct {
	Worker                    [32]byte
	Name, Operator, Machine   string
	Domain                    string
	Builder, Panel            bool
	StartedWall, FinishedWall int64 // by the worker's clock, in Unix milliseconds
}

// Facts are the data about a build that a verification policy needs. They are copied from the record, so they cannot be
// trusted if the report has violations.
type Facts struct {
	Cluster, Build, Transcript [32]byte
	Pool                       string
	Lane                       build.Lane
	Requester                  [32]byte
	RequesterOperator          string
	ActionDigest               [32]byte
	Platform                   string
	Verdict                    build.State
	Reason                     string
	Delivers                   bool
	Delivered                  [32]byte // the result digest
	Validators                 int      // k, the number of validators requested
	Seats, PanelSeats          int      // validators and panel members that opened a result
	DomainKind                 build.Domain
	Eligible                   int // the independent parties that could serve the build; once validators are drawn, only those that could take a seat, and the builder's
	// Draw describes the set of parties from which the validators were drawn. It determines whether the builder could have
	// chosen them.
	Draw assurance.Draw
	// Agreed lists the workers that got the delivered result, in the order builder, validators, panel.
	Agreed []Agreement
	// Domains and Operators count the distinct independent parties and operators in Agreed.
	Domains, Operators int
	Winner             [32]byte // the builder's id; zero if the build has no builder
	Sampling           build.Sampling
	SamplePPM          uint32
	Vary               build.Dimensions // the aspects of the environment that validators varied
	Draws              []build.DrawProof
	Simulated          bool
	WallMillis         int64 // the leader's clock at settlement, in Unix milliseconds; for information only
	Expected           []build.Expected
	Contest            *build.Contest // set only for a challenge
	Paid               int64          // the builder's pay in micro-credits; negative if the builder had to pay
}

func (j *judge) facts() {
	t, b := j.t, j.b
	f := Facts{
		Cluster: t.Cluster, Build: b.ID, Transcript: j.report.Facts.Transcript, Pool: t.Pool.Name, Lane: t.Pool.Lane, Requester: b.Requester,
		RequesterOperator: b.Operator, ActionDigest: b.Terms.ActionDigest, Platform: b.Terms.Platform, Verdict: b.Verdict, Reason: b.Reason,
		Delivers: b.Delivers, Delivered: b.Delivered, Validators: int(b.Terms.Validators), DomainKind: t.Pool.Domain, Eligible: int(b.Domains),
		Sampling: b.Sampling, SamplePPM: b.Terms.SamplePPM, Vary: b.Terms.Vary, Simulated: t.Simulated, WallMillis: t.WallMillis,
		Expected: b.Terms.Expect, Paid: int64(b.Payment), Draws: b.Draws, Contest: b.Contest,
	}
	f.Draw = j.draw()
	if f.Draw.Parties > 0 {
		f.Eligible = f.Draw.Others + 1
	}
	domains, operators := map[string]bool{}, map[string]bool{}
	for i := range b.Attempts {
		a := indexedAttempt{&b.Attempts[i], i}
		if a.Round == build.RoundRecheck || !a.opened() {
			continue
		}
		builder := j.attempts.winner != nil && j.attempts.winner.index == i
		switch {
		case a.Round == build.RoundPanel:
			f.PanelSeats++
		case !builder:
			f.Seats++
		}
		if !b.Delivers || a.result() != b.Delivered || j.ending.slashed[i] || a.LackedBytes {
			continue
		}
		agreed := Agreement{
			Worker: a.Worker, Domain: a.Domain, Builder: builder, Panel: a.Round == build.RoundPanel,
			StartedWall: a.Opening.StartedWallMillis, FinishedWall: a.Opening.FinishedWallMillis,
		}
		if p, ok := t.Party(a.Worker); ok {
			agreed.Name, agreed.Operator, agreed.Machine = p.Name, p.Operator, p.Machine
		}
		f.Agreed = append(f.Agreed, agreed)
		domains[a.Domain], operators[agreed.Operator] = true, true
	}
	f.Domains, f.Operators = len(domains), len(operators)
	if w := j.attempts.winner; w != nil {
		f.Winner = w.Worker
	}
	j.report.Facts = f
}

// noteLimits adds notes to the report about the facts that one build's record cannot show.
func (j *judge) noteLimits() {
	b := j.b
	j.noteEarlierAuctions()
	if len(b.Bids)+len(b.Attempts) > 0 {
		j.notChecked("that the recorded bids and commitments are the ones that the workers sent, and that none was left out: only an audit of the log can check this")
	}
	if len(b.Passed) > 0 {
		j.notChecked("that the %s sent by the workers themselves: only an audit of the log can check this", plural.Of(len(b.Passed), "recorded pass was", "recorded passes were"))
	}
	j.notChecked("that the list of eligible workers is complete: it must have every worker that was registered, was online and had enough stake at that time")
	if b.Operator != "" || j.operators[b.Requester] != "" {
		j.notChecked("that the requester belonged to operator %q when it submitted the build", b.Operator)
	}
	j.notChecked("that the recorded times are right: only their order was checked. An audit of the log checks them against the farm's clock")
	j.notProven("that a result is harmless, or that its provenance statements are signed: those signatures are in the bundles, not in the transcript")
	if j.t.Simulated {
		j.notProven("that the workers are independent: one machine runs all of them (simulated)")
	}
	if len(j.t.Coordinators) == 1 {
		j.notProven("that the draws were unpredictable: the farm has only one coordinator, which can compute them in advance")
	}
}
