package service

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/poolhealth"
	"gavel/internal/display"
	"gavel/internal/display/words"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// This file explains why a build waits. Only a coordinator knows which workers are busy and whose stake is held.
// The names of these workers would reveal who validates, so the explanations give only their number.

// waitReasons returns the reasons why a build waits, as far as the caller may see
// them. An outsider gets no reasons about the builder or the validators.
func waitReasons(st *raftfsm.State, b *build.Build, caller build.ID) *gavelv1.Waiting {
	out := new(gavelv1.Waiting)
	pool := st.PoolOf(b)
	switch {
	case pool == nil || b.State == build.Settled:
	case isPricedOut(b, st.Now()) && accessLevelOf(st, caller, b) == insider: // a rival must not read the bid
		out.Reasons = whyPricedOut(b)
	case b.State == build.Queued:
		out.Reasons = whyQueued(st, pool, b, seatVisibilityOf(st, caller))
	case b.State.Delivering():
		out.Reasons = []string{"the verdict is there, and a worker uploads the outputs"}
	case accessLevelOf(st, caller, b) == insider:
		out.Reasons = whyUnstarted(st, b)
	}
	return out
}

// isPricedOut reports whether a ceiling holds a build back. If the queue has not begun the next auction for a while, the
// build waits for another reason.
func isPricedOut(b *build.Build, now int64) bool {
	stalled := b.State == build.Queued && now > b.NotBefore+beginsWithinMillis && !b.Dispatched && b.NotBefore > 0
	return b.PricedOut.Bid > 0 && now < b.PricedOut.Until && !stalled
}

// whyPricedOut names the amount that a build needs, and the ceiling that forbids it.
func whyPricedOut(b *build.Build) []string {
	p := b.PricedOut
	timeout := (p.Until - b.SubmittedAt + 999) / 1000 * 1000
	return []string{
		fmt.Sprintf("the cheapest free worker asks %s credits, but few workers are free, so the price has a ceiling of %s", p.Bid, p.Ceiling),
		fmt.Sprintf("the build starts when a cheaper worker is free, or when the ceiling ends, %s after its submission", words.LastingMillis(timeout)),
	}
}

// whyUnstarted describes the build's assignments that have not started because their workers are busy
// with other builds.
func whyUnstarted(st *raftfsm.State, b *build.Build) (out []string) {
	var idle, queued, beside int
	for i := range b.Attempts {
		a := &b.Attempts[i]
		w, _ := st.Worker(a.Worker)
		switch {
		case w == nil || !a.Active():
		case a.Deferred:
			idle++
		case w.Engaged <= w.Slots:
		case a == b.Builder() && a.State == build.AttemptAssigned:
			out = append(out, "its builder "+w.Name+" is busy with other builds, and begins when a slot is free")
		case a.State == build.AttemptAssigned:
			queued++
		case a != b.Builder():
			beside++
		}
	}
	for _, c := range []struct {
		n         int
		one, many string
	}{
		{queued, "is busy with other builds, and begins when it has memory and an extra slot", "are busy with other builds, and begin when they have memory and an extra slot"},
		{beside, "runs it beside other builds, which may slow it down", "run it beside other builds, which may slow it down"},
		{idle, "waits for idle time", "wait for idle time"},
	} {
		if c.n == 1 {
			out = append(out, "1 validator "+c.one)
		} else if c.n > 1 {
			out = append(out, fmt.Sprintf("%d validators %s", c.n, c.many))
		}
	}
	return out
}

// hindrance is a reason why a worker cannot take a build. The field `named` is true if the affected
// workers may be named in public.
type hindrance struct {
	text  string
	named bool
}

// whyQueued explains why a build is still queued. It returns nothing for a build that is about to begin. For a
// caller who may not see the validators, the counts of busy workers ignore hidden validations.
func whyQueued(st *raftfsm.State, pool *build.Pool, b *build.Build, seen *seatVisibility) []string {
	if stage, _ := st.HandoverUnderWay(); stage == raftfsm.HandoverDraining {
		return []string{"the coordinators are changing their group key, so no build starts until the running builds have ended"}
	}
	if b.Allotted != (build.ID{}) {
		return []string{fmt.Sprintf("it got a worker in epoch %d, which is busy with other builds", b.Epoch)}
	}
	return append(whyNoWorker(st, pool, b, seen), awaitedWorkers(st, b)...)
}

