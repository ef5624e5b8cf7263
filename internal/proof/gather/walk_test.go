package gather_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"gavel/api/action"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/assurance"
	"gavel/internal/proof/gather"
	"gavel/internal/proof/lineage"
	"gavel/internal/testkit/longtest"
	"gavel/raftfsm/build"
)

// run is a step of the fake farm. A file is one letter, which is also its path, and "_" is the empty file.
type run struct {
	from, to                           string
	strength                           int
	refuted, foreign, secret, unjudged bool
	// A colleague's run is neither ordered by the caller nor given to it. All are of one colleague.
	colleague, withdrawn bool
}

// farm implements lineage.Farm. Two runs share each shift.
type farm struct {
	runs  []run
	calls int
	build build.ID // that the caller names
}

func sumOf(file rune) lineage.Sum {
	return sha256.Sum256([]byte(strings.Trim(string(file), "_")))
}

func stepOf(i int) lineage.Step { return lineage.Step{Build: build.ID{byte(i / 2)}, Row: i % 2} }

func (f *farm) Producers(_ context.Context, files []lineage.Sum, beside ...lineage.Step) (out []lineage.Producer, _ error) {
	f.calls++
	near := map[bool]bool{} // by run.colleague
	for i, r := range f.runs {
		near[r.colleague] = near[r.colleague] || slices.Contains(beside, stepOf(i))
	}
	for i, r := range f.runs {
		for _, file := range r.to {
			if slices.Contains(files, sumOf(file)) {
				is := assurance.Assurance{Verdict: assurance.Reproduced, Confirmations: r.strength, Withdrawn: r.withdrawn}
				if r.unjudged {
					is.Verdict = assurance.Pending
				}
				out = append(out, lineage.Producer{
					Step: stepOf(i), File: sumOf(file), Path: string(file), Assurance: is, Refuted: r.refuted || r.withdrawn, Own: !r.foreign, Readable: !r.secret,
					Others: r.colleague, Beside: near[r.colleague],
				})
			}
		}
	}
	slices.SortStableFunc(out, func(a, b lineage.Producer) int {
		if a.Others != b.Others {
			return map[bool]int{true: 1, false: -1}[a.Others]
		}
		return b.Assurance.Confirmations - a.Assurance.Confirmations
	})
	return out, nil
}

func (f *farm) Evidence(_ context.Context, of []lineage.Producer) (*lineage.Proof, error) {
	f.calls++
	p := &lineage.Proof{Genesis: []byte("genesis"), Status: []byte("status")}
	for _, asked := range of {
		i := 2*int(asked.Build[0]) + asked.Row
		dir, result := &tree.Directory{}, &build.Manifest{Status: build.StatusExited}
		for _, file := range slices.Sorted(slices.Values([]rune(f.runs[i].from))) {
			name, err := tree.NewComponent(string(file))
			if err != nil {
				return nil, err
			}
			dir.Files = append(dir.Files, tree.FileNode{Name: name, Digest: cas.Of([]byte(strings.Trim(string(file), "_")))})
		}
		for _, file := range slices.Sorted(slices.Values([]rune(f.runs[i].to))) {
			result.Outputs = append(result.Outputs, build.Output{Path: string(file), Type: build.OutputFile, Digest: sumOf(file), Size: 1})
		}
		root, err := dir.Encode()
		a := &action.Action{Argv: []string{fmt.Sprintf("command %d.", i)}, Root: "host", TimeoutMillis: 1, InputRoot: cas.Of(root)}
		raw, command, bad := a.Encode()
		if err := errors.Join(err, bad); err != nil {
			return nil, err
		}
		step := lineage.Action{Row: asked.Row, Digest: a.Digest.Sum()}
		if f.runs[i].refuted {
			step.Refuted = result.Bytes()
		}
		p.Blobs = append(p.Blobs, raw, command, root)
		at := slices.IndexFunc(p.Builds, func(b lineage.Build) bool { return b.ID == asked.Build })
		if at < 0 {
			at, p.Builds = len(p.Builds), append(p.Builds, lineage.Build{ID: asked.Build, Provenances: [][]byte{[]byte("provenance")}})
		}
		p.Builds[at].Actions = append(p.Builds[at].Actions, step)
	}
	return p, nil
}

