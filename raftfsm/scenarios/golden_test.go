package scenarios

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"gavel/internal/testkit/longtest"
	. "gavel/raftfsm"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// A release must make of an old log the state that earlier releases made of it: else
// coordinators disagree while a farm is upgraded, and no audit of an old log succeeds.
//
// The hashes were made before the state was divided into concerns. They also change
// with the random commands that the test sends: who changes those alone takes the new
// hashes from a run of the state machine as it was.
func TestStateHashesStayTheSame(t *testing.T) {
	for _, c := range []struct {
		seed        uint64 // an even one stands for the first rules, an odd one for the second
		hash, chain string
	}{
		{16, "2291484636954f95976b6b368f7f9ea18a7c3b34ba17a680e85d145c6cffaa5b", "c6eeb1d1e473b7ac6302fbc26937348b5b2a29b2834ee4698d1ad3b12536d0b3"},
		{17, "cc756cfc2b5a95ffb76a2edc3ea890f3f7ef16660fe4e27749148d9a98cda968", "960fd869491e346be233ea2b260dd9332e6dc923d620fe5e4de6030c683c1a76"},
	} {
		f := newChaos(t, build.LaneSpot, true, c.seed, 1)
		for f.applied < 4_000 {
			f.step()
		}
		_, hash := f.replicas[0].Applied()
		if got := fmt.Sprintf("%x", hash); got != c.hash {
			t.Errorf("seed %d: the state hash is %s, want %s", c.seed, got, c.hash)
		}
		if got := fmt.Sprintf("%x", f.probe().Internals().Chain); got != c.chain {
			t.Errorf("seed %d: the chain over %d entries ends in %s, want %s", c.seed, f.index, got, c.chain)
		}
	}
}

// Rules 9 are released. These hashes come from the state machine of that release, beabdd49.
func TestRules9ReachTheReleasedStates(t *testing.T) {
	for lane, want := range map[build.Lane]string{
		build.LaneSpot:  "b868ce7e32967b5aa99522268222e243c8bb327a6330e0f06e81e5e4e66c72ff",
		build.LaneHouse: "cea6c17688db4726513df79d341bb24be3b2728108f67c324d6de5b8c4659764",
	} {
		f := newChaosUnder(t, build.RulesAssured, lane, lane != build.LaneHouse, 18, 1)
		for f.applied < 12_000 {
			f.step()
		}
		if _, hash := f.replicas[0].Applied(); fmt.Sprintf("%x", hash) != want {
			t.Errorf("%v: the state hash is %x, want %s", lane, hash, want)
		}
	}
}

// Rules 10 are released. These hashes come from the state machine of that release, 0b7fcf57.
func TestRules10ReachTheReleasedStates(t *testing.T) {
	for lane, want := range map[build.Lane]string{
		build.LaneSpot:  "c60177efe65777b0f25c4b184a216211450139df6d66f5bbb45d98b9f33f277f",
		build.LaneHouse: "ff8dd1170bb85b590bcf5a0ff8ee0e5a8739c54fe7c9fbb4e2f990f158fe6e36",
	} {
		f := newChaosUnder(t, build.RulesTolerant, lane, lane != build.LaneHouse, 18, 1)
		f.promise = true
		done := map[build.Type]int{}
		for f.applied < 12_000 {
			f.step()
			if f.rng.IntN(8) == 0 {
				if m := f.ofRules10(); f.send(m)[0].Code == build.Done {
					done[m.Type]++
				}
			}
		}
		if len(done) != 5 {
			t.Errorf("%v: the farm took only these commands of rules 10: %v", lane, done)
		}
		if _, hash := f.replicas[0].Applied(); fmt.Sprintf("%x", hash) != want {
			t.Errorf("%v: the state hash is %x, want %s", lane, hash, want)
		}
	}
}

