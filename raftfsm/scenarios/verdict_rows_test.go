package scenarios

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"gavel/internal/assurance"
	"gavel/internal/testkit/longtest"
	. "gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// A run of a shift is written with a letter for the result of each row, and behind a "/" the letters that its row
// digests claim, if those are others. "T" is a run that hit a limit, and "t" a row that is left out.

func digestOfRow(row int, letter byte) ID { return build.RowDigest(ID{byte(row)}, ID{letter}) }

func openingOf(run string) build.Opening {
	if run == "T" {
		return result("", build.StatusTimeout)
	}
	truth, claimed, lies := strings.Cut(run, "/")
	if !lies {
		claimed = truth
	}
	o := result(truth, build.StatusExited)
	for row, letter := range []byte(claimed) {
		o.Rows = append(o.Rows, digestOfRow(row, letter))
	}
	return o
}

func (f *farm) commitRun(w int, id, lease ID, run string, leftOut build.RowPlan) build.Command {
	o := openingOf(run)
	seeded{f.rng}.Read(o.Nonce[:])
	return f.command(f.workers[w], build.TypeCommit, &build.Commit{
		Build: id, Lease: lease, Lodged: f.lodged(id, &o), LeftOut: leftOut, Commitment: o.Commitment(f.state().Cluster(), build.AccountID(f.workers[w]), id),
	})
}

// runRows takes a shift to its settlement. As real coordinators do, these store no result whose digests lie. It returns
// the delivered letters.
func (f *farm) runRows(id ID, of func(a *build.Attempt, l Lease) string) (delivered string) {
	f.t.Helper()
	runs := map[ID]string{}
	for f.build(id).Verdict == 0 {
		f.duties()
		for _, a := range f.build(id).Clone().Attempts {
			if !a.Active() {
				continue
			}
			w := f.workerIndex(a.Worker)
			assigned := f.state().Assignments(a.Worker).Leases
			l := assigned[slices.IndexFunc(assigned, func(l Lease) bool { return l.Lease == a.Lease(id) })]
			f.must(f.command(f.workers[w], build.TypeStart, &build.LeaseRef{Build: id, Lease: l.Lease}))
			run := of(&a, l)
			var leftOut build.RowPlan
			truth, _, _ := strings.Cut(run, "/")
			if l.MayLeaveOut {
				for row := range strings.LastIndexByte(truth, 't') + 1 {
					leftOut += map[bool]build.RowPlan{true: "t", false: "."}[truth[row] == 't']
				}
			}
			runs[l.Lease] = run
			f.must(f.commitRun(w, id, l.Lease, run, leftOut))
		}
		f.duties()
		f.open()
		f.tick(500)
	}
	for b := f.build(id); b.State.Delivering(); b = f.build(id) {
		if _, ok := b.AgreedRow(0); ok {
			f.t.Fatal("a row is agreed before its digest was compared with the manifest")
		}
		if run := runs[b.Attempts[b.Uploader].Lease(id)]; !strings.Contains(run, "/") {
			f.deliver(id)
			return run
		}
		f.tick(f.genesis.Params.LeaseMillis)
	}
	return ""
}

func (f *farm) submitRows(lane build.Lane, validators int) ID {
	terms := f.terms(lane)
	terms.Validators = uint32(validators)
	if lane == build.LaneHouse {
		return f.submit(0, terms)
	}
	terms.Budget = terms.MinBudget(&f.genesis.Params)
	id := f.submit(0, terms)
	f.auctioned(id, prices(len(f.workers))...)
	return id
}

func rowsFarm(t *testing.T, lane build.Lane, workers int, seed uint64) *farm {
	o := farmOptions{lane: lane, workers: workers, replicas: 2, seed: seed}
	if lane != build.LaneHouse {
		o.drop, o.stake = 100_000*credit, 10_000*credit
	}
	return newFarm(t, o)
}