// prove returns the numbers of the runs in the proof of the file "a".
func (f *farm) prove(t *testing.T, commit string) (runs []int, _ error) {
	t.Helper()
	committed := func(in lineage.File) bool {
		return strings.ContainsFunc(commit, func(file rune) bool { return sumOf(file) == in.SHA256 })
	}
	if commit == "" {
		committed = nil
	}
	p, last, err := gather.File(t.Context(), f, sumOf('a'), gather.Options{Committed: committed, Build: f.build})
	if err != nil {
		return nil, err
	}
	for _, b := range p.Builds {
		for _, a := range b.Actions {
			runs = append(runs, 2*int(b.ID[0])+a.Row)
		}
	}
	slices.Sort(runs)
	for i, r := range f.runs {
		shown := slices.ContainsFunc(p.Blobs, func(raw []byte) bool { return strings.Contains(string(raw), fmt.Sprintf("command %d.", i)) })
		if shown != (slices.Contains(runs, i) && !r.refuted && !(r.withdrawn && r.colleague)) {
			t.Errorf("%+v: the proof has the runs %v, and shows the command of %d: %t", f.runs, runs, i, shown)
		}
	}
	if _, err := lineage.Encode(p); err != nil || p.File != sumOf('a') || last.File != p.File && !strings.Contains(f.runs[2*int(last.Build[0])+last.Row].to, "a") {
		t.Errorf("%+v: the proof is of %x, its last step is %+v: %v", f.runs, p.File, last, err)
	}
	return runs, nil
}

func TestWhichStepsAProofHas(t *testing.T) {
	link := run{from: "b", to: "a"}
	for name, c := range map[string]struct {
		runs   []run
		commit string
		want   []int
		err    error
	}{
		"a chain":                          {runs: []run{link, {from: "c", to: "b"}, {from: "c", to: "z"}}, want: []int{0, 1}},
		"the strongest producer":           {runs: []run{link, {from: "c", to: "b"}, {from: "d", to: "b", strength: 2}}, want: []int{0, 2}},
		"a file of the commit":             {runs: []run{link, {from: "c", to: "b"}}, commit: "b", want: []int{0}},
		"the file itself is committed":     {runs: []run{link}, commit: "a", want: []int{0}},
		"the producer of this commit":      {runs: []run{link, {from: "o", to: "b", strength: 2}, {from: "n", to: "b"}}, commit: "n", want: []int{0, 2}},
		"the same, a level further up":     {runs: []run{{from: "b", to: "a", strength: 2}, {from: "o", to: "b"}, {from: "c", to: "a"}, {from: "n", to: "c"}}, commit: "n", want: []int{2, 3}},
		"no producer of this commit":       {runs: []run{link, {from: "o", to: "b", strength: 2}, {from: "p", to: "b"}}, commit: "n", want: []int{0, 1}},
		"the empty file":                   {runs: []run{{from: "_", to: "a"}, {to: "_"}}, want: []int{0}},
		"a stranger's producer":            {runs: []run{link, {to: "b", foreign: true, strength: 9}}, want: []int{0}},
		"a stronger copy":                  {runs: []run{link, {from: "b", to: "b", strength: 2}, {from: "c", to: "b"}}, want: []int{0, 2}},
		"only a copy":                      {runs: []run{link, {from: "b", to: "b"}}, want: []int{0}},
		"the file itself is only a copy":   {runs: []run{{from: "a", to: "a"}}, want: []int{0}},
		"packed and unpacked":              {runs: []run{link, {from: "z", to: "b", strength: 2}, {from: "b", to: "z"}, {to: "b"}}, want: []int{0, 3}},
		"a refuted step":                   {runs: []run{link, {from: "c", to: "b", refuted: true}, {to: "c"}}, want: []int{0, 1}},
		"a refuted and a sound step":       {runs: []run{link, {to: "b", refuted: true, strength: 2}, {to: "b"}}, want: []int{0, 2}},
		"a copy does not hide a forgery":   {runs: []run{link, {from: "b", to: "b", strength: 2}, {to: "b", refuted: true}}, want: []int{0, 2}},
		"an admin reads another's graph":   {runs: []run{{from: "b", to: "a", foreign: true}, {to: "b", foreign: true}}, want: []int{0, 1}},
		"nothing made the file":            {runs: []run{{to: "b"}}, err: gather.ErrUnknown},
		"a stranger made the file":         {runs: []run{{to: "a", foreign: true, secret: true}}, err: gather.ErrForeign},
		"an input that awaits its verdict": {runs: []run{link, {to: "b", unjudged: true}}, err: gather.ErrPending},
	} {
		if got, err := (&farm{runs: c.runs}).prove(t, c.commit); !errors.Is(err, c.err) || !slices.Equal(got, c.want) {
			t.Errorf("%s: the runs %v and %v, want %v and %v", name, got, err, c.want, c.err)
		}
	}
}

