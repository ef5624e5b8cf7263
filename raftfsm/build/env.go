package build

import (
	"fmt"
	"slices"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
)

// Env is what a transition may use beside its build. While one command is applied, only
// the ledger and the workers change.
type Env struct {
	Cluster      ID
	Rules        Rules // for builds that begin now; a build keeps the rules under which it began
	LeaseMillis  int64 // for builds that begin now, as Build.LeaseMillis
	Now          int64 // farm milliseconds
	Params       *Params
	Pool         *Pool
	Ledger       *escrow.Ledger
	Treasury     ID
	Coordinators []Coordinator // the build's roster, sorted by id
	// Prices are those of Pool, Farm are the constants of the genesis, and PoolOf returns a build's pool with the build's prices.
	Prices Prices
	Farm   *Params
	PoolOf func(*Build) *Pool
	// Profile is the sandbox profile of builds that begin now, and Sandbox returns what a worker has stated.
	Profile Profile
	Sandbox func(worker ID) Sandbox
	// Worker returns a worker for changing it, or nil if there is none.
	Worker func(ID) *Worker
	// Peek returns a worker for reading only, or nil if there is none.
	Peek func(ID) *Worker
	// Workers returns the workers that serve the pool, sorted by id.
	Workers func() []*Worker
	// ByDomain returns them sorted by their domain in the pool, then by id. Without it Workers
	// is used, which is slower.
	ByDomain func() []*Worker
	// Market is the pool's market. Code that changes it must call Touch for its head, and
	// TouchPart for parts that have a record of their own.
	Market    *Market
	Touch     func()
	TouchPart func(part Part, name ID)
	// Operator returns the operator under which an account was admitted, or "".
	Operator func(account ID) string
	// Unbonding is how much of a worker's held stake is being withdrawn.
	Unbonding func(worker ID) escrow.Credits
	// PayingOut is how much of a worker's held credits is for its open payouts, and so is no stake. Nil stands for nothing.
	PayingOut func(worker ID) escrow.Credits
	// Reserved returns the workers that have a lease in any pool, running or to come.
	Reserved func() map[ID]bool
	// Owe notes that a worker owes an amount to the treasury, and Owed is what it owes. Nil
	// stands for nothing.
	Owe  func(worker ID, amount escrow.Credits)
	Owed func(worker ID) escrow.Credits
	// Accepts is the largest stake that a worker puts at risk for one build. Nil stands for
	// no limits.
	Accepts func(worker ID) escrow.Credits
	// Kind is what kind of machine a worker is, or "". Nil stands for a farm without kinds.
	Kind func(worker ID) string
	// Suspended says that a worker is suspended from the work of private pools. Nil stands for nobody.
	Suspended func(worker ID) bool
	// Gone says that a worker has said goodbye or missed a roll call, or that its record has expired. Nil stands for nobody.
	Gone func(worker ID) bool
	// Sickness is what a worker has last said of its health. Nil stands for healthy workers.
	Sickness func(worker ID) Sickness
	// Defer returns until when one more rebuild of a worker may wait for idle time, or false if the backlog
	// is full. Nil stands for no backlog.
	Defer func(worker ID) (until int64, ok bool)
	// Outlook returns which workers the pool may get. Nil stands for none.
	Outlook func() Outlook
	// census caches the result of counted for the life of the Env.
	census *Census
	// Sold notes what a build was paid, and Sales returns what builds of the pool's workers
	// were paid of late. Nil stands for nothing.
	Sold  func(Sale)
	Sales func() []Sale
	// Waiting returns the builds in the pool's queue, in its order. Committed returns
	// those whose validators are not drawn yet, oldest first. Callers must not change
	// these builds.
	Waiting   func() []*Build
	Committed func() []*Build
	// fields caches the results of kindField for the life of the Env.
	fields map[kind]kindField
	// Build returns a live build of the pool for changing it, or nil if there is none. The
	// state machine updates its indexes for builds that were returned here.
	Build func(ID) *Build
}

func (e *Env) house() bool { return e.Pool.Lane == LaneHouse }

