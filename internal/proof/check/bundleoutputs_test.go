package check

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
	"gavel/verify/dossier"
)

// gavel verify BUILD once checked the whole dossier for each output. For 10,000 outputs it had not ended after nine
// minutes.
func TestOutputsThatAreListedAlikeNeedOneCheck(t *testing.T) {
	type file struct{ path, content string }
	listed := func(files ...file) listing {
		names := map[string][]string{}
		for _, f := range files {
			sum := fmt.Sprintf("%x", sha256.Sum256([]byte(f.content)))
			names[sum] = append(names[sum], f.path)
		}
		return listingOf(names)
	}
	var many []file
	for i := range 200 {
		many = append(many, file{fmt.Sprint("o/", i), fmt.Sprint(i / 2)})
	}
	a, b, c := file{"a", "1"}, file{"b", "2"}, file{"c", "3"}
	shift := []file{
		{attest.EndsSubject, "ends"}, {"outputs/0000/a", "1"}, {"outputs/0000/b", "2"}, {"outputs/0000/shared", "3"},
		{"outputs/0001/a", "4"}, {"outputs/0001/b", "5"}, {"outputs/0001/shared", "3"},
	}
	for name, test := range map[string]struct {
		outputs    []file
		statements []listing
		want       []string
	}{
		"honest":                   {many, []listing{listed(many...), listed(many...)}, []string{"o/0"}},
		"changed files":            {[]file{a, {"b", "x"}, {"c", "y"}}, []listing{listed(a, b, c)}, []string{"a", "b", "c"}},
		"a provenance lacks files": {[]file{a, b, c}, []listing{listed(a, b, c), listed(a, b)}, []string{"a", "c"}},
		"an unreadable bundle":     {[]file{a, b}, []listing{listed(), listed(a, b)}, []string{"a", "b"}},
		"rows": {shift, []listing{listed(shift...)},
			[]string{attest.EndsSubject, "outputs/0000/a", "outputs/0000/shared", "outputs/0001/a", "outputs/0001/shared"}},
		"the bytes of another row": {[]file{shift[1], {"outputs/0000/b", "5"}}, []listing{listed(shift...)}, []string{"outputs/0000/a", "outputs/0000/b"}},
	} {
		var outputs []attest.Subject
		for _, f := range test.outputs {
			outputs = append(outputs, subject(f.path, f.content))
		}
		var got []string
		for _, o := range representatives(test.statements, outputs) {
			got = append(got, o.Name)
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: the files to check are %q, want %q", name, got, test.want)
		}
	}
}

func subject(path, content string) attest.Subject {
	return attest.Subject{Name: path, SHA256: sha256.Sum256([]byte(content))}
}

func TestOutputsThatTheSameStepsMadeNeedOneCheck(t *testing.T) {
	f := newFarm(t)
	f.Alone(once, task{In: sources, Out: files{"lib": "lib"}})
	out := files{"copy": "lib"}
	for i := range 100 {
		out[fmt.Sprintf("o%02d", i)] = fmt.Sprint(i)
	}
	r := f.saved(t, f.Alone(once, task{In: files{"lib": "lib"}, Out: out}), "0")
	for path, content := range out {
		must(0, os.WriteFile(path, []byte(content), 0o600))
	}
	paths, proved := slices.Sorted(maps.Keys(out)), f.All()
	r.AllOutputs = must(HashOutputs(".", paths))
	proved.File = sha256.Sum256([]byte("50"))
	for name, test := range map[string]struct {
		graph []byte
		want  []string
	}{
		"an earlier step made one too": {must(lineage.Encode(f.All())), []string{"copy", "o00"}},
		"the proof of one file":        {must(lineage.Encode(proved)), []string{"copy", "o00", "o50"}},
		"an unreadable graph":          {[]byte("?"), paths},
	} {
		must(0, os.WriteFile(lineage.GraphFile, test.graph, 0o600))
		var got []string
		for _, file := range must(r.Representatives(".")) {
			got = append(got, file.Path)
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: the files to check are %q, want %q", name, got, test.want)
		}
	}
}