// A colleague's unrelated build wrote {} too, and her withheld variable was in the proof of a file that read {}.
func TestEqualBytesOfAColleagueAreNoEdge(t *testing.T) {
	link, hers := run{from: "b", to: "a"}, run{from: "c", to: "b", colleague: true, strength: 2}
	for name, c := range map[string]struct {
		runs []run
		want []int
	}{
		"only she made the input":       {[]run{link, hers}, []int{0}},
		"we both made it":               {[]run{link, hers, {to: "b"}}, []int{0, 2}},
		"we both made the file":         {[]run{link, {to: "a", colleague: true, strength: 2}, hers}, []int{0}},
		"I only copied it":              {[]run{link, hers, {from: "b", to: "b"}}, []int{0}},
		"I only copied the file":        {[]run{{from: "a", to: "a"}, {to: "a", colleague: true}}, []int{0}},
		"the file is hers":              {[]run{{from: "bd", to: "a", colleague: true}, hers, {to: "d"}}, []int{0, 1}},
		"mine was withdrawn":            {[]run{link, hers, {to: "b", withdrawn: true}}, []int{0, 2}},
		"hers was withdrawn":            {[]run{link, {to: "b", colleague: true, withdrawn: true}}, []int{0, 1}},
		"one of hers was withdrawn":     {[]run{link, hers, {to: "b", colleague: true, withdrawn: true}}, []int{0}},
		"hers read a refuted file":      {[]run{link, hers, {to: "c", colleague: true, refuted: true}}, []int{0, 1, 2}},
		"her copy hides no refuted one": {[]run{link, {from: "b", to: "b", colleague: true}, {to: "b", colleague: true, refuted: true}}, []int{0, 2}},
	} {
		if got, err := (&farm{runs: c.runs}).prove(t, ""); err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%s: the runs %v and %v, want %v", name, got, err, c.want)
		}
	}
}

// The named build has the runs 2 and 3.
func TestANamedBuildHasTheLastStep(t *testing.T) {
	strong, other := run{from: "n", to: "a", strength: 2}, run{to: "z"}
	for name, c := range map[string]struct {
		runs []run
		want []int
		err  error
	}{
		"a stronger step of the commit": {runs: []run{strong, other, {from: "o", to: "a"}}, want: []int{2}},
		"it was withdrawn":              {runs: []run{strong, other, {to: "a", withdrawn: true}}, want: []int{2}},
		"it copied a forgery":           {runs: []run{{to: "a", refuted: true}, other, {from: "a", to: "a"}}, want: []int{0, 2}},
		"another build refuted it":      {runs: []run{strong, {to: "a", refuted: true}}, want: []int{1}},
		"it made another file":          {runs: []run{strong, other, other}, err: gather.ErrUnknown},
	} {
		if got, err := (&farm{runs: c.runs, build: stepOf(2).Build}).prove(t, "n"); !errors.Is(err, c.err) || !slices.Equal(got, c.want) {
			t.Errorf("%s: the runs %v and %v, want %v and %v", name, got, err, c.want, c.err)
		}
	}
}

func TestALevelCostsTwoCalls(t *testing.T) {
	f := &farm{runs: []run{{from: "bcdefghij", to: "a"}}}
	for _, file := range "bcdefghij" {
		f.runs = append(f.runs, run{from: "z", to: string(file)})
	}
	if runs, err := f.prove(t, ""); err != nil || len(runs) != len(f.runs) || f.calls != 5 {
		t.Errorf("%d steps after %d calls: %v", len(runs), f.calls, err)
	}
}

