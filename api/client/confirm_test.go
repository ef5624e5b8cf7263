package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/bazel/resultcheck"
	"gavel/internal/proof/lineage"
	"gavel/internal/protocol/assurancepb"
	"gavel/raftfsm/build"
)

// heap is a store in memory.
type heap map[cas.Digest][]byte

func (h heap) Missing(context.Context, []cas.Digest) ([]cas.Digest, error) { return nil, nil }
func (h heap) Put(context.Context, cas.Digest, io.Reader) error            { return nil }
func (h heap) Open(_ context.Context, d cas.Digest) (io.ReadCloser, error) {
	if h[d] == nil {
		return nil, cas.NotFound(d)
	}
	return io.NopCloser(bytes.NewReader(h[d])), nil
}

func (h heap) add(raw []byte) cas.Digest {
	h[cas.Of(raw)] = raw
	return cas.Of(raw)
}

// told is a build in short. Its action makes the file out from the file in. runs has a letter for each machine's
// result, the builder's first, and behind a slash those of their rechecks.
type told struct {
	verdict  build.State
	runs     string
	delivers byte
	in       byte
	marks    string // early, recorded, withheld, withdrawn, warm; swept takes the builder's manifest away, and gone the action
}

func (h heap) build(t *testing.T, number int, x told) *givenBuild {
	t.Helper()
	in, _ := tree.NewComponent("in")
	root, err := (&tree.Directory{Files: []tree.FileNode{{Name: in, Digest: cas.Of([]byte{x.in})}}}).Encode()
	if err != nil {
		t.Fatal(err)
	}
	a := &action.Action{Argv: []string{"make"}, Outputs: []string{"out"}, Root: "host", TimeoutMillis: 1000, InputRoot: h.add(root)}
	raw, command, err := a.Encode()
	if err != nil {
		t.Fatal(err)
	}
	h.add(command)
	sum := h.add(raw).Sum()
	manifest := func(result byte) (sum []byte, size uint64) {
		d := h.add((&build.Manifest{Status: build.StatusExited, Outputs: []build.Output{{Path: "out", Type: build.OutputFile, Size: 1, Digest: cas.Of([]byte{result}).Sum()}}}).Bytes())
		s := d.Sum()
		return s[:], uint64(d.Size)
	}
	b := &gavelv1.Build{
		Id: bytes.Repeat([]byte{byte(1 + number)}, 32), ActionDigest: sum[:], ActionBytes: uint64(len(raw)), Verdict: x.verdict.String(),
		Validators: 2, SampledOut: x.verdict == build.Unsampled, Status: build.StatusExited.String(), Delivered: x.delivers != 0,
	}
	if b.Delivered {
		b.Manifest, b.ManifestBytes = manifest(x.delivers)
		b.Result = b.Manifest
	}
	for i, runs := range strings.Split(x.runs, "/") {
		for seat, result := range []byte(runs) {
			at := &gavelv1.Attempt{Round: []build.Round{build.RoundFirst, build.RoundRecheck}[i].String(), Seat: uint32(seat), WorkerId: bytes.Repeat([]byte{byte(1 + seat)}, 32), Commitment: []byte{1}}
			at.Manifest, at.ManifestBytes = manifest(result)
			at.Result, b.Attempts = at.Manifest, append(b.Attempts, at)
		}
	}
	marked := func(mark string) bool { return strings.Contains(x.marks, mark) }
	for _, at := range b.Attempts {
		at.Warm = marked("warm")
	}
	if marked("withdrawn") {
		b.WithdrawnBy = []byte{9}
	}
	first := b.Attempts[0]
	if marked("swept") {
		delete(h, cas.OfSum([32]byte(first.Manifest), int64(first.ManifestBytes)))
	}
	if marked("gone") {
		delete(h, cas.Of(raw))
	}
	return &givenBuild{Build: b, assurance: assurancepb.Of(b), withheld: marked("withheld"), recorded: marked("recorded"), early: marked("early") || marked("recorded")}
}

var errNoEvidence = errors.New("this farm gives no evidence")

// viewsOnly is a farm without evidence, so that the gate has only the views of the builds.
type viewsOnly struct{ resultcheck.Farm }