func TestTheOutputsMustBeThoseThatTheBundleLists(t *testing.T) {
	f := newFarm(t)
	r := f.saved(t, f.Alone(once, task{In: sources, Out: files{"a": "1", "b": "2"}}), "1")
	for want, outputs := range map[string][]attest.Subject{
		"":                           {subject("a", "1"), subject("b", "2")},
		"delivered a file a that":    {subject("a", "2"), subject("b", "1")},
		"did not deliver the file b": {subject("a", "1")},
		"delivered a file c that":    {subject("a", "1"), subject("b", "2"), subject("c", "1")},
	} {
		r.AllOutputs = outputs
		report := must(r.CheckBundle(t.Context(), nil))
		if report.Genuine() != (want == "") || !strings.Contains(strings.Join(report.Failures, "\n"), want) {
			t.Errorf("want the failure %q, got %q", want, report.Failures)
		}
	}
}

// savedShift returns a request for all outputs of a shift, beside its graph. Row 1 makes the same file a as row 0.
func savedShift(t *testing.T) *Request {
	f := newFarm(t)
	f.Alone(once, task{In: sources, Out: files{"lib": "lib"}})
	id := f.Shift(once, false, task{In: files{"lib": "lib"}, Out: files{"a": "same"}}, task{In: sources, Out: files{"a": "same", "b": "own", "c": "own too"}})
	r := f.saved(t, id, "0000 exited 0\n0001 exited 0\n")
	var m build.Manifest
	must(0, wire.Decode(must(os.ReadFile(dossier.FileManifest)), &m))
	r.AllOutputs = attest.SubjectsOf(&m)
	must(0, os.WriteFile(lineage.GraphFile, must(lineage.Encode(f.All())), 0o600))
	return r
}

// The farm may name row 0 as the maker of a file that row 1 made too. That must not excuse the other files of row 1.
func TestAFileOfTwoRowsSpeaksForNeitherRow(t *testing.T) {
	got := must(savedShift(t).Representatives("."))
	want := []Representative{
		{Path: attest.EndsSubject, OfNoStep: true}, {Path: "outputs/0000/a", AskSteps: true},
		{Path: "outputs/0001/a"}, {Path: "outputs/0001/b", AskSteps: true},
	}
	if !slices.Equal(got, want) {
		t.Errorf("the files to check are %+v, want %+v", got, want)
	}
}

func TestAShiftsExitStatusesNeedNoStepInItsGraph(t *testing.T) {
	r := savedShift(t)
	for _, r.OfNoStep = range []bool{true, false} {
		if report := must(r.CheckBundle(t.Context(), nil)); report.Verified() != r.OfNoStep {
			t.Errorf("with OfNoStep %t the failures are %q", r.OfNoStep, report.Failures)
		}
	}
}

func TestAShiftsOutputsMustBeThoseOfItsManifest(t *testing.T) {
	f := newFarm(t)
	id := f.Shift(once, false, task{In: sources, Out: files{"a": "good"}}, task{In: files{"in": "other"}, Out: files{"b": "half"}, Exit: 1})
	r := f.saved(t, id, "good")
	var m build.Manifest
	must(0, wire.Decode(must(os.ReadFile(dossier.FileManifest)), &m))
	all := attest.SubjectsOf(&m)
	for want, outputs := range map[string][]attest.Subject{
		"": all,
		"did not deliver the file outputs/0001/b": all[:2],
		"delivered a file outputs/0001/c that":    append(slices.Clip(all), subject("outputs/0001/c", "good")),
	} {
		r.AllOutputs = outputs
		report := must(r.CheckBundle(t.Context(), nil))
		if report.Genuine() != (want == "") || !strings.Contains(strings.Join(report.Failures, "\n"), want) {
			t.Errorf("want the failure %q, got %q", want, report.Failures)
		}
	}
}

func TestABuildWithoutRegularFilesIsVerifiedByItsManifest(t *testing.T) {
	for _, out := range []files{{}, {"link": "-> elsewhere"}, {"empty/": ""}} {
		f := newFarm(t)
		r := f.saved(t, f.Alone(once, task{In: sources, Out: out}), "")
		r.File = dossier.FileManifest
		today := func(context.Context, *Request, lineage.Sum) (*lineage.Proof, string, error) { return f.All(), "", nil }
		if report := must(r.CheckBundle(t.Context(), today)); !report.Verified() {
			t.Errorf("with the outputs %q the failures are %q", out, report.Failures)
		}
	}
}