// checks has a letter for each row: reproduced, flaky and handed out as that, or - for one that needs its own build.
func checks(b *build.Build, rows int) (out string) {
	for row := range rows {
		_, agreed := b.AgreedRow(row)
		switch {
		case agreed:
			out += "r"
		case b.RowAssurance(row).Meets(assurance.Order{}) == nil:
			out += "f"
		default:
			out += "-"
		}
	}
	return out
}

func TestRowsOfAShift(t *testing.T) {
	const house, spot = build.LaneHouse, build.LaneSpot
	for name, c := range map[string]struct {
		lane                  build.Lane
		workers               int
		first, recheck, panel string
		plan                  string // of the builder's recheck
		verdict               build.State
		checks                string
		slashed, unpaid       bool // the builder
	}{
		"all agree":                      {spot, 8, "aaa aaa aaa", "", "", "", build.Agreed, "rrr", false, false},
		"a time stamp":                   {spot, 8, "aaa aba aca", "ada aea afa", "", "k.k", build.NonDeterministic, "rfr", false, false},
		"two time stamps":                {house, 3, "aaa abb acc", "add aee aff", "", "k..", build.NonDeterministic, "rff", false, false},
		"a host name":                    {house, 3, "aaa aba aca", "aaa aba aca", "", "k.k", build.EnvironmentDependent, "rfr", false, false},
		"a coin":                         {spot, 8, "aaa aba aba", "aba aaa aba", "aaa aba aaa aba aba", "k.k", build.EnvironmentDependent, "rfr", false, false},
		"a forger behind a coin":         {spot, 8, "xaa aaa aaa", "yaa aaa aaa", "aba aaa aba aaa aba", ".kk", build.EnvironmentDependent, "frr", false, true},
		"two kinds of machines":          {spot, 8, "aba aaa aaa", "aba aaa aaa", "aba aaa aba aca aba", "k.k", build.EnvironmentDependent, "rfr", false, false},
		"a forger":                       {spot, 8, "axa aaa aaa", "axa aaa aaa", "aaa aaa aaa aaa aaa", "k.k", build.Judged, "rrr", true, true},
		"a forger behind a time stamp":   {spot, 8, "xaa aba aca", "yda aea afa", "", "..k", build.NonDeterministic, "-fr", false, true},
		"the same against one validator": {house, 8, "xaa aba", "yda aea", "", "..k", build.NonDeterministic, "-fr", false, false},
		"a forger with honest digests":   {spot, 8, "axa/aaa aaa aaa", "axa/aaa aaa aaa", "aaa aaa aaa aaa aaa", "kkk", build.Judged, "rrr", true, true},
		"the same behind a time stamp":   {house, 3, "xaa/aaa aba aca", "xda/ada aea afa", "", "k.k", build.Failed, "---", false, false},
		"a right result with false rows": {house, 3, "aaa/axa aaa aaa", "", "", "", build.Agreed, "rrr", false, false},
		"a validator frames the builder": {spot, 8, "aba aaa/abx aaa/abx", "aba aaa/abx aaa/abx", "aaa aaa aaa aaa aaa", "kk.", build.Judged, "rrr", false, true},
		"a validator claims no rows":     {house, 3, "aaa aba/ aca", "ada aea/ afa", "", "...", build.NonDeterministic, "---", false, false},
		"a row is left out":              {house, 3, "ata ata ata", "", "", "", build.Agreed, "r-r", false, false},
		"one left out, one flaky":        {house, 3, "taa tba tca", "tda tea tfa", "", "t.k", build.NonDeterministic, "-fr", false, false},
		"a slow validator":               {house, 3, "ata T ata", "ata T ata", "", "ktk", build.Judged, "r-r", false, false},
		"a slow validator, a time stamp": {house, 3, "aaa T aca", "ada T afa", "", "k.k", build.EnvironmentDependent, "-f-", false, false},
	} {
		t.Run(name, func(t *testing.T) {
			f := rowsFarm(t, c.lane, c.workers, 3)
			runs := [][]string{strings.Fields(c.first), strings.Fields(c.recheck), append([]string{""}, strings.Fields(c.panel)...)}
			id := f.submitRows(c.lane, len(runs[0])-1)
			var plan build.RowPlan
			delivered := f.runRows(id, func(a *build.Attempt, l Lease) string {
				if a.Round == build.RoundRecheck && a.Seat == 0 {
					plan = l.Rows
				} else if (a.Round != build.RoundRecheck || runs[0][a.Seat] == "T") && l.Rows != f.build(id).LeftOut {
					t.Errorf("%v seat %d is to run %q", a.Round, a.Seat, l.Rows)
				}
				return runs[a.Round][a.Seat]
			})
			b := f.build(id)
			if got := checks(b, 3); b.Verdict != c.verdict || got != c.checks || string(plan) != c.plan {
				t.Errorf("%v with rows %q after a recheck of %q: %s", b.Verdict, got, plan, b.Reason)
			}
			if b.Builder().Slashed != c.slashed || c.lane == spot && (b.Payment == 0) != c.unpaid {
				t.Errorf("the builder is slashed: %v, and paid %v", b.Builder().Slashed, b.Payment)
			}
			for row := range delivered {
				if d, ok := b.AgreedRow(row); ok && d != digestOfRow(row, delivered[row]) {
					t.Errorf("row %d is agreed with another digest than was delivered", row)
				}
			}
			f.snapshotRestore(1)
			f.same()
		})
	}
}