// ofRules10 returns a random command that rules 10 have brought, or that they treat in a new way.
func (c *chaos) ofRules10() build.Command {
	n := c.rng.IntN(12)
	switch c.rng.IntN(8) {
	case 0:
		return c.command(key("coordinator", n%3), build.TypeRetain, &build.Retain{Keys: build.Periods{int64(n) * 3_600_000}})
	case 1:
		fee := escrow.Credits(n) * credit / 20
		return c.command(c.admin, build.TypeSetPool, &build.SetPool{Name: c.anyPool().Name, Default: n%2 == 0,
			Prices: build.Prices{Set: c.lane != build.LaneHouse, AuctioneerFee: fee / 10, ValidatorFee: fee, UploadFee: fee / 10}})
	case 2:
		return c.timeoutCommand(int64(2+n) * 1_000)
	case 3:
		k := c.workers[n%3]
		w, _ := c.state().Worker(build.AccountID(k))
		return c.command(k, build.TypeRegister, &build.Register{Key: k, Name: w.Name, Pool: w.Pool, Operator: w.Operator, Machine: w.Machine,
			Class: []string{w.Class, "linux/amd64", "linux/amd64/v3/host-other"}[n/4], Platforms: w.Platforms, Slots: w.Slots})
	}
	t := c.randomTerms()
	if t.Reserve > 0 {
		t.ValueAtRisk = escrow.Credits(n%3) * 4 * credit
		t.Value = auction.ValueFunction{Steps: []auction.Step{{Value: t.Reserve}, {StartMillis: 2_000, Value: t.Reserve / 2}}}
		t.Budget += 4 * credit
	}
	return c.command(c.requesters[n%2], build.TypeSubmit, &build.Submit{Terms: t})
}

// Rules 11 are released. These hashes come from the state machine of that release, 1997cb3f.
func TestRules11ReachTheReleasedStates(t *testing.T) {
	longtest.Slow(t)
	for _, c := range []struct {
		lane    build.Lane
		workers int
		reaches string // what some build must have met
		want    string
	}{
		{build.LaneSpot, 9, "image profile room", "05400aa29562f822b67536c7671911e7e0deff0ca043b43ab8d9d87ad720d203"},
		{build.LaneHouse, 12, "class image profile", "22e3a6461c53c7430c0f53571b7a28b97b6ecd9574d01e8d3518a77bc7d0e4f0"},
		{build.LaneHouse, 72, "class image profile shortlist", "06ed49f0664424c8435da7b1600142952e9efc67bf57a4048ae087c0daaa545f"},
	} {
		f := newChaosOf(t, build.RulesShared, c.lane, c.lane != build.LaneHouse, 18, 1, c.workers)
		done, met := map[build.Type]int{}, map[string]bool{}
		for f.applied < 12_000 {
			f.step()
			if f.rng.IntN(3) == 0 {
				if m := f.ofRules11(); f.send(m)[0].Code == build.Done {
					done[m.Type]++
				}
			}
			for _, b := range f.state().Live() {
				f.noteRules11(b, met)
			}
		}
		if len(done) != 6 || slices.ContainsFunc(strings.Fields(c.reaches), func(what string) bool { return !met[what] }) {
			t.Errorf("%v, %d workers: the farm took the commands %v, and its builds met %v", c.lane, c.workers, done, met)
		}
		if _, hash := f.replicas[0].Applied(); fmt.Sprintf("%x", hash) != c.want {
			t.Errorf("%v, %d workers: the state hash is %x, want %s", c.lane, c.workers, hash, c.want)
		}
	}
}

// noteRules11 notes what has decided a build's eligible workers.
func (c *chaos) noteRules11(b *build.Build, met map[string]bool) {
	if len(b.Eligible) == 0 {
		return
	}
	lacksRoom := func(w *build.Worker) bool {
		return c.state().Sandbox(w.ID).Room.TooSmall(b.Terms.Platform, b.Terms.InputBytes) && !w.Absent && !b.Involves(w.ID)
	}
	met["image"] = met["image"] || b.Terms.Platform != build.PlatformHost
	met["profile"] = met["profile"] || b.Profile == oneUser1
	met["room"] = met["room"] || slices.ContainsFunc(c.state().Workers(), lacksRoom)
	met["class"] = met["class"] || b.Classes.Domains > 0 && len(b.Classes.Of) > 1
	met["shortlist"] = met["shortlist"] || b.Domains == 64
}

