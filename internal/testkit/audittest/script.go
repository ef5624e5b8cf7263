package audittest

import (
	"cmp"
	"fmt"

	"gavel/internal/proof/cirun"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// Script is a build whose action and results a test chooses.
type Script struct {
	Action     build.ID
	Validators uint32             // 0 for a build that is not sampled
	Priced     bool               // in the spot pool, which has workers to spare for a challenge
	By         *Party             // who orders it; by default the first requester
	Change     func(*build.Terms) // may be nil
	// Result returns what one run gives. builder says that it is the builder's first run.
	Result func(builder bool) Result
}

// Result is what a run of a script gives. Only a shift has Ends, and Rows only under rules that compare them.
type Result struct {
	Manifest *build.Manifest
	Rows     []build.ID
	Ends     []byte
}

// NewScripted returns a world with the newest rules and no builds.
func NewScripted() (*World, error) { return NewScriptedAs("") }

// NewScriptedAs is NewScripted for a farm with another name, and so with another id.
func NewScriptedAs(name string) (*World, error) { return newScripted(Options{name: name, real: true}) }

// NewTrial is NewScripted for a trial farm.
func NewTrial() (*World, error) { return newScripted(Options{}) }

func newScripted(o Options) (*World, error) {
	w, err := begin(o, 3)
	if err == nil {
		w.register()
		w.switchRules()
	}
	return w, err
}

// ShareHost has all workers report the same computer.
func (w *World) ShareHost() {
	for _, k := range w.workers {
		w.send(w.command(k.Party, build.TypeHost, &build.NameHost{Host: 7}))
	}
}

// Build submits a script, and returns when its build is settled and certified.
func (w *World) Build(s Script) (raftfsm.ID, error) {
	p := &plan{kind: plain, order: len(w.orders), pool: poolHouse, script: &s}
	if s.Priced {
		p.pool = poolSpot
	}
	if s.Validators == 0 {
		p.kind = unsampled
	}
	t := w.terms(p)
	t.ActionDigest, t.Validators = s.Action, max(1, s.Validators)
	if s.Change != nil {
		s.Change(&t)
	}
	out := w.send(w.command(cmp.Or(s.By, w.Requesters[0]), build.TypeSubmit, &build.Submit{Terms: t}))[0]
	if out.Code != build.Done {
		return raftfsm.ID{}, fmt.Errorf("submitting a script: %s", out.Detail)
	}
	w.plans[out.Subject], w.orders[out.Subject] = p, p.order
	return out.Subject, w.finish(out.Subject)
}

// StartJob opens the account of a CI job with the claims of run, and writes that account into run.
func StartJob(w *World, run *cirun.Run) (*Party, error) {
	job := newParty(fmt.Sprint("job-", len(w.Entries)))
	rule := build.CIRule{
		Name: job.Name, System: build.GitHub, Issuer: "https://issuer.example", Repository: "acme/app", Refs: []string{"refs/tags/*"}, PullRequests: true,
		Payer: w.Requesters[0].ID, LifeMillis: 3_600_000,
	}
	w.tick(stepMillis) // the farm learns the time of day
	run.Account = job.ID
	start := &build.StartJob{TokenUse: build.TokenUse{Key: job.PKIX, Token: job.ID, ExpiresWallMillis: w.clock + 60_000}, Rule: rule.ID(), Isolated: run.Isolated, Run: run.Digest()}
	for _, c := range w.Coordinators {
		start.Vouches = append(start.Vouches, build.Vouch{Coordinator: c.ID, Signature: c.sign(start.VouchBytes(w.Cluster))})
	}
	for _, out := range w.send(w.command(w.Admin, build.TypeCIRule, &build.ChangeCIRule{Rule: rule}), w.command(w.Coordinators[0], build.TypeStartJob, start)) {
		if out.Code != build.Done {
			return nil, fmt.Errorf("starting a job: %s", out.Detail)
		}
	}
	w.byID[job.ID] = job
	return job, nil
}

// finish plays all participants until no build is under way, and ends the epoch.
func (w *World) finish(id raftfsm.ID) error {
	for range maxRounds {
		w.send(append(w.coordinators(), w.working()...)...)
		w.count()
		if len(w.state().Live()) == 0 && len(w.state().Demands()) == 0 {
			w.tick(w.Genesis.Params.EpochMillis)
			return nil
		}
		w.tick(stepMillis)
	}
	return fmt.Errorf("build %x is still under way", id[:4])
}

// scripted returns a run's manifest and row digests.
func (w *World) scripted(s *Script, a *build.Attempt) (*build.Manifest, []build.ID) {
	r := s.Result(a.Round == build.RoundFirst && a.Seat == 0)
	content := r.Manifest.Summarise().Content
	w.Manifests[content], w.rowEnds[content] = r.Manifest, r.Ends
	return r.Manifest, r.Rows
}