// Whoever is paid, or validates, cannot leave a row out. Rules 8 know neither such a commit nor row digests.
func TestWhoMayLeaveRowsOut(t *testing.T) {
	started := func(f *farm, id ID) (w int, lease ID) {
		f.duties()
		attempts := f.build(id).Attempts
		a := attempts[slices.IndexFunc(attempts, func(a build.Attempt) bool { return a.Active() })]
		w, lease = f.workerIndex(a.Worker), a.Lease(id)
		f.must(f.command(f.workers[w], build.TypeStart, &build.LeaseRef{Build: id, Lease: lease}))
		return w, lease
	}
	f := rowsFarm(t, build.LaneSpot, 8, 1)
	id := f.submitRows(build.LaneSpot, 2)
	w, lease := started(f, id)
	f.refused(build.CodeNotAllowed, f.commitRun(w, id, lease, "at", ".t"))

	f = rowsFarm(t, build.LaneHouse, 3, 1)
	id = f.submitRows(build.LaneHouse, 1)
	w, lease = started(f, id)
	f.must(f.commitRun(w, id, lease, strings.Repeat("a", build.MaxRows), ""))
	w, lease = started(f, id)
	f.refused(build.CodeNotAllowed, f.commitRun(w, id, lease, "at", ".t"))

	f = houseFarm(t, build.RulesGuarded, 3)
	id = f.submitRows(build.LaneHouse, 1)
	w, lease = started(f, id)
	if why := f.refused(build.CodeMalformed, f.commitRun(w, id, lease, "at", ".t")); !strings.HasSuffix(why, "6 bytes left over") {
		t.Errorf("rules 8 say %q", why)
	}
	if why := f.refused(build.CodeMalformed, f.commitRun(w, id, lease, strings.Repeat("a", build.MaxRows), "")); !strings.HasSuffix(why, "limit 8192") {
		t.Errorf("rules 8 say %q", why)
	}
	f.must(f.commitRun(w, id, lease, "aa", ""))
	w, lease = started(f, id)
	f.must(f.commitRun(w, id, lease, "aa", ""))
	f.refused(build.CodeMalformed, f.openCommand(f.state().Openings()[0]))
	f.refused(build.CodeMalformed, f.command(nil, build.TypeOpening, &build.OpeningOf{Opening: openingOf("aa")})) // before the build is looked up
}

