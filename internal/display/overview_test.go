package display

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"math"
	"strings"
	"testing"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
)

func digest(b byte) []byte { return bytes.Repeat([]byte{b}, 32) }

// agreed returns a settled build that three machines got.
func agreed() *gavelv1.Build {
	b := &gavelv1.Build{
		State: "settled", Verdict: "agreed", Status: "exited", Result: digest(1), Delivered: true, Validators: 2, RequesterName: "ann",
		SubmittedMillis: 1000, VerdictMillis: 3000, SettledMillis: 3500, BeganWallMillis: 86_400_000,
		Transfers: []*gavelv1.Transfer{{From: "ann", To: "escrow", Amount: 90}, {From: "escrow", To: "a", Amount: 20}, {From: "escrow", To: "ann", Amount: 70}},
	}
	for seat, name := range []string{"a", "b", "c"} {
		b.Attempts = append(b.Attempts, &gavelv1.Attempt{Round: "first", Seat: uint32(seat), Worker: name, WorkerId: []byte(name), Result: digest(1), Agreed: true})
	}
	return b
}

func forge(b *gavelv1.Build) {
	b.Verdict, b.Attempts[0].Result, b.Attempts[0].Agreed, b.Attempts[0].Slashed = "judged", digest(2), false, true
}

func said(o *Overview) string { return string(o.Outcome) + "|" + o.Badge() + "|" + o.Why }

