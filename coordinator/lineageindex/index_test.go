package lineageindex

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api/action"
	"gavel/cas"
	"gavel/coordinator/service"
	"gavel/internal/proof/lineage"
	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/prooftest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/verify/logleaves"
)

var images = []string{"", "sha256:" + strings.Repeat("a", 64), "sha256:" + strings.Repeat("b", 64)}

// randomBuild settles a build whose files come from a small pool, so that they have many makers and users.
func randomBuild(f *fakeFarm, rng *rand.Rand) {
	file := func() string { return strings.TrimPrefix(fmt.Sprint(rng.IntN(150)), "0") } // 0 is the empty file
	steps := make([]*fakeStep, 1+rng.IntN(2)*rng.IntN(4))
	for i := range steps {
		s := &fakeStep{inputs: map[string]string{}, outputs: []string{file(), file()}[:rng.IntN(3)]}
		for range rng.IntN(3) {
			s.inputs[[]string{"f", "a/f", "a/g", "a/b/f", "c/b/f"}[rng.IntN(5)]] = file()
		}
		if rng.IntN(10) == 0 {
			s.forged = []string{file(), file()}
		}
		if rng.IntN(10) == 0 {
			s.purl = fmt.Sprint("pkg:npm/%40scope/pad@", rng.IntN(2))
		}
		steps[i] = s
	}
	f.settle(order{account: byte(1 + rng.IntN(3)), worker: byte(1 + rng.IntN(9)), image: images[rng.IntN(3)*rng.IntN(2)], unsampled: rng.IntN(2) == 0}, steps...)
}

// outcome is a result of a step, for the oracle.
type outcome struct {
	*fakeStep
	refuted bool
	files   []string
}

func (f *fakeFarm) outcomes() (out []outcome) {
	for _, s := range f.steps {
		out = append(out, outcome{s, false, s.outputs})
		if s.forged != nil && !slices.Equal(s.forged, s.outputs) {
			out = append(out, outcome{s, true, s.forged})
		}
	}
	return out
}

func nameOf(s lineage.Step, refuted bool) string { return fmt.Sprint(named(s), " ", refuted) }

// naiveRecall looks at all steps again for each level. It returns the depth of each.
func naiveRecall(all []outcome, uses func(outcome) bool) map[string]int {
	depths := map[string]int{}
	for depth := 0; ; depth++ {
		bad := map[string]bool{}
		for _, o := range all {
			if _, again := depths[nameOf(o.Step, o.refuted)]; !again && uses(o) {
				depths[nameOf(o.Step, o.refuted)] = depth
				for _, file := range o.files {
					bad[file] = file != ""
				}
			}
		}
		if len(bad) == 0 {
			return depths
		}
		uses = func(o outcome) bool {
			return slices.ContainsFunc(slices.Collect(maps.Values(o.inputs)), func(file string) bool { return bad[file] })
		}
	}
}

// The index is made in pieces, with a store that fails and a process that ends, or at once from the whole log.
func TestTheIndexAnswersLikeASearchOfAllSteps(t *testing.T) {
	for seed := range uint64(6) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			rng, f, path := rand.New(rand.NewPCG(seed, 31)), newFakeFarm(t), filepath.Join(t.TempDir(), "index")
			x := f.open(path)
			for range 80 {
				randomBuild(f, rng)
				if rng.IntN(4) > 0 {
					continue
				}
				failed := false
				f.broken = func() error {
					if rng.IntN(20) > 0 {
						return nil
					}
					failed = true
					return errors.New("the disk fails")
				}
				if err := x.follow(t.Context(), f, f); failed != (err != nil) {
					t.Fatalf("the store has failed: %v; the index says %v", failed, err)
				}
				x.Close()
				x, f.broken = f.open(path), nil
			}
			f.follow(x)
			for _, x := range []*Index{x, f.index()} {
				compareMakers(t, f, x)
				compareRecalls(t, f, x)
			}
		})
	}
}

func compareMakers(t *testing.T, f *fakeFarm, x *Index) {
	for n := range 150 {
		file := strings.TrimPrefix(fmt.Sprint(n), "0")
		var want, got []string
		for _, o := range f.outcomes() {
			if at := slices.Index(o.files, file); at >= 0 && !(o.refuted && slices.Contains(o.outputs, file)) {
				want = append(want, fmt.Sprint(nameOf(o.Step, o.refuted), " out", at, " of ", o.account))
			}
		}
		for _, m := range must(x.makers(sumOf(file), build.ID{2}, func(owner) bool { return true })) {
			got = append(got, fmt.Sprint(nameOf(m.Step, m.Refuted), " ", m.path, " of ", m.Account[0]))
		}
		slices.Sort(want)
		if !slices.Equal(want, slices.Sorted(slices.Values(got))) {
			t.Errorf("file %q was made by %v, want %v", file, got, want)
		}
	}
}

