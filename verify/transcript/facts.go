package transcript

import (
	"gavel/raftfsm/build"
)

// Agreement is a participant whose build gave the delivered result.
type Agreement struct {
	Worker                    [32]byte
	Name, Operator, Machine   string
	Domain                    string
	Builder, Panel            bool
	StartedWall, FinishedWall int64 // its own clock, milliseconds since 1970
}

// Facts are the data that a policy needs. They are the record's, and mean nothing if there are
// deviations.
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
	Validators                 int      // k, the number demanded
	Seats, PanelSeats          int      // seats that opened a result: in the first round without the builder, and in the panel
	DomainKind                 build.Domain
	Eligible                   int // N: independent domains that could serve the build
	// Agreed are the participants with the delivered result: the builder, if it has it, then seats
	// and panel.
	Agreed []Agreement
	// Domains and Operators are the numbers of distinct ones among Agreed.
	Domains, Operators int
	Winner             [32]byte // the builder; zero where nobody built
	Sampling           build.Sampling
	SamplePPM          uint32
	Vary               build.Dimensions // what validators varied in the environment
	Draws              []build.DrawProof
	Simulated          bool
	WallMillis         int64 // the leader's clock at settlement, milliseconds since 1970; informative
	Expected           []build.Expected
	Contest            *build.Contest // only for a challenge
	Paid               int64          // to the builder, in micro-credits; negative if the builder paid
}

// facts collects the facts from the record.
func (j *judge) facts() {
	t, b := j.t, j.b
	f := Facts{
		Cluster: t.Cluster, Build: b.ID, Transcript: j.report.Facts.Transcript, Pool: t.Pool.Name, Lane: t.Pool.Lane, Requester: b.Requester,
		RequesterOperator: b.Operator, ActionDigest: b.Terms.ActionDigest, Platform: b.Terms.Platform, Verdict: b.Verdict, Reason: b.Reason,
		Delivers: b.Delivers, Delivered: b.Delivered, Validators: int(b.Terms.Validators), DomainKind: t.Pool.Domain, Eligible: int(b.Domains),
		Sampling: b.Sampling, SamplePPM: b.Terms.SamplePPM, Vary: b.Terms.Vary, Simulated: t.Simulated, WallMillis: t.WallMillis,
		Expected: b.Terms.Expect, Paid: int64(b.Payment), Draws: b.Draws, Contest: b.Contest,
	}
	domains, operators := map[string]bool{}, map[string]bool{}
	for i := range b.Attempts {
		a := at{&b.Attempts[i], i}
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

// remarks lists what the record of one build cannot show.
func (j *judge) remarks() {
	b := j.b
	j.earlier()
	if len(b.Bids)+len(b.Attempts) > 0 {
		j.notChecked("that bids and commitments are those that their authors sent, and that none was left out: the log has the signed commands")
	}
	j.notChecked("that the eligible set lists every worker that was registered, present and had enough stake when the set was fixed")
	if b.Operator != "" || j.operators[b.Requester] != "" {
		j.notChecked("that the requester belonged to operator %q when it submitted", b.Operator)
	}
	j.notChecked("the farm times: only their order was checked; the log has the ticks")
	j.notProven("that a result is harmless, or that its provenance statements are signed: the bundles show the latter")
	if j.t.Simulated {
		j.notProven("that the workers are independent: one machine plays all of them (simulated)")
	}
	if len(j.t.Coordinators) == 1 {
		j.notProven("that the only coordinator could not predict draws: they can be verified, but it can know them before")
	}
}