// ofRules11 returns a random command that rules 11 have brought, or that they treat in a new way.
func (c *chaos) ofRules11() build.Command {
	n := c.rng.IntN(12)
	switch c.rng.IntN(12) {
	case 0:
		return c.command(c.admin, build.TypeSetPool, &build.SetPool{Name: c.anyPool().Name, Profile: withRoot[n%2]})
	case 1:
		if n < 4 {
			return c.setTeam("web", build.TeamMembers{Accounts: []ID{build.AccountID(c.requesters[n%2])}})
		}
		return c.command(c.admin, build.TypeTeamLogs, &build.SetTeamLogs{Name: "web", Shared: n%2 == 0})
	case 2:
		return c.command(nil, build.TypeTick, &build.Tick{ElapsedMillis: 10, WallMillis: int64(n+1) * 1_000, DoubtMillis: 1_000, RecentDoubtMillis: 500})
	case 3: // a command that expires in two hours
		m := c.setTeam("late", build.TeamMembers{})
		m.ValidUntilMillis += 7_200_000
		m.Signature = c.sign(c.admin, m.SigningBytes(c.state().Cluster()))
		return m
	case 4, 5:
		t := c.randomTerms()
		t.InputBytes = uint64(n%3) * 150 << 20
		if n >= 6 {
			inImage(&t)
		}
		return c.command(c.requesters[n%2], build.TypeSubmit, &build.Submit{Terms: t})
	}
	return c.randomStatement()
}

// randomStatement registers one of the first nine workers again. In every second phase of the run, three of them have other tools.
func (c *chaos) randomStatement() build.Command {
	i := c.rng.IntN(9)
	w, k := c.worker(i), c.workers[i]
	m := &build.Register{Key: k, Name: w.Name, Pool: w.Pool, Operator: w.Operator, Machine: w.Machine, Class: "linux/amd64", Slots: w.Slots,
		Platforms: []string{build.PlatformHost, build.PlatformImages}, Sandbox: build.Sandbox{Profiles: withRoot, Release: "v1"}}
	if i < 3 && c.applied/2_000%2 == 1 {
		m.Class = "linux/amd64/v3/host-other"
	}
	if i == 3 && c.rng.IntN(2) == 0 {
		m.Sandbox.Profiles = withoutRoot
	}
	if i == 4 {
		m.Sandbox.Room = build.Room{InputBytes: 100 << 20, ImageBytes: 100 << 20, MemoryBytes: 1 << 30}
	}
	return c.command(k, build.TypeRegister, m)
}

// Random commands reach no recovery, so the debts of rules 11 have a state of their own. It also comes from 1997cb3f.
func TestRules11KeepTheirOverpayments(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 1, replicas: 1, under: build.RulesShared, unsealed: true})
	s := f.state()
	f.probe().Overpay(build.StrangerPayout{Name: "lost", Reference: "r", Amount: 30})
	f.tick(1)
	if _, hash := f.replicas[0].Applied(); fmt.Sprintf("%x", hash) != "1362569311ecb2f3c20251d6e2dbec798b0812392ae2e7428c545d0187e93b3b" || len(s.Overpayments()) != 1 {
		t.Errorf("the state hash is %x, with the overpayments %v", hash, s.Overpayments())
	}
}

