package explain

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
)

const (
	built  = gavelv1.InvocationNote_KIND_BUILT
	cached = gavelv1.InvocationNote_KIND_CACHED
	failed = gavelv1.InvocationNote_KIND_FAILED
)

func (m *memory) note(kind gavelv1.InvocationNote_Kind, s spec) *gavelv1.InvocationNote {
	d := m.putAction(s)
	return &gavelv1.InvocationNote{Kind: kind, Target: "//:app", Output: strings.Fields(s.outputs)[0], Action: new(d.Sum())[:], ActionBytes: d.Size}
}

func (m *memory) run(notes ...*gavelv1.InvocationNote) *Run { return &Run{Actions: notes, Store: m} }

// project is a program of 40 sources. Each includes config.h, and the first ten also include extra.h.
type project struct{ config, extra, flag, secret string }

func (m *memory) build(p project) *Run {
	r, link := m.run(), spec{argv: "ld", outputs: "bin/app", inputs: files{}}
	for i := range 40 {
		object := fmt.Sprintf("bin/objs/%d.o", i)
		s := spec{argv: "cc " + p.flag, outputs: fmt.Sprintf("bin/objs/%d.d %s", i, object), env: map[string]string{"TOKEN": p.secret}, inputs: files{"include/config.h": "h" + p.config}}
		if i < 10 {
			s.inputs["include/extra.h"] = "h" + p.extra
		}
		r.Actions, link.inputs[object] = append(r.Actions, m.note(built, s)), fmt.Sprint(s)
	}
	r.Actions = append(r.Actions, m.note(built, link), m.note(built, spec{argv: "tar", outputs: "app.tar", inputs: files{"bin/app": fmt.Sprint(link)}}))
	return r
}

func question(r *Run, earlier ...*Run) Question {
	return Question{
		Run: r, Asked: r.Actions, Timeout: time.Minute, Page: func(*gavelv1.InvocationNote) string { return "" },
		Readable: func(context.Context, *Action) bool { return true },
		Earlier: func(context.Context) (next *Run, _ error) {
			if len(earlier) > 0 {
				next, earlier = earlier[0], earlier[1:]
			}
			return next, nil
		},
	}
}

func says(t *testing.T, q Question, want ...string) *gavelv1.Explanation {
	t.Helper()
	e, err := Trace(t.Context(), q)
	var got []string
	for _, c := range e.GetCauses() {
		got = append(got, c.Sentence)
	}
	if err != nil || !slices.Equal(got, want) {
		t.Fatalf("got %q, %v\nwant %q", got, err, want)
	}
	return e
}

func TestChangesAreTracedToTheirCause(t *testing.T) {
	m := newMemory()
	before := m.build(project{})
	e := says(t, question(m.build(project{config: "2"}), before), "42 actions ran again because include/config.h changed")
	if e.Executed != 42 || e.Causes[0].Indirect != 2 {
		t.Errorf("%v", e)
	}
	says(t, question(m.build(project{flag: "-O2", extra: "2"}), before),
		"42 actions ran again because argument -O2 was added", "12 actions ran again because include/extra.h changed")
	says(t, question(m.build(project{config: "2", secret: "hunter2"}), before), "42 actions ran again because variable TOKEN changed and include/config.h changed")
	says(t, question(m.build(project{extra: "2"}), before), "30 actions ran again although nothing changed", "12 actions ran again because include/extra.h changed")

	hits := m.build(project{config: "2"})
	for _, n := range hits.Actions[:40] {
		n.Kind = cached
	}
	says(t, question(hits, before), "2 actions ran again because include/config.h changed")

	q := question(m.build(project{config: "2"}), before)
	q.Asked, q.Subject = q.Asked[41:], "This action"
	e = says(t, q, "This action ran again because include/config.h changed")
	if own := OwnChanges(e, 5); !slices.Equal(own, []string{"bin/app changed"}) {
		t.Errorf("the action itself differs in %q", own)
	}
}

// An empty commit was explained by seven changes, such as ".git/objects/12/caed… was added".
func TestOneChangeStandsForGitsFiles(t *testing.T) {
	m := newMemory()
	job := func(inputs files) *Run {
		return m.run(m.note(built, spec{argv: "make", outputs: "app", inputs: inputs}))
	}
	old := files{".git/HEAD": "1", ".git/objects/aa": "", "lib/.git/HEAD": "1", "src/a.c": "1"}
	for want, changed := range map[string]files{
		"the commit changed":             {".git/HEAD": "2", ".git/objects/bb": ""},
		"src/a.c and the commit changed": {".git/HEAD": "2", "src/a.c": "2"},
		"src/a.c changed":                {".git/index": "2", "src/a.c": "2"},
		"the git metadata changed":       {".git/packed-refs": "v1"},
		"the commit of lib changed":      {"lib/.git/HEAD": "2"},
	} {
		now := maps.Clone(old)
		maps.Copy(now, changed)
		e := says(t, question(job(now), job(old)), "1 action ran again because "+want)
		if lines := Details(e, e.Causes[0], 9); len(lines) > 0 {
			t.Errorf("%s, and also %q", want, lines)
		}
	}
}

