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
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/walk"
	"gavel/internal/protocol/assured"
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
		Id: bytes.Repeat([]byte{byte(number)}, 32), ActionDigest: sum[:], ActionBytes: uint64(len(raw)), Verdict: x.verdict.String(),
		Validators: 2, SampledOut: x.verdict == build.Unsampled, Status: build.StatusExited.String(), Delivered: x.delivers != 0,
	}
	if b.Delivered {
		b.Manifest, b.ManifestBytes = manifest(x.delivers)
		b.Result = b.Manifest
	}
	for i, runs := range strings.Split(x.runs, "/") {
		for seat, result := range []byte(runs) {
			at := &gavelv1.Attempt{Round: []build.Round{build.RoundFirst, build.RoundRecheck}[i].String(), Seat: uint32(seat), WorkerId: []byte{byte(seat)}, Commitment: []byte{1}}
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
	return &givenBuild{Build: b, assurance: assured.Of(b), withheld: marked("withheld"), recorded: marked("recorded"), early: marked("early") || marked("recorded")}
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
		"warm, and another cold":                   {[]told{{build.Agreed, "xxx", 'x', 0, "warm"}, agreed('a', 0), agreed('b', 'x')}, "f-f"},
		"a time stamp":                             {[]told{{build.NonDeterministic, "abc/def", 'a', 0, "early"}}, "d"},
		"a time stamp whose blobs are gone":        {[]told{{build.NonDeterministic, "abc/def", 'a', 0, "gone"}}, "d"},
		"a forgery that nobody was given":          {[]told{caught("")}, "-"},
		"an early forgery, and what it went into":  {[]told{agreed('b', 'x'), caught("early"), agreed('c', 'b'), agreed('d', 'a')}, "fff-"},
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
		"withdrawn, and what it went into":         {[]told{unsampled('x', "withdrawn"), agreed('a', 0), agreed('b', 'x')}, "f-f"},
		"withdrawn, of another account":            {[]told{{build.Agreed, "xxx", 'x', 0, "withdrawn gone"}}, "f"},
	} {
		store := heap{}
		var given []*givenBuild
		for i, x := range c.builds {
			given = append(given, store.build(t, i, x))
		}
		found := newConfirmation(cas.InProcess{Store: store})
		if err := found.look(t.Context(), given, nil); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		got := ""
		for _, b := range given {
			id := fmt.Sprintf("%x", b.Id)
			switch has := func(x Unconfirmed) bool { return x.Build == id }; {
			case slices.ContainsFunc(found.refuted, func(x Fallen) bool { return x.Build == id }):
				got += "f"
			case slices.ContainsFunc(found.notRebuilt, has):
				got += "r"
			case slices.ContainsFunc(found.notReproducible, has):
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

// The builds 0 to 3 are in the period. Build 8 is a cache hit, and build 9 is older.
func TestStepsBeforeThePeriodCount(t *testing.T) {
	store := heap{}
	given := []*givenBuild{
		store.build(t, 0, told{build.Agreed, "aaa", 'a', 1, ""}), store.build(t, 1, told{build.Agreed, "bbb", 'b', 2, ""}),
		store.build(t, 2, told{build.Agreed, "xxx", 'x', 3, "warm"}), store.build(t, 3, told{build.Agreed, "ccc", 'c', 4, "warm"}),
	}
	step := func(n byte) lineage.Step {
		return lineage.Step{Build: build.ID(bytes.Repeat([]byte{n}, 32)), Row: lineage.Alone}
	}
	file := func(content byte) lineage.Sum { return cas.Of([]byte{content}).Sum() }
	old := func(refuted bool) *walk.Flaw {
		return &walk.Flaw{Producer: lineage.Producer{Step: step(9), File: file('x'), Refuted: refuted}, Input: "lib"}
	}
	ask := func(steps []lineage.Step, files []lineage.Sum) ([]walk.Finding, map[lineage.Sum]*walk.Flaw, error) {
		if !slices.Equal(steps, []lineage.Step{step(8), step(0), step(1), step(2), step(3)}) || len(files) != 2 {
			t.Errorf("it asks about %v and %d files", steps, len(files))
		}
		r := &lineage.Recipe{}
		return []walk.Finding{{Step: step(8), Recipe: r, Flaw: old(true)}, {Step: step(0), Recipe: r, Flaw: old(true)}, {Step: step(1), Recipe: r, Flaw: old(false)}},
			map[lineage.Sum]*walk.Flaw{file('x'): old(true), file('c'): nil}, nil
	}
	c := newConfirmation(cas.InProcess{Store: store})
	if err := errors.Join(c.look(t.Context(), given, nil), c.follow(ask, given, []lineage.Step{step(8)})); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, x := range c.refuted {
		got = append(got, "fallen "+x.Build[:2]+x.With)
	}
	for _, x := range c.notRebuilt {
		got = append(got, "weak "+x.Build[:2]+x.With)
	}
	if want := []string{"fallen 02", "fallen 08lib", "fallen 00lib", "weak 01lib"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

// The farm says that build 0 and the cache hit 8 are confirmed, and their evidence does not show it.
func TestTheEvidenceCountsBeforeTheFarmsView(t *testing.T) {
	store := heap{}
	given := []*givenBuild{store.build(t, 0, told{build.Agreed, "aaa", 'a', 1, ""}), store.build(t, 1, told{build.Unsampled, "b", 'b', 2, ""})}
	bad := errors.New("more is wrong")
	ask := func(steps []lineage.Step, _ []lineage.Sum) (found []walk.Finding, _ map[lineage.Sum]*walk.Flaw, _ error) {
		for _, s := range steps {
			found = append(found, walk.Finding{Step: s, Recipe: &lineage.Recipe{}, Flaw: &walk.Flaw{Producer: lineage.Producer{Step: s}}})
		}
		return found, nil, bad
	}
	c := newConfirmation(cas.InProcess{Store: store})
	if err := errors.Join(c.look(t.Context(), given, nil), c.follow(ask, given, []lineage.Step{{Build: build.ID{8}, Row: lineage.Alone}})); !errors.Is(err, bad) {
		t.Fatal(err)
	}
	got := ""
	for _, x := range c.notRebuilt {
		got += x.Build[:2]
	}
	if got != "010800" || len(c.refuted) > 0 {
		t.Errorf("not confirmed are %q, and refuted %+v", got, c.refuted)
	}
}

func TestAWithdrawnUploadIsFollowed(t *testing.T) {
	store := heap{}
	given := []*givenBuild{
		store.build(t, 0, told{build.Agreed, "bbb", 'b', 'x', ""}), store.build(t, 1, told{build.Agreed, "ccc", 'c', 'b', ""}),
		store.build(t, 2, told{build.Agreed, "ddd", 'd', 'a', ""}),
	}
	c := newConfirmation(cas.InProcess{Store: store})
	wrong := []*gavelv1.UploadedFile{{Path: "lib.o", Digest: cas.Of([]byte{'x'}).String()}}
	if err := errors.Join(c.spoilUploads([]*gavelv1.UploadedResult{{Wrong: wrong}}), c.look(t.Context(), given, nil)); err != nil {
		t.Fatal(err)
	}
	if len(c.refuted) != 2 || c.refuted[0].With != "lib.o" || c.refuted[1].With != "out" {
		t.Errorf("these fall: %+v", c.refuted)
	}
}

// No client gets a contradicted shift, even if it has a single row.
func TestAContradictedShiftIsKeptBack(t *testing.T) {
	for number, want := range map[int]bool{-1: false, 0: true} {
		b := heap{}.build(t, 1, told{build.EnvironmentDependent, "xaa/xaa", 'x', 0, ""})
		b.actions = []numberedAction{{number: number}}
		if b.keptBack(number) != want {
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