// A challenge's panel would refute an honest result if it ran a row that the result leaves out.
func TestAChallengeLeavesTheSameRowsOut(t *testing.T) {
	f := rowsFarm(t, build.LaneHouse, 6, 1)
	log := f.certify()
	id := f.submitRows(build.LaneHouse, 1)
	f.runRows(id, func(*build.Attempt, Lease) string { return "ata" })
	f.tick(5_000)
	f.duties()
	challenge := f.must(f.command(f.requesters[1], build.TypeChallenge, log.challengeOf(log.find(id))))
	f.runRows(challenge, func(_ *build.Attempt, l Lease) string {
		if l.Rows != ".t" || l.MayLeaveOut {
			return "aaa"
		}
		return "ata"
	})
	if b := f.build(challenge); b.Verdict != build.Upheld {
		t.Errorf("%v: %s", b.Verdict, b.Reason)
	}
}

// Proposers cannot change an opening's rows, and every opening has one encoding.
func TestTheCommitmentCoversRows(t *testing.T) {
	seen := map[ID]bool{}
	for _, run := range []string{"aa/", "aa", "aa/a", "aa/ab", "aa/aaa"} {
		o := openingOf(run)
		var back build.Opening
		check(t, wire.Decode(wire.Encode(&o), &back))
		seen[back.Commitment(ID{}, ID{}, ID{})] = true
	}
	if len(seen) != 5 {
		t.Errorf("5 openings have %d commitments", len(seen))
	}
}

// randomShift is a shift with rows of random kinds, and one machine that may be slow or dishonest.
type randomShift struct {
	rng    *rand.Rand
	kinds  string // by row: a is steady, s a time stamp, c a coin, t too slow
	odd    string // what the odd machine does
	seat   uint32 // its seat in the first round
	forged int    // the steady row that it forges
	clock  byte
	first  map[uint32]string // by seat, without lies
	rerun  []int             // the rows that the last recheck of an honest machine ran
}

func (s *randomShift) run(a *build.Attempt, l Lease) string {
	odd := a.Round != build.RoundPanel && a.Seat == s.seat
	if odd && s.odd == "slow" {
		return "T"
	}
	rows := []byte(s.kinds)
	var ran []int
	for row, kind := range rows {
		if _, out := l.Rows.LeftOut(row); out {
			continue
		}
		if l.Rows.Keeps(row) {
			rows[row] = s.first[a.Seat][row]
			continue
		}
		ran = append(ran, row)
		switch kind {
		case 's':
			s.clock++
			rows[row] = 128 + s.clock
		case 'c':
			rows[row] = "aab"[s.rng.IntN(3)]
		}
	}
	honest := string(rows)
	if a.Round == build.RoundFirst {
		s.first[a.Seat] = honest
	} else if a.Round == build.RoundRecheck && !odd {
		s.rerun = ran
	}
	if !odd || s.odd == "honest" {
		return honest
	}
	rows[s.forged] = 'x'
	switch {
	case s.odd == "lies":
		return honest + "/" + string(rows)
	case s.odd == "hides":
		return string(rows) + "/" + honest
	case s.odd == "wavers" && a.Round == build.RoundRecheck:
		rows[s.forged] = 'y'
	}
	return string(rows)
}