func compareRecalls(t *testing.T, f *fakeFarm, x *Index) {
	uses := map[node]func(outcome) bool{}
	for n := range 30 {
		uses[blobNode(sumOf(fmt.Sprint(n+1)))] = func(o outcome) bool {
			return slices.Contains(slices.Collect(maps.Values(o.inputs)), fmt.Sprint(n+1))
		}
	}
	for worker := range byte(9) {
		uses[workerNode(build.ID{worker + 1})] = func(o outcome) bool {
			return o.worker == worker+1 && (o.refuted || o.forged == nil || slices.Equal(o.forged, o.outputs))
		}
	}
	uses[imageNode(images[1])] = func(o outcome) bool { return o.image == images[1] }
	exact, anyVersion := packageNodes("pkg:npm/@scope/pad@1")
	uses[exact] = func(o outcome) bool { return strings.HasSuffix(o.purl, "@1") }
	uses[anyVersion] = func(o outcome) bool { return o.purl != "" }
	deepest := 0
	for of, used := range uses {
		for _, hidden := range []byte{0, 3} {
			got := map[string]int{}
			for _, r := range recallAll(x, of, func(r *run) bool { return r.Account[0] != hidden }) {
				got[nameOf(r.Step, r.Refuted)], deepest = r.depth, max(deepest, r.depth)
			}
			if want := naiveRecall(slices.DeleteFunc(f.outcomes(), func(o outcome) bool { return o.account == hidden }), used); !maps.Equal(got, want) {
				t.Fatalf("without account %d the recall of %x has %v, want %v", hidden, of, got, want)
			}
		}
	}
	if deepest < 2 {
		t.Errorf("no recall was deeper than %d", deepest)
	}
}

func TestPackageURLsAsPeopleWriteThem(t *testing.T) {
	for _, c := range []struct {
		listed, asked string
		found         bool
	}{
		{"pkg:npm/%40types/node@1.0", "pkg:npm/@types/node", true},
		{"pkg:npm/%40types/node@1.0", "pkg:npm/@types/other", false},
		{"pkg:pypi/typing-extensions@4.1?file_name=a.whl", "pkg:pypi/Typing_Extensions@4.1", true},
		{"pkg:golang/example.com/a@v1.0.0%2Bincompatible", "pkg:golang/example.com/a@v1.0.0+incompatible", true},
		{"pkg:cargo/a@1.0.0", "pkg:cargo/a@1.0", false},
	} {
		exact, anyVersion := packageNodes(c.listed)
		if asked, _ := packageNodes(c.asked); (asked == exact || asked == anyVersion) != c.found {
			t.Errorf("%s finds %s: want %v", c.asked, c.listed, c.found)
		}
	}
}

// Copies of a file hide neither its origin, nor its strongest maker, nor a forgery, and other accounts do not hide the caller's.
func TestAFileWithManyMakers(t *testing.T) {
	f, origin, strong, mine := newFakeFarm(t), &fakeStep{outputs: []string{"x"}}, &fakeStep{outputs: []string{"x"}}, &fakeStep{outputs: []string{"x"}}
	f.settle(order{account: 1, worker: 1, unsampled: true}, origin)
	f.settle(order{account: 1, worker: 1}, strong)
	f.settle(order{account: 1, worker: 1}, &fakeStep{outputs: []string{"y"}, forged: []string{"x"}})
	f.settle(order{account: 250, worker: 1, unsampled: true}, mine)
	for account := range byte(30) {
		copies := make([]*fakeStep, 40)
		for i := range copies {
			copies[i] = &fakeStep{inputs: map[string]string{"in": "x"}, outputs: []string{"x"}}
		}
		f.settle(order{account: 1 + account, worker: 1, unsampled: true}, copies...)
	}
	all := must(f.index().makers(sumOf("x"), build.ID{mine.account}, func(owner) bool { return false }))
	if len(all) > 1+maxCandidates+maxOfOwner || all[0].Step != mine.Step || all[1].Step != strong.Step || all[maxOfOwner-1].Step != origin.Step || !all[maxOfOwner].Refuted {
		t.Errorf("%d makers begin with %v and %v, and those of the first account end with %v", len(all), all[0].Step, all[1].Step, all[maxOfOwner-1:maxOfOwner+1])
	}
	for _, team := range []byte{1, 30} { // the accounts up to this one are the caller's team
		var found []producer
		for _, m := range all {
			found = append(found, producer{maker: m})
			if m.Account[0] <= team {
				found[len(found)-1].right = own
			}
		}
		if found = new(question).best(found); len(found) != maxProducers || found[0].Step != strong.Step || !slices.ContainsFunc(found, func(p producer) bool { return p.Refuted }) {
			t.Errorf("a team of %d is told of %d producers, which must begin with the strongest and have the refuted one", team, len(found))
		}
	}
}