func TestOneGraphForSeveralOutputs(t *testing.T) {
	f := &farm{runs: []run{{from: "c", to: "ab"}, {from: "d", to: "c"}}}
	p, err := gather.Outputs(t.Context(), f, []lineage.Sum{sumOf('a'), sumOf('b'), sumOf('z')}, gather.Options{Provenances: true})
	if err != nil || len(p.Builds) != 1 || len(p.Builds[0].Actions) != 2 || len(p.Builds[0].Provenances) != 1 {
		t.Errorf("the graph is %+v: %v", p, err)
	}
	if p, err := gather.Outputs(t.Context(), f, []lineage.Sum{sumOf('c')}, gather.Options{}); p != nil || err != nil {
		t.Errorf("a step that reads only leaves has the graph %+v: %v", p, err)
	}
}

// derivable is the oracle: the files that some of the runs make, in any order, from leaves.
func derivable(runs []run, leaf func(rune) bool) map[rune]bool {
	made := map[rune]bool{}
	for range runs {
		for _, r := range runs {
			if r.refuted || !strings.ContainsFunc(r.from, func(in rune) bool { return !leaf(in) && !made[in] }) {
				for _, out := range r.to {
					made[out] = true
				}
			}
		}
	}
	return made
}

// In random farms full of cycles, a proof derives its file whenever the account's runs can, unless it stops at a file
// that only a cycle makes. It has no foreign step and
// none that the file does not need, and it has a refuted step only for a file that sound runs cannot make.
func TestRandomGraphs(t *testing.T) {
	random := rand.New(rand.NewPCG(longtest.Seed(t), 1))
	files := func(least, maximum int) (out string) {
		for _, i := range random.Perm(8)[:least+random.IntN(maximum-least+1)] {
			out += string("abcdefg_"[i])
		}
		return out
	}
	seen := map[string]int{}
	for range longtest.Runs(100_000, 1000) {
		f, commit := &farm{runs: []run{{from: files(1, 3), to: "a"}}}, strings.ReplaceAll(files(0, 1), "a", "")
		for range random.IntN(12) {
			f.runs = append(f.runs, run{from: files(0, 3), to: files(1, 2), strength: random.IntN(4), refuted: random.IntN(8) == 0, foreign: random.IntN(8) == 0})
		}
		numbers, err := f.prove(t, commit)
		if err != nil {
			t.Fatalf("%+v: %v", f.runs, err)
		}
		own := slices.DeleteFunc(slices.Clone(f.runs), func(r run) bool { return r.foreign })
		leaf := func(file rune) bool {
			return strings.ContainsRune(commit+"_", file) || !slices.ContainsFunc(own, func(r run) bool { return strings.ContainsRune(r.to, file) })
		}
		var taken []run
		needed := "a"
		for _, i := range numbers {
			taken = append(taken, f.runs[i])
			if !f.runs[i].refuted {
				needed += strings.Map(func(in rune) rune { return map[bool]rune{true: -1, false: in}[leaf(in)] }, f.runs[i].from)
			}
		}
		can, does := derivable(own, leaf)['a'], derivable(taken, leaf)['a']
		seen[fmt.Sprint("derivable: ", can)]++
		if can && !does && !slices.ContainsFunc(taken, func(r run) bool {
			return strings.ContainsFunc(r.from, func(in rune) bool { return !leaf(in) && !derivable(own, leaf)[in] })
		}) {
			t.Fatalf("%+v with the commit %q: the runs %v make a cycle", f.runs, commit, numbers)
		}
		sound := derivable(slices.DeleteFunc(slices.Clone(own), func(r run) bool { return r.refuted }), leaf)
		for _, r := range taken {
			seen[fmt.Sprint("refuted: ", r.refuted)]++
			if r.foreign || !strings.ContainsFunc(r.to, func(out rune) bool { return strings.ContainsRune(needed, out) && !(r.refuted && sound[out]) }) {
				t.Fatalf("%+v with the commit %q: the runs %v have %+v without need", f.runs, commit, numbers, r)
			}
		}
	}
	if len(seen) != 4 {
		t.Errorf("the farms were only of the kinds %v", slices.Sorted(maps.Keys(seen)))
	}
}