// The oracle knows what each row is. Every settled build is also judged by the second implementation.
func TestRandomShifts(t *testing.T) {
	longtest.Slow(t)
	seen := map[string]int{}
	for seed := range uint64(150) {
		rng := rand.New(rand.NewPCG(seed, 28))
		lane, k := []build.Lane{build.LaneHouse, build.LaneSpot}[seed%2], 1+max(int(seed%2), rng.IntN(2))
		s := &randomShift{rng: rng, kinds: "a", first: map[uint32]string{}, seat: rng.Uint32N(uint32(k + 1))}
		s.odd = []string{"honest", "honest", "slow", "forges", "wavers", "lies", "hides"}[rng.IntN(7)]
		for range 1 + rng.IntN(4) {
			s.kinds += string("aaasct"[rng.IntN(6)])
		}
		if lane != build.LaneHouse || s.odd == "slow" && s.seat == 0 { // then no row is left out
			s.kinds = strings.ReplaceAll(s.kinds, "t", "a")
		}
		f := rowsFarm(t, lane, 8, seed)
		id := f.submitRows(lane, k)
		delivered := f.runRows(id, s.run)
		b := f.build(id)
		got := checks(b, len(s.kinds))
		fail := func(format string, args ...any) {
			t.Errorf("seed %d, rows %s, seat %d %s: %v with %q, %s: %s", seed, s.kinds, s.seat, s.odd, b.Verdict, delivered, got, fmt.Sprintf(format, args...))
		}
		var differ []int
		for row, kind := range []byte(s.kinds) {
			d, agreed := b.AgreedRow(row)
			switch {
			case agreed && d != digestOfRow(row, delivered[row]):
				fail("row %d is agreed with a false digest", row)
			case got[row] != '-' && delivered != "T" && (delivered[row] == 'x' || kind == 't'):
				fail("row %d is handed out", row)
			case agreed && kind == 's':
				fail("the time stamp in row %d is reproduced", row)
			case s.odd == "honest" && b.Delivers && (kind == 'a' && !agreed || kind == 's' && got[row] != 'f'):
				fail("row %d costs another build", row)
			}
			for _, run := range s.first {
				if s.odd == "honest" && run[row] != s.first[0][row] {
					differ = append(differ, row)
					break
				}
			}
			seen[string(kind)+got[row:row+1]]++
		}
		if s.odd == "honest" && !slices.Equal(s.rerun, differ) {
			fail("rechecks ran the rows %v, and %v differ", s.rerun, differ)
		}
		for _, a := range b.Attempts {
			if guilty := a.Round == build.RoundFirst && a.Seat == s.seat && s.odd != "slow" && s.odd != "honest"; a.Slashed && !guilty && !strings.Contains(s.kinds, "c") {
				fail("%v seat %d is slashed", a.Round, a.Seat)
			}
		}
		if k == 2 && s.seat == 0 && (s.odd == "forges" || s.odd == "wavers") && b.Payment > 0 {
			fail("the forger earns %v", b.Payment)
		}
		f.same()
	}
	for _, want := range []string{"ar", "a-", "sf", "cr", "c-", "t-"} {
		if seen[want] == 0 {
			t.Errorf("no row of the kind %c ended as %c", want[0], want[1])
		}
	}
}

// dated is an honest run of a shift whose row 1 has the date. The day ends after the builder's first run.
func dated(a *build.Attempt, l Lease) string {
	if l.Builder || a.Seat == 0 && l.Rows.Keeps(1) {
		return "aaa"
	}
	return "aba"
}

// Nobody disputes a row with the only party that has a result. If it kept its rows, it would seem to repeat them.
func TestTheOnlyVoterRunsAllRowsAgain(t *testing.T) {
	for lane, validators := range map[build.Lane]int{build.LaneHouse: 1, build.LaneSpot: 2} {
		f := rowsFarm(t, lane, 12, 3)
		id := f.submitRows(lane, validators)
		f.runRows(id, func(a *build.Attempt, l Lease) string {
			if a.Round != build.RoundPanel && a.Seat > 0 {
				return "T"
			}
			return dated(a, l)
		})
		b := f.build(id)
		if points, _ := f.state().PenaltyPoints(b.Builder().Worker); b.Verdict != build.Judged || b.Builder().Slashed || points > 3 {
			t.Errorf("%v: %v; the builder is slashed: %v, and has %d points", lane, b.Verdict, b.Builder().Slashed, points)
		}
	}
}

// A requester knows the rows of its direct answers. Its validator claims their digests, so no row is run again.
func TestFalseRowDigestsSuspendNoHonestBuilder(t *testing.T) {
	f := houseFarm(t, 0, 6)
	for range 3 {
		terms := f.namedTerms(0)
		terms.Validators = 1
		id := f.submit(0, terms)
		f.runRows(id, func(a *build.Attempt, l Lease) string {
			if a.Round != build.RoundPanel && a.Seat > 0 {
				return "aba/aaa"
			}
			return dated(a, l)
		})
		if b := f.build(id); b.Verdict != build.Judged {
			t.Fatalf("%v: %s", b.Verdict, b.Reason)
		}
	}
	f.wantRecord(9, 3)
}