// must panics on an error of the ledger that the caller's own checks should have ruled
// out.
func must(err error) {
	if err != nil {
		panic(fmt.Sprintf("build: broken invariant: %v", err))
	}
}

// Field is the set of workers that could serve a build, and the stake that each needs.
type Field struct {
	Eligible []Candidate // sorted by domain, then worker
	Domains  int
	Stake    escrow.Credits
	// Present, Kinds, Classes and Odds are as in Build.
	Present uint32
	Kinds   Kinds
	Classes Classes
	Odds    Odds
}

// stakeOf returns the stake that a worker could put up for a build.
type stakeOf func(w *Worker) escrow.Credits

// FreeStake is the stake that a worker can lock now.
func (e *Env) FreeStake(w *Worker) escrow.Credits {
	a, _ := e.Ledger.Account(w.ID)
	return a.Stake
}

// wholeStake is the stake that a worker could lock after its other work is done.
func (e *Env) wholeStake(w *Worker) escrow.Credits {
	a, _ := e.Ledger.Account(w.ID)
	whole := a.Stake + a.Held - e.Unbonding(w.ID)
	if e.PayingOut != nil {
		whole -= e.PayingOut(w.ID)
	}
	if e.Owed != nil {
		whole -= e.Owed(w.ID)
	}
	return whole
}

// accepts is the largest stake that a worker puts at risk for one build.
func (e *Env) accepts(worker ID) escrow.Credits {
	if !e.Rules.Has(RuleStakeLimit) || e.Accepts == nil {
		return escrow.MaxCredits
	}
	return e.Accepts(worker)
}

// takesWork says that a worker is present, takes work, offers a platform and accepts
// the validator's fee, and that its kind has enough domains.
func (e *Env) takesWork(w *Worker) bool {
	return !w.Absent && !w.Draining && len(w.Platforms) > 0 && !e.declines(w) && !e.tooSmall(w)
}

// kindField is the field of a kind of build. ok is false if no such build can be
// served.
type kindField struct {
	Field
	ok bool
}

// kindField computes the field of a build's kind once. It counts a worker's whole
// stake, which stays the same when builds begin and lock some of it.
func (e *Env) kindField(b *Build) kindField {
	k := kindOf(b)
	f, known := e.fields[k]
	if !known {
		field, out := b.field(e.forBuild(b), e.wholeStake)
		f = kindField{field, out.Code == Done}
		if e.fields == nil {
			e.fields = map[kind]kindField{}
		}
		e.fields[k] = f
	}
	return f
}

// fix records the workers that are eligible for the build, and what is fixed with them.
func (b *Build) fix(f *Field) {
	b.Eligible, b.Domains, b.Stake, b.Present, b.Kinds, b.Classes = f.Eligible, uint32(f.Domains), f.Stake, f.Present, f.Kinds, f.Classes
	b.Odds = f.Odds
}

// has says whether a worker is eligible, and returns its domain.
func (f *Field) has(worker ID) (domain string, ok bool) {
	for i := range f.Eligible {
		if f.Eligible[i].Worker == worker {
			return f.Eligible[i].Domain, true
		}
	}
	return "", false
}

// Field computes which workers are eligible for terms. They are present, offer the
// platform, give the profile, accept the validator's fee and have the stake S. The requester's own
// operator and workers leased to others are left out. S depends on the number of
// domains, and that number on who has S. So workers without S are removed and S is
// computed again until all that are left have it.
func (e *Env) Field(t *Terms, requester ID, operator string, stake stakeOf) (Field, Outcome) {
	return e.forTerms(t).fieldUnder(e.Rules, e.Profile, t, requester, operator, stake, fullMargin)
}