func TestAWalkEndsWithItsCaller(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, _, err := gather.File(ctx, &farm{runs: []run{{from: "b", to: "a"}}}, sumOf('a'), gather.Options{}); !errors.Is(err, context.Canceled) {
		t.Errorf("the walk ends with %v", err)
	}
}

// gavel confirm looked at the builds of the last hour, and so missed a withdrawn input that was older.
func TestASurveyFindsFlawsAtAnyDepth(t *testing.T) {
	const none = -1
	top, middle := run{from: "b", to: "a", strength: 1}, run{from: "c", to: "b", strength: 1}
	for name, c := range map[string]struct {
		runs []run
		want int // the run at fault
	}{
		"all are confirmed":             {[]run{top, middle, {to: "c", strength: 1}}, none},
		"a withdrawn input":             {[]run{top, middle, {to: "c", strength: 1, withdrawn: true}}, 2},
		"a weak input":                  {[]run{top, middle, {to: "c"}}, 2},
		"a weak and a refuted input":    {[]run{top, {from: "cd", to: "b"}, {to: "c"}, {to: "d", refuted: true}}, 3},
		"a weak one of a colleague":     {[]run{top, middle, {to: "c", colleague: true}}, none},
		"a step without outputs":        {[]run{{from: "b"}, {to: "b", withdrawn: true}}, 1},
		"it copies a withdrawn file":    {[]run{{from: "a", to: "a", strength: 1}, {to: "a", withdrawn: true}}, 1},
		"the input was made again well": {[]run{top, middle, {to: "b", withdrawn: true}}, none},
	} {
		flaw, err := follow(t, c.runs, shows(append([]run{top}, c.runs[1:]...)))
		if err != nil || (flaw == nil) != (c.want == none) || flaw != nil && flaw.Step != stepOf(c.want) {
			t.Errorf("%s: %+v, %v", name, flaw, err)
		}
	}
}

// follow returns the flaw below the first run.
func follow(t *testing.T, runs []run, check gather.Checker) (*gather.Flaw, error) {
	survey := gather.NewSurvey(&farm{runs: runs}, check, 0, nil)
	if _, err := survey.Follow(t.Context(), []lineage.Step{stepOf(0), stepOf(0)}); err != nil {
		return nil, err
	}
	return survey.Step(stepOf(0)).Below, nil
}

// shows returns a checker for which the evidence shows these runs.
func shows(runs []run) gather.Checker {
	return func(p *lineage.Proof) (map[lineage.Step]lineage.Checked, error) {
		checked := map[lineage.Step]lineage.Checked{}
		for _, b := range p.Builds {
			for _, a := range b.Actions {
				r := runs[2*int(b.ID[0])+a.Row]
				is := assurance.Assurance{Verdict: assurance.Reproduced, Confirmations: r.strength, Withdrawn: r.withdrawn}
				checked[lineage.Step{Build: b.ID, Row: a.Row}] = lineage.Checked{Assurance: is, Result: new(build.Manifest)}
			}
		}
		return checked, nil
	}
}

// gavel confirm took the farm's word for how well a step was checked, and gavel verify did not.
func TestASurveyBelievesOnlyTheEvidence(t *testing.T) {
	said := []run{{from: "b", to: "a", strength: 1}, {from: "c", to: "b", strength: 1}, {to: "c", strength: 1}}
	for i := 1; i < len(said); i++ {
		for _, is := range []run{{}, {strength: 1, withdrawn: true}} {
			shown := slices.Clone(said)
			shown[i] = is
			if flaw, err := follow(t, said, shows(shown)); err != nil || flaw == nil || flaw.Step != stepOf(i) || flaw.Refuted != is.withdrawn {
				t.Errorf("run %d is %+v: %+v, %v", i, is, flaw, err)
			}
		}
	}
	forged := errors.New("forged")
	refuse := func(*lineage.Proof) (map[lineage.Step]lineage.Checked, error) { return nil, forged }
	if _, err := follow(t, said, refuse); !errors.Is(err, forged) {
		t.Errorf("with bad evidence: %v", err)
	}
	forget := func(*lineage.Proof) (map[lineage.Step]lineage.Checked, error) { return nil, nil }
	if _, err := follow(t, said, forget); err == nil {
		t.Error("a step passes although its evidence shows no result")
	}
}