// The sweeper leaves alone what young builds need, also the directories that they share with old ones. An index that is
// made after the sweep says which steps it cannot follow.
func TestEvidenceOutlivesTheSweep(t *testing.T) {
	f, now := newFakeFarm(t), time.Now()
	step := func(own string) *fakeStep {
		return &fakeStep{inputs: map[string]string{"shared/deep/f": "header", "own/f": own}, outputs: []string{own + ".o"}}
	}
	f.settle(order{account: 1, worker: 1, wallMillis: now.AddDate(0, 0, -12).UnixMilli()}, step("a"), step("b"))
	x, old := f.index(), maps.Clone(f.blobs)
	f.blobs = map[cas.Digest][]byte{}
	forged := step("d")
	forged.forged = []string{"evil"}
	f.settle(order{account: 2, worker: 1, wallMillis: now.AddDate(0, 0, -9).UnixMilli()}, step("c"), forged)
	f.follow(x)
	young := maps.Clone(f.blobs)
	maps.Copy(f.blobs, old)
	f.put([]byte("header"))
	farm := &service.Server{Config: service.Config{FSM: must(raftfsm.New(must(audittest.New(audittest.Options{Seed: 1})).Genesis))}}
	if _, _, err := New(Config{Index: x, Farm: farm, Retain: func() time.Duration { return 10 * 24 * time.Hour }}).Keeping(f).Sweep(t.Context(), now, func(string) bool { return false }); err != nil {
		t.Fatal(err)
	}
	if len(young) < 10 || !maps.EqualFunc(f.blobs, young, slices.Equal) {
		t.Errorf("%d blobs stay, want the %d of the young build", len(f.blobs), len(young))
	}
	for d := range old { // the store never sweeps the action and command of a build
		if a, err := readAction(func(d cas.Digest) ([]byte, error) { return old[d], nil }, d); err == nil {
			f.blobs[d], f.blobs[a.Command] = old[d], old[a.Command]
		}
	}
	again := f.index()
	if gone := must(again.countUnreadable()); !maps.Equal(gone, map[owner]uint64{{Account: build.ID{1}}: 2}) || len(must(x.countUnreadable())) > 0 {
		t.Errorf("the steps without inputs are %v", gone)
	}
	if len(must(again.makers(sumOf("a.o"), build.ID{}, func(owner) bool { return false }))) != 1 {
		t.Error("an old step is not found by its output")
	}
}

// Only the file ends shows the results of a shift with a failed row.
func TestTheEndsOfAShiftAreKeptOrCountedAsGone(t *testing.T) {
	f := newFakeFarm(t)
	f.settle(order{account: 1, worker: 1}, &fakeStep{outputs: []string{"x"}}, &fakeStep{})
	rows := []*build.Manifest{{Status: build.StatusExited}, {Status: build.StatusExited, ExitCode: 1}}
	m, ends, err := action.Joined(rows)
	for path := range f.files {
		f.files[path] = must(m, err).Bytes()
	}
	if gone := must(f.index().countUnreadable()); !maps.Equal(gone, map[owner]uint64{{Account: build.ID{1}}: 2}) {
		t.Errorf("the steps that a recall cannot follow are %v", gone)
	}
	f.put(ends)
	if x := f.index(); len(must(x.countUnreadable())) > 0 || !x.needs(cas.Of(ends).Hash, 0) {
		t.Error("the sweeper may take the ends, or their rows count as gone")
	}
}

// The farm state forgets old withdrawals. This one has never had any.
func TestAWithdrawalThatOnlyTheStatusListHas(t *testing.T) {
	built, f := prooftest.New(t), newFakeFarm(t)
	id := built.Alone(audittest.Script{Validators: 2, Priced: true}, prooftest.Task{Out: prooftest.Files{"a.o": "A"}})
	must(built.World.Challenge(id, audittest.FindsOther))
	f.files[logleaves.StatusPath] = built.All().Status
	s := New(Config{Logged: f, Farm: &service.Server{Config: service.Config{FSM: must(raftfsm.New(built.World.Genesis))}}})
	old, q := &run{Step: lineage.Step{Build: id}}, s.ask(t.Context(), build.ID{1})
	if r := q.withStatus(old); !r.Refuted || !r.Assurance.Withdrawn || q.withStatus(&run{}).Refuted || q.failed != nil {
		t.Errorf("the withdrawn step is %+v: %v", r, q.failed)
	}
	f.files[logleaves.StatusPath], q = []byte("damaged"), s.ask(t.Context(), build.ID{1})
	q.withStatus(old)
	if q.failed == nil {
		t.Error("a question is answered although the withdrawals are not known")
	}
}