// fieldUnder is Field for a build under given rules. Since RulesSecured leased workers are
// eligible for all, because they validate for all, and a worker may limit what it puts at risk.
func (e *Env) fieldUnder(rules Rules, profile Profile, t *Terms, requester ID, operator string, stake stakeOf, m margin) (Field, Outcome) {
	free := stake
	if rules.Has(RuleStakeLimit) && e.Accepts != nil {
		stake = func(w *Worker) escrow.Credits { return min(free(w), e.Accepts(w.ID)) }
	}
	var offered bool
	workers := e.Workers
	if e.ByDomain != nil {
		workers = e.ByDomain
	}
	all := workers()
	if t.Kind != "" {
		if all = slices.DeleteFunc(slices.Clone(all), func(w *Worker) bool { return !e.ofKind(w, t.Kind) }); len(all) == 0 {
			return Field{}, Refuse(CodePlatform, "no worker of pool %q is of the kind %q: the admin assigns kinds with gavel worker kind WORKER... %[2]s", e.Pool.Name, t.Kind)
		}
	}
	members := make([]*Worker, 0, len(all)) // those that may serve the build
	var otherSandbox []*Worker
	for _, w := range all {
		if !w.Offers(t.Platform) {
			continue
		}
		offered = true
		mine := operator != "" && w.Operator == operator
		if w.Absent || w.Draining || mine || e.declines(w) || !rules.Has(RuleLeasedValidateForAll) && !w.Serves(requester) {
			continue
		}
		if !e.gives(w, profile, t.Platform) {
			otherSandbox = append(otherSandbox, w)
			continue
		}
		members = append(members, w)
	}
	if !offered && t.Kind != "" {
		return Field{}, Refuse(CodePlatform, "no worker of the kind %q in pool %q offers %s", t.Kind, e.Pool.Name, t.Platform)
	}
	if !offered {
		return Field{}, Refuse(CodePlatform, "no worker of pool %q offers %s; the workers offer: %s%s", e.Pool.Name, t.Platform, e.offers(), e.platformHint(t.Platform))
	}
	stake, small := e.withRoom(rules, t, members, stake)
	f, out := e.stakedField(rules, t, members, stake, m)
	if out.Code == Done {
		if rules.Has(RuleOddsKept) {
			f.Odds = e.oddsOf(t, e.presentParties(all, operator))
		}
		if f = e.withinClasses(rules, t, f, stake, m); f.Classes.across() && t.ValueAtRisk > 0 {
			return f, Refuse(CodeTooFew, "too few workers of pool %q have the same tools, so a forger could blame its tools and would lose no stake: a build with a value at risk needs an image (--image) or more --validators", e.Pool.Name)
		}
		return f, out
	}
	if out.Code == CodeTooFew {
		out.Detail += e.profileHint(profile, t.Platform, otherSandbox) + e.sickHint(all, t.Platform)
	}
	if out.Code == CodeTooFew && small > 0 {
		out.Detail += fmt.Sprintf(". Workers without room for the %d MiB of inputs and image count as having no stake: there are %d. Upload less, or give them a larger --store-size", t.InputBytes>>20, small)
	}
	if out.Code == CodeTooFew && t.Kind != "" {
		out.Detail += ". Only workers of the kind " + t.Kind + " count (gavel worker kind)"
	}
	if out.Code == CodeTooFew && e.Pool.Lane == LaneRate && slices.ContainsFunc(all, e.declines) {
		out.Detail += fmt.Sprintf(". Workers that ask more than the validators' rate of %s do not count (gavel pool show %s)", e.Pool.Rate.ValidatorRate, e.Pool.Name)
	}
	return f, out
}