func TestSourcesComeBeforeWhatAnyCommitChanges(t *testing.T) {
	m := newMemory()
	job := func(output, commit, source string) *gavelv1.InvocationNote {
		return m.note(built, spec{
			argv: "make", outputs: output, env: map[string]string{"SOURCE_DATE_EPOCH": commit}, platform: map[string]string{"source": commit},
			inputs: files{".git/HEAD": commit, "src/a.c": source},
		})
	}
	says(t, question(m.run(job("app", "2", "new")), m.run(job("app", "1", "old"))),
		"1 action ran again because src/a.c and the commit changed")
	says(t, question(m.run(job("docs", "2", "old"), job("app", "2", "new")), m.run(job("docs", "1", "old"), job("app", "1", "old"))),
		"1 action ran again because src/a.c changed",
		"2 actions ran again because the commit changed")
}

func TestAnEditComesBeforeATimeThatAnEarlierActionFound(t *testing.T) {
	m := newMemory()
	build := func(a, z string) *Run {
		return m.run(
			m.note(built, spec{argv: "cc", outputs: "a.o", inputs: files{"a.c": a}}),
			m.note(built, spec{argv: "cc", outputs: "z.o", inputs: files{"z.c": z}}),
			m.note(built, spec{argv: "ld", outputs: "app", inputs: files{"a.o": "of " + a, "z.o": "of " + z}}))
	}
	q := question(build("newer:1", "2"), build("1", "1"))
	q.Asked = q.Asked[2:]
	says(t, q, "1 action ran again because z.c and a.c changed")
}

func TestValuesAreWithheld(t *testing.T) {
	m := newMemory()
	for _, readable := range []bool{true, false} {
		q := question(m.build(project{secret: "hunter2", flag: "-Dhunter2"}), m.build(project{secret: "hunter1"}))
		q.Readable = func(_ context.Context, a *Action) bool { return readable || a.variables["TOKEN"][0] == "hunter2" }
		q.Asked = q.Asked[:1]
		e, err := Trace(t.Context(), q)
		if text := e.String(); err != nil || !strings.Contains(text, "variable TOKEN changed") || strings.Contains(text, "hunter") != readable {
			t.Errorf("readable %v: %s, %v", readable, text, err)
		}
	}
}

func TestReasonsWithoutAChange(t *testing.T) {
	m := newMemory()
	old, now := spec{argv: "test", outputs: "t.log t.xml", inputs: files{"a": "1"}}, spec{argv: "test", outputs: "t.log t.xml", inputs: files{"a": "2"}}
	r := m.run(m.note(built, now))
	says(t, question(r), "1 action has no earlier run to compare with")
	says(t, question(r, m.run(m.note(built, spec{outputs: "t.other"}))), "1 action has no earlier run to compare with")

	failure := m.note(failed, now)
	failure.Output = "t.xml" // a failed run has made other outputs
	says(t, question(r, m.run(), m.run(failure), m.run(m.note(built, old))), "1 action ran again because its earlier run failed")

	local := m.run(m.note(built, spec{outputs: "x", uncacheable: true}))
	says(t, question(local, local), "1 action ran again because its result must not be cached")

	hit := &Run{Actions: []*gavelv1.InvocationNote{m.note(cached, old)}, Store: newMemory()} // its account never uploaded the action
	gone := "1 action ran again, but the store lacks the inputs that would show why"
	says(t, question(r, hit, m.run(m.note(built, now))), gone)
	before := m.run(m.note(built, old))
	says(t, question(r, hit, before), "1 action ran again because file a changed")
	root, _ := cas.FromProto(m.putTree(old.inputs, "."))
	delete(m.blobs, root)
	says(t, question(r, before), gone)
}

// A test gets its program and its data as runfiles, and a second action writes its report.
func TestTestsOfBazel(t *testing.T) {
	const runfiles, logs = "bazel-out/k8/bin/t.runfiles/__main__/", "bazel-out/k8/testlogs/t/"
	m := newMemory()
	test := func(kind gavelv1.InvocationNote_Kind, source, data, seconds string, uncacheable bool) *Run {
		return m.run(
			m.note(built, spec{outputs: "bazel-out/k8/bin/t", inputs: files{"t.c": source}}),
			m.note(kind, spec{outputs: logs + "test.cache_status", inputs: files{runfiles + "t": source, runfiles + "data.txt": data}, uncacheable: uncacheable}),
			m.note(built, spec{argv: "tools/test/generate-xml.sh " + seconds, outputs: logs + "test.xml", inputs: files{logs + "test.log": seconds}}))
	}
	before := test(failed, "1", "1", "1", false)
	says(t, question(test(built, "2", "2", "2", false), before), "3 actions ran again because t.c changed", "2 actions ran again because data.txt changed")
	says(t, question(test(built, "1", "1", "2", true), before), "2 actions ran again because their earlier run failed", "1 action ran again although nothing changed")
}

func TestActionsThatUseEachOthersOutputs(t *testing.T) {
	m := newMemory()
	cycle := func(content string) *Run {
		return m.run(m.note(built, spec{outputs: "a", inputs: files{"b": content}}), m.note(built, spec{outputs: "b", inputs: files{"a": content}}))
	}
	says(t, question(cycle("2"), cycle("1")), "2 actions ran again because file a changed")
}

func TestPatienceEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemory()
		q := question(m.build(project{config: "2"}), m.build(project{}))
		m.stuck = true
		began := time.Now()
		says(t, q, "42 actions ran, but the search for the cause took too long. This does not affect their verification")
		if took := time.Since(began); took != q.Timeout || m.reads != 1 {
			t.Errorf("%d reads in %v", m.reads, took)
		}
	})
}