func (viewsOnly) Evidence(context.Context, []lineage.Producer) (*lineage.Proof, error) {
	return nil, errNoEvidence
}

// confirm lists some builds as Farm.Confirm does, and has the gate judge them.
func (h heap) confirm(t *testing.T, given ...*givenBuild) *Confirmed {
	t.Helper()
	l, found := new(checkList), new(Confirmed)
	if err := errors.Join(l.addGiven(t.Context(), cas.InProcess{Store: h}, given, nil), l.judge(t.Context(), viewsOnly{}, nil, found)); err != nil {
		t.Fatal(err)
	}
	return found
}

// want has a letter for each build: f if its result falls, r if it is named as not rebuilt, d if as one that differs.
func TestWhatConfirmNames(t *testing.T) {
	agreed := func(result, in byte) told {
		return told{build.Agreed, strings.Repeat(string(result), 3), result, in, ""}
	}
	unsampled := func(result byte, marks string) told { return told{build.Unsampled, string(result), result, 0, marks} }
	caught := func(marks string) told { return told{build.Judged, "xaa/xaa", 'a', 0, marks} }
	outvoted := func(marks string) told { return told{build.EnvironmentDependent, "xaa/xaa", 'x', 0, marks} }
	for name, c := range map[string]struct {
		builds []told
		want   string
	}{
		"verified":                                 {[]told{agreed('a', 0)}, "-"},
		"unsampled":                                {[]told{unsampled('a', "")}, "r"},
		"unsampled, and verified later":            {[]told{unsampled('a', ""), agreed('a', 0)}, "--"},
		"unsampled, and later another":             {[]told{unsampled('x', ""), agreed('a', 0)}, "f-"},
		"unsampled, and later two others":          {[]told{unsampled('x', ""), agreed('a', 0), agreed('b', 0)}, "r--"},
		"unsampled, and its blobs are gone":        {[]told{unsampled('a', "gone")}, "r"},
		"warm":                                     {[]told{{build.Agreed, "xxx", 'x', 0, "warm"}}, "r"},
		"warm, and the same cold":                  {[]told{{build.Agreed, "aaa", 'a', 0, "warm"}, agreed('a', 0)}, "--"},
		"warm, and another cold":                   {[]told{{build.Agreed, "xxx", 'x', 0, "warm"}, agreed('a', 0)}, "f-"},
		"a time stamp":                             {[]told{{build.NonDeterministic, "abc/def", 'a', 0, "early"}}, "d"},
		"a time stamp whose blobs are gone":        {[]told{{build.NonDeterministic, "abc/def", 'a', 0, "gone"}}, "d"},
		"a forgery that nobody was given":          {[]told{caught("")}, "-"},
		"an early forgery":                         {[]told{caught("early")}, "f"},
		"an early forgery that never came":         {[]told{caught("early swept")}, "-"},
		"an early forgery that was swept":          {[]told{caught("recorded swept")}, "f"},
		"an early forgery whose action is gone":    {[]told{caught("early gone")}, "f"},
		"an early forgery, repeated unsampled":     {[]told{caught("early"), unsampled('x', "")}, "ff"},
		"an early result that a later build has":   {[]told{caught("early"), agreed('x', 0)}, "--"},
		"an early forgery, then two other results": {[]told{caught("early"), agreed('b', 0), agreed('c', 0)}, "f--"},
		"an early time of day":                     {[]told{{build.Judged, "xaa/aaa", 'a', 0, "early"}, agreed('b', 0)}, "d-"},
		"an early result without a verdict":        {[]told{{build.Unverified, "xab", 0, 0, "early"}}, "f"},
		"contradicted":                             {[]told{outvoted("")}, "f"},
		"contradicted, and built again":            {[]told{outvoted(""), agreed('a', 0)}, "f-"},
		"contradicted, and kept back":              {[]told{outvoted("withheld"), agreed('a', 0)}, "--"},
		"contradicted, given early, built again":   {[]told{outvoted("early"), agreed('a', 0)}, "f-"},
		"withdrawn, and built again":               {[]told{unsampled('x', "withdrawn"), agreed('a', 0)}, "f-"},
		"withdrawn, of another account":            {[]told{{build.Agreed, "xxx", 'x', 0, "withdrawn gone"}}, "f"},
	} {
		store := heap{}
		var given []*givenBuild
		for i, x := range c.builds {
			given = append(given, store.build(t, i, x))
		}
		found := store.confirm(t, given...)
		got := ""
		for _, b := range given {
			id := fmt.Sprintf("%x", b.Id)
			switch has := func(x Unconfirmed) bool { return x.Build == id }; {
			case slices.ContainsFunc(found.Fallen, func(x Fallen) bool { return x.Build == id }):
				got += "f"
			case slices.ContainsFunc(found.NotRebuilt, has):
				got += "r"
			case slices.ContainsFunc(found.NotReproducible, has):
				got += "d"
			default:
				got += "-"
			}
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

// A result passes only on evidence. The farm's view of a build says "agreed", but the evidence is refused.
func TestTheFarmsWordPassesNothing(t *testing.T) {
	store := heap{}
	agreed := store.build(t, 0, told{build.Agreed, "aaa", 'a', 1, ""})
	if found := store.confirm(t, agreed); found.Holds(true) || !strings.Contains(found.Unfollowed, errNoEvidence.Error()) {
		t.Errorf("the report is %+v", found)
	}
	agreed = store.build(t, 1, told{build.Agreed, "aaa", 'a', 1, "gone"})
	if found := store.confirm(t, agreed); found.Holds(true) || !strings.Contains(found.Unfollowed, "no evidence of build 0202") {
		t.Errorf("without the build's blobs, the report is %+v", found)
	}
}

func TestWhenAReportHolds(t *testing.T) {
	ids, weak := []string{"id"}, []Unconfirmed{{}}
	for name, c := range map[string]struct {
		Confirmed
		plain, strict bool
	}{
		"all held":                     {Confirmed{}, true, true},
		"a refuted result":             {Confirmed{Fallen: []Fallen{{}}}, false, false},
		"a weak result":                {Confirmed{NotRebuilt: weak}, true, false},
		"an upload":                    {Confirmed{Uploads: []UsedUpload{{}}}, true, false},
		"nothing in the period":        {Confirmed{Nothing: true}, true, false},
		"a period without evidence":    {Confirmed{Unfollowed: "why"}, true, false},
		"an invocation":                {Confirmed{Invocations: ids, Answers: 1, Flaky: weak}, true, true},
		"one without evidence":         {Confirmed{Invocations: ids, Answers: 1, Unfollowed: "why"}, false, false},
		"one of two without a record":  {Confirmed{Invocations: ids, Answers: 1, Unrecorded: []string{"other"}}, false, false},
		"one without answers":          {Confirmed{Invocations: ids}, true, false},
		"the same, with shipped files": {Confirmed{Invocations: ids, Shipped: &Shipped{Files: 1}}, true, true},
	} {
		if c.Holds(false) != c.plain || c.Holds(true) != c.strict {
			t.Errorf("%s: it holds: %t, and strictly: %t", name, c.Holds(false), c.Holds(true))
		}
	}
}

// No client gets a contradicted shift, even if it has a single row.
func TestAContradictedShiftIsKeptBack(t *testing.T) {
	for number, want := range map[int]bool{-1: false, 0: true} {
		b := heap{}.build(t, 1, told{build.EnvironmentDependent, "xaa/xaa", 'x', 0, ""})
		b.actions = []numberedAction{{number: number}}
		if b.withheldFromClients(number) != want {
			t.Errorf("its action has the number %d, and it is kept back: %v", number, !want)
		}
	}
}

// A result that more machines contradict than confirm has no outputs, and no flag makes its exit status 0.
func TestContradictedResultsAreNotReported(t *testing.T) {
	for runs, contradicted := range map[string]bool{"xaa/xaa": true, "xxa/xxa": false, "xab/xab": false} {
		b := heap{}.build(t, 1, told{build.EnvironmentDependent, runs, 'x', 0, ""})
		b.Winner = "worker-4"
		r := NewReport(b.Build)
		if r.Delivered == contradicted || (r.ExitStatus(true) != ExitDone) != contradicted || strings.Contains(r.Reason, "orker-4 built it") != contradicted {
			t.Errorf("%s: delivered %v, exit status %d: %s", runs, r.Delivered, r.ExitStatus(true), r.Reason)
		}
	}
}