// stakedField narrows the workers that could serve a build to those that may put up its stake.
func (e *Env) stakedField(rules Rules, t *Terms, members []*Worker, stake stakeOf, m margin) (Field, Outcome) {
	f := e.fieldOf(members)
	able := f.Domains
	var leftOut []string
	withKinds := rules.Has(RuleKinds) && e.Kind != nil && t.Reserve+t.ValueAtRisk+t.leastStake(e.Params, rules) > 0
	if withKinds {
		members, leftOut = e.withoutSmallKinds(members)
		f = e.fieldOf(members)
		if _, out := e.requiredStake(rules, t, f.Domains, m); f.Domains < able && (out.Code == CodeTooFew || e.fewHave(t, f.Domains, able)) {
			return f, e.smallKindsRefusal(leftOut, f.Domains, able)
		}
	}
	var needed escrow.Credits
	for ; ; f = e.fieldOf(members) {
		s, out := e.requiredStake(rules, t, f.Domains, m)
		if out.Code == CodeTooFew && f.Domains < able || rules.Has(RuleStakeWidelyHeld) && e.fewHave(t, f.Domains, able) {
			remedy := "lower --max-price or"
			if e.Pool.Lane == LaneRate {
				remedy = "declare a smaller size, sample more builds, lower"
			}
			return f, Refuse(CodeTooFew, "too few independent validators: of %d %ss that could serve this build, %d have the stake of %s credits that the build's price and value at risk require; %s --value-at-risk, or ask for more --validators", able, e.Pool.Domain, f.Domains, needed, remedy)
		}
		if out.Code != Done {
			return f, out
		}
		if withKinds && s > 0 {
			f.Kinds = e.kindsOf(f.Eligible)
			f.Kinds.LeftOut = leftOut
			s = min(s+f.Kinds.stake(e.Params, t), escrow.MaxCredits)
		}
		needed = s
		f.Stake = s
		if rules.Has(RuleStakeWidelyHeld) && t.ValueAtRisk > 0 {
			f.Present = uint32(able)
		}
		rest := slices.DeleteFunc(slices.Clone(members), func(w *Worker) bool { return stake(w) < s })
		if len(rest) == len(members) {
			return f, Outcome{}
		}
		members = rest
	}
}

// percent writes parts per million as a percentage.
func percent(ppm uint32) string { return (escrow.Credits(ppm) * 100).String() }

// platformHint suggests to a person what to change.
func (e *Env) platformHint(platform string) string {
	host := false
	for _, w := range e.Workers() {
		host = host || w.Offers(PlatformHost)
	}
	switch {
	case platform == PlatformHost:
		return " (these workers run images only: name one with --image; gavel image list shows the farm's)"
	case host:
		return " (these workers run no images)"
	case e.Rules.Has(RuleHealth):
		return " (no worker takes images now: gavel worker list shows their states)"
	}
	return " (load it into the workers' engine: docker load or docker import; its id is what docker image inspect -f '{{.Id}}' prints)"
}

// offers lists the pool's platforms for an error message.
func (e *Env) offers() string {
	var all []string
	for _, w := range e.Workers() {
		all = append(all, w.Platforms...)
	}
	slices.Sort(all)
	all = slices.Compact(all)
	if len(all) == 0 {
		return "none"
	}
	text := all[0]
	for _, p := range all[1:min(len(all), 8)] {
		text += ", " + p
	}
	if len(all) > 8 {
		text += ", …"
	}
	return text
}

func (e *Env) fieldOf(members []*Worker) Field {
	f := Field{Eligible: make([]Candidate, 0, len(members))}
	for _, w := range members {
		f.Eligible = append(f.Eligible, Candidate{Domain: w.DomainIn(e.Pool), Worker: w.ID})
	}
	slices.SortFunc(f.Eligible, draw.Compare) // in one pass, if members came sorted by domain
	for i := range f.Eligible {
		if i == 0 || f.Eligible[i].Domain != f.Eligible[i-1].Domain {
			f.Domains++
		}
	}
	return f
}

// requiredStake checks that n domains suffice and returns S. It computes the odds for
// n−1 domains, because the winner's own validates nothing.
func (e *Env) requiredStake(rules Rules, t *Terms, n int, by margin) (escrow.Credits, Outcome) {
	return e.stakeAmong(rules, t, n, auction.Colluders(uint64(e.Params.GammaPPM), n-1), by)
}