// Rules 12 are released. These hashes come from the state machine of that release, 0472053b.
func TestRules12ReachTheReleasedStates(t *testing.T) {
	longtest.Slow(t)
	for _, c := range []struct {
		lane    build.Lane
		workers int
		reaches string // what some build or worker must have met
		want    string
	}{
		{build.LaneSpot, 9, "sick odds gave-up joint pass barred early lots no-lots", "b6b203e0b3a075aa86019144d2fa9060e54c81885ea45b657589742e4944b623"},
		{build.LaneHouse, 12, "sick odds gave-up seats", "989af191084bf91e906f1af5156e8602f43997afe620dac3bef484d94e4a8561"},
		{build.LaneHouse, 72, "sick odds seats unlisted", "9a12e3808376a8d316ffbc7965b297d106667d22ae7eb461dbfb6788d48fbcff"},
	} {
		f := newChaosOf(t, build.RulesFair, c.lane, c.lane != build.LaneHouse, 18, 1, c.workers)
		met := map[string]bool{}
		for f.applied < 12_000 {
			f.step()
			if f.rng.IntN(3) == 0 {
				m := f.ofRules12()
				done := f.send(m)[0].Code == build.Done
				met["joint"] = met["joint"] || done && m.Type == build.TypeJoint
			}
			if f.rng.IntN(8) == 0 {
				f.answerAuctions()
			}
			f.noteRules12(met)
		}
		for what := range strings.FieldsSeq(c.reaches) {
			if !met[what] {
				t.Errorf("%v, %d workers: the farm never met %q, only %v", c.lane, c.workers, what, met)
			}
		}
		if _, hash := f.replicas[0].Applied(); fmt.Sprintf("%x", hash) != c.want {
			t.Errorf("%v, %d workers: the state hash is %x, want %s", c.lane, c.workers, hash, c.want)
		}
	}
}

// noteRules12 notes which parts of rules 12 show in the workers and the live builds.
func (c *chaos) noteRules12(met map[string]bool) {
	note := func(what string, shows bool) { met[what] = met[what] || shows }
	for _, w := range c.state().Workers() {
		note("sick", c.state().Presence(w.ID).Sickness != build.Healthy)
	}
	for _, b := range c.state().Live() {
		builderGaveUp := slices.ContainsFunc(b.Attempts, func(a build.Attempt) bool { return a.Round == build.RoundFirst && a.Seat == 0 && a.GaveUp })
		note("odds", b.Odds.Asked > 0)
		note("gave-up", builderGaveUp && b.Odds.Seats > 0)
		note("seats", b.Odds.Seats > b.Terms.Validators)
		note("unlisted", b.Odds.Unlisted > 0)
		note("pass", len(b.Passed) > 0)
		note("barred", len(b.Barred) > 0)
		note("early", b.ClosedAt > 0 && b.ClosedAt < b.OpenedAt+c.genesis.Params.BiddingMillis)
		note("lots", b.ClosedAt > 0 && b.Sigma != [48]byte{})
		note("no-lots", b.NoLots)
	}
}

// answerAuctions has every worker answer its open auctions. Single random answers seldom come in time for an early close.
func (c *chaos) answerAuctions() {
	for w, k := range c.workers {
		for _, offer := range c.state().Assignments(build.AccountID(k)).Auctions {
			c.send(c.answerAuction(w, offer))
		}
	}
}

// ofRules12 returns a random command that rules 12 have brought, or that they treat in a new way.
func (c *chaos) ofRules12() build.Command {
	w := c.rng.IntN(9)
	auctions := c.state().Assignments(build.AccountID(c.workers[w])).Auctions
	switch n := c.rng.IntN(12); {
	case n == 0:
		return c.reports(w, []build.Sickness{build.SickDisk, build.SickEngine, build.SickSandbox}[c.rng.IntN(3)])
	case n < 5:
		return c.reports(w, build.Healthy)
	case n < 9 && len(auctions) > 0:
		return c.joint(w, c.bid(w, auctions[0]), c.passCommand(auctions[len(auctions)-1].Build, w))
	}
	return c.ofRules11()
}