// awaitedWorkers returns the explanation for a build that waits because its pool has too few workers.
func awaitedWorkers(st *raftfsm.State, b *build.Build) []string {
	if b.State != build.Queued || !st.Rules().Has(build.RuleBuildsAwaitWorkers) || !st.LacksWorkers(b) {
		return nil
	}
	pool, _ := st.Pool(b.Terms.Pool)
	left := (max(0, b.Deadline-st.Now()) + 999) / 1000 * 1000
	why := fmt.Sprintf("it waits for workers of pool %s to come, for at most %s more: it needs %s",
		pool.Name, words.LastingMillis(left), words.Count(pool.LeastDomains(b.Terms.Validators), pool.Domain.String()))
	var need build.Need
	if pool.Lane != build.LaneHouse && takesOnlyLargeMachines(st, pool, b) { // a private pool also takes small machines
		need = b.Terms.Size.Need()
		why += " with " + need.String()
	}
	var drained []string
	for _, w := range st.Workers() {
		if w.In(pool) && w.Offers(b.Terms.Platform) && poolhealth.Drained(st, w) && st.Sandbox(w.ID).Room.Holds(need) {
			drained = append(drained, w.Name)
		}
	}
	if len(drained) > 0 {
		why += ". Drained: " + someOf(drained) + " (gavel worker drain NAME --undo)"
	}
	return []string{why}
}

// whyNoWorker explains why the workers of a build's pool do not take it.
func whyNoWorker(st *raftfsm.State, pool *build.Pool, b *build.Build, seen *seatVisibility) []string {
	market, _ := st.Market(pool.Name)
	var order []hindrance
	census := st.Census(pool)
	architecture := st.Architecture(pool)
	names, free := map[hindrance][]string{}, 0
	onlyLarge := takesOnlyLargeMachines(st, pool, b)
	for _, w := range st.Workers() {
		if !w.In(pool) || poolhealth.Removed(st, w) {
			continue
		}
		why := hindranceOf(st, pool, market, b, w, seen)
		if need := b.Terms.Size.Need(); onlyLarge && !why.named && !st.Sandbox(w.ID).Room.Holds(need) {
			why = hindrance{"without the " + need.String() + " that the build declares", true}
		}
		if kind := st.Kind(w.ID); kind != "" && b.Terms.Reserve > 0 && census.Domains[kind] < census.Needed() && !why.named {
			why = hindrance{"of a kind of machine that is too rare for staked work (gavel worker list)", true}
		}
		if !why.named && !w.Runs(b.Terms.Platform, architecture) {
			why = hindrance{"not of the architecture " + architecture, true}
		}
		if why.text == "" {
			free++
		} else if names[why] = append(names[why], w.Name); len(names[why]) == 1 {
			order = append(order, why)
		}
	}
	if free+len(order) == 0 {
		return []string{"pool " + pool.Name + " has no worker"}
	}
	var out []string
	slices.SortFunc(order, func(a, b hindrance) int { return strings.Compare(a.text, b.text) })
	for _, why := range order {
		who := words.Count(len(names[why]), "worker")
		if why.named {
			who = someOf(names[why])
		}
		out = append(out, why.text+": "+who)
	}
	if free == 0 {
		return append([]string{"no worker of pool " + pool.Name + " can take it now"}, out...)
	}
	before := 0
	for _, q := range st.Live() {
		if q.State == build.Queued && q.Terms.Pool == pool.Name && q.Allotted == (build.ID{}) &&
			(q.Terms.Priority > b.Terms.Priority || q.Terms.Priority == b.Terms.Priority && q.SubmittedAt < b.SubmittedAt) {
			before++
		}
	}
	able := fmt.Sprintf("%s of pool %s can take it", words.Count(free, "free worker"), pool.Name)
	switch {
	case b.Dispatched:
		return nil
	case pool.Lane == build.LaneLottery:
		return []string{able + " when a ticket of its requester is drawn (gavel ticket list)"}
	case b.AuctionNumber > 0 && pool.Lane.Auctions():
		return append([]string{"its last auction ended without a builder, and another follows; a price may have been too high while most workers are busy"}, out...)
	case before > 0:
		return []string{fmt.Sprintf("%s, and the queue has %s before it", able, words.Count(before, "build"))}
	case st.Now() > b.SubmittedAt+beginsWithinMillis && accessLevelOf(st, seen.caller, b) == outsider:
		return append([]string{able + " as far as this key sees; its requester and the admin are told more"}, out...)
	case st.Now() > b.SubmittedAt+beginsWithinMillis && pool.Lane == build.LaneHouse:
		return append([]string{able + ", but too few of the others can validate it"}, out...)
	case st.Now() > b.SubmittedAt+beginsWithinMillis:
		return append([]string{able + ", but too few of the others can validate it or put up its stake"}, out...)
	}
	return nil
}

// maxNamedWorkers is the maximum number of worker names in one sentence.
const maxNamedWorkers = 5

func someOf(names []string) string {
	slices.SortFunc(names, func(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) })
	if more := len(names) - maxNamedWorkers; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNamedWorkers], ", "), more)
	}
	return strings.Join(names, ", ")
}