// stakeAmong is requiredStake if c of the n−1 domains collude.
func (e *Env) stakeAmong(rules Rules, t *Terms, n, c int, by margin) (escrow.Credits, Outcome) {
	k := int(t.Validators)
	if e.house() {
		if n < 1+k {
			return 0, Refuse(CodeTooFew, "too few independent validators: %d %ss can serve this build, but a builder and %d validators need at least %d; lower --validators or start more workers", n, e.Pool.Domain, k, 1+k)
		}
		return 0, Outcome{}
	}
	if n < 1+k+3 {
		return 0, Refuse(CodeTooFew, "too few independent validators: %d %ss can serve this build, but a builder, %d validators and a panel of 3 need at least %d; lower --validators or start more workers", n, e.Pool.Domain, k, 1+k+3)
	}
	m := n - 1
	if !auction.AcceptableOdds(c, k, m, uint64(e.Params.PMaxPPM)) {
		return 0, Refuse(CodeTooFew, "too few independent validators: if %d of %d %ss collude, the chance that all %d validators collude is above %s %%; ask for more validators or start more workers", c, m, e.Pool.Domain, k, percent(e.Params.PMaxPPM))
	}
	s, err := auction.Stake(m, c, k, auction.PanelSize(m, k), t.Reserve+e.drawnPrice(rules), t.ValueAtRisk, t.stakedPPM())
	if err != nil {
		return 0, Refuse(CodeRefused, "no stake is large enough for these build terms: %v", err)
	}
	if by == noMargin {
		s = max(t.Reserve+e.drawnPrice(rules), min(s, s/2+1))
	}
	return max(s, t.leastStake(e.Params, rules)), Outcome{}
}

// hold locks S of a worker's free stake for the build. It returns false if the worker
// has too little. In a private pool nothing is locked.
func (b *Build) hold(e *Env, worker ID, round uint64, purpose string) (escrow.TransferID, bool) {
	if e.house() {
		return escrow.TransferID{}, true
	}
	id := escrow.TransferIDOf(e.Cluster, b.ID, round, purpose, worker, EscrowID(b.ID))
	if err := e.Ledger.Hold(id, worker, escrow.FromStake, b.Stake); err != nil {
		return escrow.TransferID{}, false
	}
	b.Used = append(b.Used, id)
	return id, true
}

// void releases a hold and clears its id.
func (b *Build) void(e *Env, hold *escrow.TransferID) {
	if *hold != (escrow.TransferID{}) {
		must(e.Ledger.Void(*hold))
		*hold = escrow.TransferID{}
	}
}

// due is a payment that somebody is owed.
type due struct {
	to      ID
	amount  escrow.Credits
	purpose string
	round   Round
	instead bool // for a validator that made up for the builder
}

// post ends a hold by paying parts of it. The rest returns to the worker.
func (b *Build) post(e *Env, hold *escrow.TransferID, from ID, parts []due) {
	if *hold == (escrow.TransferID{}) {
		return
	}
	var ps []escrow.Part
	for _, d := range parts {
		if d.amount > 0 {
			ps = append(ps, escrow.Part{To: d.to, Amount: d.amount, Purpose: d.purpose})
			b.record(e, from, d)
		}
	}
	must(e.Ledger.Post(*hold, ps))
	e.Ledger.Label(escrow.Label{Build: b.ID})
	*hold = escrow.TransferID{}
}

// pay pays from the build's escrow.
func (b *Build) pay(e *Env, d due) {
	if d.amount == 0 {
		return
	}
	b.Used = append(b.Used, b.transfer(e, EscrowID(b.ID), d))
}

// transfer pays from an available balance, and records that.
func (b *Build) transfer(e *Env, from ID, d due) escrow.TransferID {
	id := b.record(e, from, d)
	must(e.Ledger.Transfer(id, from, d.to, d.amount))
	e.Ledger.Label(escrow.Label{Purpose: d.purpose, Build: b.ID})
	return id
}

// record adds a transfer to the build's record and returns its id.
func (b *Build) record(e *Env, from ID, d due) escrow.TransferID {
	id := escrow.TransferIDOf(e.Cluster, b.ID, uint64(d.round), d.purpose, from, d.to)
	b.Transfers = append(b.Transfers, Transfer{ID: id, Purpose: d.purpose, From: from, To: d.to, Amount: d.amount})
	return id
}

// engage and release count the assignments that a worker has.
func (e *Env) engage(id ID) {
	if w := e.Worker(id); w != nil {
		w.Engaged++
	}
}

func (e *Env) release(id ID) {
	if w := e.Worker(id); w != nil && w.Engaged > 0 {
		w.Engaged--
	}
}