func TestOutcomeAndTrustAreSeparate(t *testing.T) {
	for want, change := range map[string]func(*gavelv1.Build){
		"passed|reproduced by 2|":                                 func(*gavelv1.Build) {},
		"running|not checked yet|":                                func(b *gavelv1.Build) { b.Verdict = "" },
		"failed|reproduced by 2|the command exited with status 3": func(b *gavelv1.Build) { b.ExitCode = 3 },
		"failed|reproduced by 2|the command hit its time limit":   func(b *gavelv1.Build) { b.Status = "timeout" },
		"passed|forger caught|":                                   forge,
		"failed|forger caught|the command exited with status 1":   func(b *gavelv1.Build) { forge(b); b.ExitCode = 1 },
		"passed|worker outvoted|":                                 func(b *gavelv1.Build) { forge(b); b.Attempts[0].Slashed = false },
		"passed|not checked|":                                     func(b *gavelv1.Build) { b.Verdict, b.Attempts = "unsampled", b.Attempts[:1] },
		"failed|withdrawn|a challenge has refuted the result":     func(b *gavelv1.Build) { b.WithdrawnBy = digest(9) },
		"failed||the build ended as cancelled":                    func(b *gavelv1.Build) { b.Verdict, b.Status, b.Result = "cancelled", "", nil },
		"failed|not checked|nobody uploaded it":                   func(b *gavelv1.Build) { b.Verdict, b.Reason = "failed", "nobody uploaded it" },
		"ended|reproduced by 2|":                                  func(b *gavelv1.Build) { b.Rows = 3 },
		"passed|reproduced by 2, only warm|": func(b *gavelv1.Build) {
			b.Attempts[0].Warm, b.Attempts[1].Warm, b.Attempts[2].Warm = true, true, true
		},
		"passed|not reproducible|": func(b *gavelv1.Build) {
			b.Verdict, b.Attempts[1].Result, b.Attempts[2].Result = "non-deterministic", digest(2), digest(3)
		},
	} {
		b := agreed()
		change(b)
		if got := said((&Facts{Build: b}).Whole()); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// blobs implements storedaction.Reader.
type blobs map[cas.Digest][]byte

func (s blobs) Read(_ context.Context, d cas.Digest) ([]byte, error) {
	if raw, ok := s[d]; ok {
		return raw, nil
	}
	return nil, cas.ErrNotFound
}

func (s blobs) put(raw []byte) ([]byte, uint64) {
	s[cas.Of(raw)] = raw
	return new(cas.Of(raw).Sum())[:], uint64(len(raw))
}

func script(text string) *action.Action {
	return &action.Action{Argv: []string{"sh", "-c", text}, Outputs: []string{"out"}, Root: "host", TimeoutMillis: 1000, InputRoot: cas.Of(nil)}
}

func TestJSONOfABuild(t *testing.T) {
	a, b, store := script("make\n  all"), agreed(), blobs{}
	a.Source = "git+https://example.org/p.git@" + strings.Repeat("ab", 20)
	raw, command, err := a.Encode()
	store.put(command)
	b.ActionDigest, b.ActionBytes = store.put(raw)
	f, readErr := ReadOverview(t.Context(), store, b)
	got, jsonErr := json.Marshal(f.Whole())
	want := `{"outcome":"passed","trust":"reproduced","reproduced_by":2,"name":"out","command":["sh","-c","make\n  all"],"commit":"` +
		strings.Repeat("ab", 20) + `","date":"1970-01-02T00:00:00Z","total_millis":2500,"cost":20}`
	if err := errors.Join(err, readErr, jsonErr); err != nil || string(got) != want || f.Whole().Line() != "sh -c 'make all'" {
		t.Errorf("got %s and %q, %v\nwant %s", got, f.Whole().Line(), err, want)
	}
	b.BeganWallMillis, b.House = math.MaxInt64, true
	if got, err := json.Marshal(f.Whole()); err != nil || bytes.Contains(got, []byte("date")) || bytes.Contains(got, []byte("cost")) {
		t.Errorf("a private build whose worker has a wrong clock: %s, %v", got, err)
	}
	b.Expected, f.Result = []*gavelv1.Expected{{Path: "out", Digest: digest(7)}}, &build.Manifest{Outputs: []build.Output{{Path: "out"}}}
	if o := f.Whole(); o.Outcome != Failed {
		t.Errorf("another digest than the expected one: %s", said(o))
	}
}

// A shift exits with 0 whatever its actions do, so its page was once green although one had failed.
func TestAShiftFailsWithOneAction(t *testing.T) {
	rows := []*action.Action{script("true"), script("exit 3")}
	shift, files, err := action.NewShift(rows, int64(len(rows))*action.RowMillis)
	m, ends, joinErr := action.Joined([]*build.Manifest{{Status: build.StatusExited}, {Status: build.StatusExited, ExitCode: 3}})
	if err := errors.Join(err, joinErr); err != nil {
		t.Fatal(err)
	}
	b, store := agreed(), blobs(files)
	forge(b)
	b.ActionDigest, b.ActionBytes, b.Rows, b.DifferingRows = new(shift.Digest.Sum())[:], uint64(shift.Digest.Size), 2, []uint32{0}
	b.Manifest, b.ManifestBytes = store.put(m.Bytes())
	store.put(ends)
	own, err := ReadOverview(t.Context(), store, b)
	other, otherErr := ReadOverview(t.Context(), blobs{}, b)
	if err := errors.Join(err, otherErr); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		*Overview
		want string
	}{
		{own.Whole(), "failed|forger caught|1 of 2 actions failed"}, {own.Row(0, rows[0]), "passed|forger caught|"},
		{own.Row(1, rows[1]), "failed|reproduced by 1|the command exited with status 3"},
		{other.Whole(), "ended|forger caught|"}, {other.Row(1, nil), "ended|reproduced by 1|"},
	} {
		if got := said(c.Overview); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

func TestAnOverviewHidesAWithheldCommand(t *testing.T) {
	a := script("hush")
	a.Outputs = nil
	a.Env = []attest.EnvVar{{Name: "TEST_TARGET", Value: "hush"}}
	a.Salt = &[32]byte{1}
	if o := (&Facts{Build: agreed(), Action: a}).Whole(); o.Line() != "withheld" || o.Title() != "withheld" || o.Name != "withheld" {
		t.Errorf("the command is %q, the title %q and the name %q", o.Line(), o.Title(), o.Name)
	}
	if len(a.Env) != 1 {
		t.Error("the overview has changed the action")
	}
}

func TestNames(t *testing.T) {
	const objs, logs = "bazel-out/k8/bin/_objs/a/", "bazel-out/k8/testlogs/a_test"
	for want, got := range map[string]string{
		"//:a (CppCompile)": Name("//:a", "CppCompile", objs+"a.pic.d"),
		"lint":              Name("lint", JobMnemonic, "report"),
		objs + "a.pic.o":    Name("", "", objs+"a.pic.d", objs+"a.pic.gcno", objs+"a.pic.o"),
		objs + "b.pic.o":    Name("", "", objs+"b.pic.d"),
		"bazel-out/k8/liba": Name("", "", "bazel-out/k8/liba.jdeps"),
		logs:                Name("", "", logs+"/coverage.dat", logs+"/test.exited_prematurely", logs+"/test.xml"),
		"conf.d":            Name("", "", "conf.d"),
		"Genrule":           Name("", "Genrule"),
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	test := script("true")
	test.Outputs, test.Env = []string{logs + "/test.exited_prematurely"}, []attest.EnvVar{{Name: "TEST_TARGET", Value: "//:a_test"}}
	if o := (&Facts{Build: agreed(), Action: test}).Whole(); o.Title() != "//:a_test" || o.Name != test.Outputs[0] {
		t.Errorf("a test is called %q, and in JSON %q", o.Title(), o.Name)
	}
	shift := &Facts{Build: agreed()}
	shift.Build.Rows = 3
	notes := []*gavelv1.InvocationNote{
		{Build: digest(8), Target: "//:other"}, {Build: digest(9), Row: new(uint32(0)), Target: "//:a"}, {Build: digest(9), Row: new(uint32(1)), Target: "//:b"},
	}
	whole, row := shift.Whole(), shift.Row(1, nil)
	whole.Call(notes, digest(9), -1)
	row.Call(notes, digest(9), 1)
	if whole.Title() != "//:a and 2 more actions" || whole.Name != "A shift of 3 actions" || row.Title() != "//:b" {
		t.Errorf("a shift is called %q, in JSON %q, and its second action %q", whole.Title(), whole.Name, row.Title())
	}
}