// beginsWithinMillis is the time within which a build is expected to begin if a worker is free and there are enough
// validators. For a build that has been queued for longer, whyQueued reports a delay.
const beginsWithinMillis = 10_000

// hindranceOf returns the reason why a worker cannot take a build now. The text is empty if the worker can
// take the build.
func hindranceOf(st *raftfsm.State, pool *build.Pool, market *build.Market, b *build.Build, w *build.Worker, seen *seatVisibility) hindrance {
	private := pool.Lane == build.LaneHouse
	account, _ := st.Ledger().Account(w.ID)
	stake := max(b.Stake, b.Terms.Reserve, 1) // a build's stake is at least its maximum price
	sick := poolhealth.Sick(st, w)
	architecture, kind := build.SplitKind(b.Terms.Kind)
	switch {
	case w.Absent || st.Presence(w.ID).Gone:
		return hindrance{"absent, not answering the farm", true}
	case sick == display.UnknownSickPart:
		return hindrance{"sick, and offering no platform (gavel worker list)", true}
	case sick != "":
		return hindrance{"sick, with a failed " + sick + " (gavel worker list)", true}
	case w.Draining:
		return hindrance{"draining, so not taking new work", true}
	case !private && st.Rests(w.ID):
		return hindrance{"resting after a run that hit a limit (gavel worker list)", true}
	case private && st.Suspended(w.ID):
		return hindrance{"suspended for wrong results (gavel worker list)", true}
	case !w.Offers(b.Terms.Platform):
		return hindrance{"without the image that the build runs in", true}
	case !st.Sandbox(w.ID).Gives(b.Profile, b.Terms.Platform, pool.Lane):
		return hindrance{"without the sandbox profile " + b.Profile.String() + " (gavel worker list)", true}
	case !private && st.Sandbox(w.ID).Room.TooSmall(b.Terms.Platform, b.Terms.InputBytes):
		return hindrance{"without room for the build's inputs (--store-size)", true}
	case kind != "" && st.Kind(w.ID) != kind:
		return hindrance{"not of the kind " + kind, true}
	case architecture != "" && build.ArchitectureOf(w.Class) != architecture:
		return hindrance{"not of the architecture " + architecture, true}
	case b.Operator != "" && b.Operator == w.Operator:
		return hindrance{"owned by the requester's own operator", true}
	case !w.Serves(b.Requester):
		return hindrance{"leased to somebody else", true}
	case poolhealth.AsksTooMuch(st, pool, w):
		return hindrance{fmt.Sprintf("asking more than the pool's %s a core-second", st.SpotRate(pool)), true}
	case pool.Lane == build.LaneRate && b.Bars(w.DomainIn(pool)):
		return hindrance{"left out, because it or its operator has given this build up twice", true}
	}
	if why := askHindrance(pool, market, w.ID); why != "" {
		return hindrance{why, pool.Lane == build.LaneRate}
	}
	engaged, free := w.Engaged, account.Stake
	if accessLevelOf(st, seen.caller, b) == outsider {
		engaged, _ = seen.load(w)
		free += seen.hiddenStake(w.ID)
	}
	switch {
	case engaged >= w.Slots:
		return hindrance{"busy with other builds", false} // names would tell who validates
	case accessLevelOf(st, seen.caller, b) == insider && !st.FitsNow(b, w.ID):
		return hindrance{"busy, and without " + b.Terms.Size.Need().String() + " to spare", false}
	case !private && free < stake:
		return hindrance{"too little free stake", false}
	}
	return hindrance{}
}

// askHindrance returns the reason why a worker's price offer (its ask) cannot win a build in a rate or batch pool.
// It returns "" if the offer can win.
func askHindrance(pool *build.Pool, market *build.Market, worker build.ID) string {
	epoch := &market.Epoch
	find := func(asks []build.Ask) *build.Ask {
		if i := slices.IndexFunc(asks, func(a build.Ask) bool { return a.Worker == worker }); i >= 0 {
			return &asks[i]
		}
		return nil
	}
	switch pool.Lane {
	case build.LaneRate:
		if rate, stands := market.Rate(worker); !stands {
			return "without a rate in this pool yet"
		} else if rate > pool.Rate.ValidatorRate {
			return fmt.Sprintf("asking more than the pool's %s a core-second", pool.Rate.ValidatorRate)
		}
	case build.LaneBatch:
		switch a := find(epoch.Asks); {
		case a != nil && a.Opened && !a.Closed && a.Given < a.Capacity && a.Price <= pool.Batch.Reserve:
		case a != nil || epoch.SealedBy(worker):
			return "without an open ask that has capacity left, until the next epoch"
		default:
			return fmt.Sprintf("without an ask at or below the pool's reserve of %s", pool.Batch.Reserve)
		}
	}
	return ""
}