// Rules 13 are released. These hashes come from the state machine of that release, ef2a0a81.
func TestRules13ReachTheReleasedStates(t *testing.T) {
	longtest.Slow(t)
	for _, c := range []struct {
		lane    build.Lane
		workers int
		reaches string // what some build must have met
		want    string
	}{
		{build.LaneSpot, 9, "size architecture drained profile", "4b150f39821a64c18672ec4fbd226df309dab4f5ce89df07d6ff99ed61689d0c"},
		{build.LaneHouse, 12, "size architecture drained", "c5b62751b5a5a29e32b76ab13f33b14b68e10fc71b3d6b94a0a94ef8840e0e21"},
		{build.LaneHouse, 72, "size architecture drained", "6f8cc7f109ff667c22e56a1679c4bd782500838921836b0ac6ef8db3bd0a120d"},
	} {
		f := newChaosOf(t, build.RulesSized, c.lane, c.lane != build.LaneHouse, 18, 1, c.workers)
		met := map[string]bool{}
		for f.applied < 12_000 {
			f.step()
			if f.rng.IntN(2) == 0 {
				f.send(f.ofRules13())
			}
			if f.rng.IntN(8) == 0 {
				f.answerAuctions()
			}
			f.noteRules13(met)
		}
		for what := range strings.FieldsSeq(c.reaches) {
			if !met[what] {
				t.Errorf("%v, %d workers: the farm never met %q, only %v", c.lane, c.workers, what, met)
			}
		}
		if _, hash := f.replicas[0].Applied(); fmt.Sprintf("%x", hash) != c.want {
			t.Errorf("%v, %d workers: the state hash is %x, want %s", c.lane, c.workers, hash, c.want)
		}
	}
}

// noteRules13 notes which parts of rules 13 show in the live builds.
func (c *chaos) noteRules13(met map[string]bool) {
	note := func(what string, shows bool) { met[what] = met[what] || shows }
	for _, b := range c.state().Live() {
		for _, w := range c.state().Workers() {
			processors := c.state().Sandbox(w.ID).Room.CPUMillis
			note("size", len(b.Eligible) > 0 && processors > 0 && processors < b.Terms.Size.CPUMillis)
			note("drained", c.state().Presence(w.ID).Drains)
		}
		note("architecture", b.Terms.Kind == "linux/amd64")
		note("profile", b.Profile.Number == 2)
	}
}

// ofRules13 returns a random command that rules 13 treat in a new way.
func (c *chaos) ofRules13() build.Command {
	i := c.rng.IntN(9)
	switch c.rng.IntN(8) {
	case 0, 1:
		w, k := c.worker(i), c.workers[i]
		room := build.Room{InputBytes: 4 << 30, ImageBytes: 32 << 30, MemoryBytes: 2 << 30 << (i % 3), CPUMillis: 1_000 << (i % 4)}
		return c.command(k, build.TypeRegister, &build.Register{Key: k, Name: w.Name, Pool: w.Pool, Operator: w.Operator, Machine: w.Machine, Class: "linux/amd64", Slots: w.Slots,
			Platforms: []string{build.PlatformHost, build.PlatformImages}, Sandbox: build.Sandbox{Profiles: []build.Profile{owners1, owners2}, Release: "v2", Room: room}})
	case 2, 3:
		t := c.randomTerms()
		t.Size = build.Size{Millis: 1 + c.rng.Int64N(2_000), CPUMillis: 1_000 << (i % 3), MemoryBytes: 1 << 30 << (i % 2)}
		if i < 3 {
			t.Kind = "linux/amd64"
		}
		return c.command(c.requesters[i%2], build.TypeSubmit, &build.Submit{Terms: t})
	case 4:
		return c.command(c.admin, build.TypeSetPool, &build.SetPool{Name: c.anyPool().Name, Profile: owners2})
	case 5:
		w := c.worker(i)
		return c.command(c.workers[i], build.TypeUpdate, &build.Update{Platforms: w.Platforms, Draining: c.rng.IntN(8) == 0})
	}
	return c.ofRules12()
}