// With the list from before the withdrawal, a proof of the withdrawn result would pass.
func TestEvidenceComesWithAListThatHasItsWithdrawals(t *testing.T) {
	built, f := prooftest.New(t), newFakeFarm(t)
	id := built.Alone(audittest.Script{Validators: 2, Priced: true}, prooftest.Task{Out: prooftest.Files{"a.o": "A"}})
	f.files[logleaves.StatusPath] = built.All().Status
	must(built.World.Challenge(id, audittest.FindsOther))
	fsm := must(raftfsm.New(built.World.Genesis))
	if err := fsm.Restore(bytes.NewReader(built.World.Snapshot())); err != nil {
		t.Fatal(err)
	}
	impatient, cancel := context.WithCancel(t.Context())
	cancel()
	q := New(Config{Logged: f, Farm: &service.Server{Config: service.Config{FSM: fsm}}}).ask(impatient, build.ID{1})
	if _, err := q.statusFor([]build.ID{{2}, id}); status.Code(err) != codes.Unavailable {
		t.Errorf("the list from before the withdrawal: %v", err)
	}
	if list, err := q.statusFor([]build.ID{{2}}); err != nil || !bytes.Equal(list, f.files[logleaves.StatusPath]) {
		t.Errorf("another build does not get that list: %v", err)
	}
	f.files[logleaves.StatusPath] = built.All().Status
	if list, err := q.statusFor([]build.ID{{2}, id}); err != nil || !bytes.Equal(list, f.files[logleaves.StatusPath]) {
		t.Errorf("the list with the withdrawal is not returned: %v", err)
	}
}

func TestADamagedIndexIsMadeAgain(t *testing.T) {
	f, path := newFakeFarm(t), filepath.Join(t.TempDir(), "index")
	f.settle(order{account: 1, worker: 1}, &fakeStep{outputs: []string{"x"}})
	if err := os.WriteFile(path, []byte(strings.Repeat("no index", 4096)), 0o600); err != nil {
		t.Fatal(err)
	}
	x := f.open(path)
	f.follow(x)
	if must(x.delivered(f.steps[0].Step)) == nil {
		t.Error("the new index lacks the build")
	}
}

// busyFarm has so many actions like those of a C++ build. A chain of 50 among them, evenly spread, begins with the file "bad".
func busyFarm(t testing.TB, actions int) *fakeFarm {
	f, link := newFakeFarm(t), "bad"
	var shift []*fakeStep
	for i := range actions {
		s := &fakeStep{inputs: map[string]string{fmt.Sprintf("src/p%d/f.cc", i%50): fmt.Sprint("source ", i)}, outputs: []string{fmt.Sprint("object ", i), fmt.Sprint("list ", i)}}
		for h := range 20 {
			s.inputs[fmt.Sprintf("include/l%d/h%d", h/10, h)] = fmt.Sprint("header ", h, i%7*(h/10))
		}
		if i%(actions/50) == 0 {
			s.inputs["bin/link"], link = link, s.outputs[0]
		}
		if shift = append(shift, s); len(shift) == 100 {
			f.settle(order{account: 1, worker: byte(1 + i%4)}, shift...)
			shift = nil
		}
	}
	return f
}

// BenchmarkRecall prints what a recall costs among 100,000 actions, as a ratio to the same among 1,000. The aim is 2.
func BenchmarkRecall(b *testing.B) {
	small, busy := busyFarm(b, 1000).index(), busyFarm(b, 100_000)
	large, began := busy.open(filepath.Join(b.TempDir(), "index")), time.Now()
	if err := large.follow(context.Background(), busy, busy); err != nil {
		b.Fatal(err)
	}
	indexing := time.Since(began)
	var took [2]time.Duration
	for b.Loop() {
		for i, x := range []*Index{small, large} {
			began := time.Now()
			if found := recallAll(x, blobNode(sumOf("bad")), func(*run) bool { return true }); len(found) != 50 {
				b.Fatalf("%d steps are recalled, want 50", len(found))
			}
			took[i] += time.Since(began)
		}
	}
	b.ReportMetric(float64(took[1])/float64(took[0]), "x-1000-actions")
	b.ReportMetric(float64(indexing.Microseconds())/100_000, "µs/indexed-action")
	tx := must(large.db.Begin(false))
	defer tx.Rollback()
	b.ReportMetric(float64(tx.Size())/100_000, "B/indexed-action")
}
