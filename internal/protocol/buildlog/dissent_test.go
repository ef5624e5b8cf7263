package buildlog

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// viewOf returns a build with runs such as "a0 b1 /a1": a worker and its exit status, after a slash for a second try.
// The first run is the builder's. delivered is the delivered exit status, or "".
func viewOf(verdict build.State, delivered, runs string) *gavelv1.Build {
	b := &gavelv1.Build{Verdict: verdict.String(), Result: []byte(delivered)}
	for i, word := range strings.Fields(runs) {
		a := &gavelv1.Attempt{Round: "first", Seat: uint32(i), Status: "exited", Log: bytes.Repeat([]byte{byte(i + 1)}, 32)}
		if rest, again := strings.CutPrefix(word, "/"); again {
			word, a.Round = rest, "recheck"
		}
		a.Worker, a.Result, a.ExitCode = word[:1], []byte(word[1:]), uint32(word[1]-'0')
		b.Attempts = append(b.Attempts, a)
	}
	return b
}

func keysOf(runs Runs) string {
	var keys []string
	for _, r := range runs {
		keys = append(keys, r.Key())
	}
	return strings.Join(keys, " ")
}

func TestFailingFindsTheRunsThatExplainARedBuild(t *testing.T) {
	for name, c := range map[string]struct {
		verdict         build.State
		delivered, runs string
		want            string
	}{
		"a validator fails":             {build.NonDeterministic, "0", "a0 b1 /a1 /b0", "b a/2"},
		"the builder fails":             {build.NonDeterministic, "1", "a1 b0 /a0 /b1", "a b/2"},
		"nothing is delivered":          {build.Unverified, "", "a0 b1 /a0 /b1", "b b/2"},
		"only a second try fails":       {build.NonDeterministic, "0x", "a0x b0y /a1 /b0z", "a/2"},
		"a panel confirms a failure":    {build.Judged, "2", "a1 b2 c2 d2", "b c d"},
		"a panel confirms a success":    {build.Judged, "0", "a1 b0 c0 d0", ""},
		"only the outputs differ":       {build.NonDeterministic, "0x", "a0x b0y", ""},
		"all runs fail in the same way": {build.Agreed, "1", "a1 b1", ""},
	} {
		if got := keysOf(Failing(viewOf(c.verdict, c.delivered, c.runs))); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestContrastPrefersASuccess(t *testing.T) {
	b := viewOf(build.Unverified, "", "a1 b2 c0 d0")
	if got := keysOf(Contrast(b, Failing(b)[0])); got != "c d" {
		t.Errorf("got %q", got)
	}
}

func TestSendersAreBoundedAndBeginWithFailures(t *testing.T) {
	b := &build.Build{Verdict: build.NonDeterministic}
	add := func(worker, content byte, exitCode uint32) {
		s := build.Summary{Status: build.StatusExited, ExitCode: exitCode, Content: [32]byte{content}}
		b.Attempts = append(b.Attempts, build.Attempt{Worker: build.ID{worker}, State: build.AttemptOpened, Opening: build.Opening{Summary: s}})
	}
	workers := func() (all []byte) {
		for _, a := range Senders(b) {
			all = append(all, a.Worker[0])
		}
		return all
	}
	for _, worker := range []byte{1, 1, 2, 3} {
		add(worker, 0, 0)
	}
	if got := workers(); got != nil {
		t.Errorf("equal results have the senders %v", got)
	}
	add(4, 0, 1)
	if got := fmt.Sprint(workers()); got != "[4 1 2]" {
		t.Errorf("got %s, want the failed run, and two workers of the other result", got)
	}
	for i := range byte(20) {
		add(10+i, 1+i, 0)
	}
	add(99, 0, 2)
	if got := workers(); len(got) != maxSenders || got[1] != 99 {
		t.Errorf("of many results the senders are %v", got)
	}
	b.Contest = new(build.Contest)
	if got := workers(); got != nil {
		t.Errorf("a challenger could read the logs of %v", got)
	}
	b.Contest, b.Verdict = nil, 0
	if got := workers(); got != nil {
		t.Errorf("before the verdict the senders are %v", got)
	}
}

func TestPackKeepsXMLFirstWithinItsRoom(t *testing.T) {
	files := []build.Output{
		{Path: "a.html", Type: build.OutputFile, Size: 600},
		{Path: "link", Type: build.OutputSymlink, Target: "a.html"},
		{Path: "z.xml", Type: build.OutputFile, Size: 600},
	}
	packed, err := Pack(files, 1000, func(f build.Output) ([]byte, error) { return make([]byte, f.Size), nil })
	if err != nil {
		t.Fatal(err)
	}
	raw := wire.Encode(packed)
	r, err := Unpack(raw)
	if err != nil || len(raw) > 1000 || len(r.Files) != 1 || r.Files[0].Path != "z.xml" || r.LeftOut != 1 {
		t.Errorf("%d bytes give %+v, %v", len(raw), r, err)
	}
}

func TestUnpackRefusesUnsafePaths(t *testing.T) {
	for _, paths := range [][]string{{"../x"}, {"/x"}, {"a/../b"}, {"a", "a"}, {"a", "a.b", "a/b"}} {
		var r Reports
		for _, p := range paths {
			r.Files = append(r.Files, File{Path: p})
		}
		if _, err := Unpack(wire.Encode(&r)); err == nil {
			t.Errorf("%q is accepted", paths)
		}
	}
}

func FuzzUnpack(f *testing.F) {
	f.Add(wire.Encode(&Reports{Files: []File{{"a/b.xml", []byte("<testsuite/>")}}, LeftOut: 1}))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if r, err := Unpack(raw); err == nil && !bytes.Equal(wire.Encode(r), raw) {
			t.Errorf("%x has a second encoding", raw)
		}
	})
}

// A coordinator of an older release ignores the id in a request, and sends the builder's log.
func TestTextTakesOnlyTheWholeLogThatWasAskedFor(t *testing.T) {
	text := Text{ID: build.ID{1}}
	if err := text.Add(build.ID{2}, 0, nil); !errors.Is(err, ErrMissing) {
		t.Errorf("another log gives %v", err)
	}
	for i, chunk := range []string{"", "FAIL", ""} {
		if _, err := text.Whole(); !errors.Is(err, ErrMissing) {
			t.Errorf("%d chunks give %v", i, err)
		}
		if err := text.Add(text.ID, uint64(i), []byte(chunk)); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := text.Whole(); err != nil || string(got) != "FAIL" {
		t.Errorf("got %q, %v", got, err)
	}
}