// Rules 14 are released. These hashes come from the state machine of that release, b4727526.
func TestRules14ReachTheReleasedStates(t *testing.T) {
	longtest.Slow(t)
	for _, c := range []struct {
		lane    build.Lane
		reaches string // what the farm must have met
		want    string
	}{
		{build.LaneSpot, "joined left tried invitation spot-rate worker-rate", "0acd79061e7c58df7560b00d48c53758560e33e12f280545f94fffce08ca9ee6"},
		{build.LaneRate, "joined left tried invitation", "2ae3be5b2970cd7fe180cb15df44f4a4f46e1a4a6caefb48a854e9916e540045"},
		{build.LaneHouse, "joined left tried invitation", "2a6f8eebbc00297df76f58d70b7a637d590b9bfe6932da473e50bd246209d6a9"},
	} {
		f := newChaosOf(t, build.RulesPaid, c.lane, c.lane == build.LaneSpot, 18, 1, 9)
		met := map[string]bool{}
		for f.applied < 12_000 {
			f.step()
			if f.rng.IntN(2) == 0 {
				f.send(f.ofRules14())
			}
			if f.rng.IntN(8) == 0 {
				f.answerAuctions()
			}
			f.noteRules14(met)
		}
		for what := range strings.FieldsSeq(c.reaches) {
			if !met[what] {
				t.Errorf("%v: the farm never met %q, only %v", c.lane, what, met)
			}
		}
		if _, hash := f.replicas[0].Applied(); fmt.Sprintf("%x", hash) != c.want {
			t.Errorf("%v: the state hash is %x, want %s", c.lane, hash, c.want)
		}
	}
}

// noteRules14 notes which parts of rules 14 show in the farm state.
func (c *chaos) noteRules14(met map[string]bool) {
	note := func(what string, shows bool) { met[what] = met[what] || shows }
	for _, b := range c.state().Live() {
		note("joined", b.Joined > 0)
		note("left", len(b.Left) > 0)
		note("tried", b.Terms.Replaces != ID{})
		note("spot-rate", b.Prices.SpotRate > 0 && b.Builder() != nil)
	}
	for _, w := range c.state().Workers() {
		note("worker-rate", c.state().StatedRate(w.ID) > 0)
	}
	note("invitation", len(c.state().Invitations(0)) > 0)
}

// ofRules14 returns a random command that rules 14 treat in a new way.
func (c *chaos) ofRules14() build.Command {
	i, builds := c.rng.IntN(9), c.state().Builds()
	switch n := c.rng.IntN(12); {
	case n == 0:
		w, k := c.worker(i), c.workers[i]
		return c.command(k, build.TypeRegister, &build.Register{Key: k, Name: w.Name, Pool: w.Pool, Operator: w.Operator, Machine: w.Machine, Class: w.Class, Slots: w.Slots,
			Platforms: w.Platforms, Sandbox: build.Sandbox{Profiles: []build.Profile{owners1, owners2}, Release: "v3"}, Rate: escrow.Credits(i%3) * 15_000})
	case n == 1:
		return c.command(c.admin, build.TypeSetPool, &build.SetPool{Name: "pool",
			Prices: build.Prices{Set: true, AuctioneerFee: credit / 100, ValidatorFee: credit / 10, UploadFee: credit / 100, SpotRate: escrow.Credits(2+i) * 10_000}})
	case n == 2:
		v := c.workerInvitation(i, func(v *build.JoinInvitation) { v.ExpiresWallMillis = 1 << 50 })
		return c.command(c.admin, build.TypeReusable, &build.Reusable{Invitation: v, AtOnce: build.SingleUse})
	case n < 7 && len(builds) > 0:
		return c.repeatRequest(builds[c.rng.IntN(min(len(builds), 8))])
	}
	return c.ofRules13()
}

// repeatRequest returns a command of the requester of b that joins b, leaves it, or tries it again.
func (c *chaos) repeatRequest(b *build.Build) build.Command {
	requester := c.requesters[0]
	if b.Requester != build.AccountID(requester) {
		requester = c.requesters[1]
	}
	if b.Waiting() > 1 && c.rng.IntN(2) == 0 {
		return c.command(requester, build.TypeCancel, &build.Cancel{Build: b.ID})
	}
	t := b.Terms
	t.DeadlineMillis = c.state().Now() + 3_600_000
	if b.Verdict == 0 {
		t.Cached = true
	} else {
		t.Replaces = b.ID
	}
	return c.command(requester, build.TypeSubmit, &build.Submit{Terms: t})
}
