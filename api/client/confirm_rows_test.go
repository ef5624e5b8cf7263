package client

import (
	"fmt"
	"testing"

	"gavel/api/action"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/assurance"
	"gavel/internal/protocol/assurancepb"
	"gavel/raftfsm/build"
)

// shift returns a shift that is not reproducible. Its rows are reproduced, flaky, contradicted and left out.
func (h heap) shift(t *testing.T, marks string) *givenBuild {
	t.Helper()
	empty, err := new(tree.Directory).Encode()
	if err != nil {
		t.Fatal(err)
	}
	var rows []*action.Action
	var results []*build.Manifest
	for i := range byte(4) {
		rows = append(rows, &action.Action{Argv: []string{"row", fmt.Sprint(i)}, Outputs: []string{"out"}, Root: "host", TimeoutMillis: 1000, InputRoot: h.add(empty)})
		results = append(results, &build.Manifest{Status: build.StatusExited, Outputs: []build.Output{{Path: "out", Type: build.OutputFile, Size: 1, Digest: cas.Of([]byte{i}).Sum()}}})
	}
	results[3] = &build.Manifest{Status: build.StatusTimeout}
	a, blobs, err := action.NewShift(rows, int64(len(rows))*action.RowMillis)
	if err != nil {
		t.Fatal(err)
	}
	for _, raw := range blobs {
		h.add(raw)
	}
	m, ends, err := action.Joined(results)
	if err != nil {
		t.Fatal(err)
	}
	h.add(ends)
	record := &build.Build{Rules: build.RulesAssured, Terms: build.Terms{Validators: 2}, Verdict: build.NonDeterministic, Delivers: true, LeftOut: "...t"}
	for i, digests := range []string{"aaxt", "abct", "acct", "adxt", "aect", "afct"} {
		at := build.Attempt{Round: build.Round(i / 3), Seat: uint32(i % 3), Worker: build.ID{byte(i % 3)}, State: build.AttemptOpened, Stored: i == 0}
		for _, d := range []byte(digests) {
			at.Opening.Rows = append(at.Opening.Rows, build.ID{d})
		}
		record.Attempts = append(record.Attempts, at)
	}
	b := h.build(t, 1, told{build.NonDeterministic, "abc/def", 'a', 0, marks})
	sum, manifest := a.Digest.Sum(), h.add(m.Bytes()).Sum()
	b.ActionDigest, b.ActionBytes, b.Manifest, b.ManifestBytes = sum[:], uint64(a.Digest.Size), manifest[:], uint64(len(m.Bytes()))
	b.Attempts[0].Manifest, b.Attempts[0].ManifestBytes = b.Manifest, b.ManifestBytes
	b.RowChecks, b.DifferingRows = assurancepb.RowChecks(record), assurancepb.DifferingRows(record)
	for row := range len(rows) + 1 {
		got, want := assurancepb.OfRow(b.Build, row), record.RowAssurance(row)
		if got.Verdict != want.Verdict || got.Confirmations != want.Confirmations || got.Contradictions != want.Contradictions || (row == 0) != (got.Meets(assurance.Strict()) == nil) {
			t.Errorf("row %d: the view says %+v, the record %+v", row, got, want)
		}
	}
	return b
}

// Only the flaky row is named. The contradicted one falls too if it was given before the verdict.
func TestConfirmJudgesByTheRow(t *testing.T) {
	for marks, want := range map[string]string{"": "[] [1]", "early": "[2] [1]"} {
		store := heap{}
		found := store.confirm(t, store.shift(t, marks))
		var fell, differ []int
		for _, x := range found.Fallen {
			fell = append(fell, x.Action)
		}
		for _, x := range found.NotReproducible {
			differ = append(differ, x.Action)
		}
		if got := fmt.Sprint(fell, differ); got != want || len(found.NotRebuilt) > 0 {
			t.Errorf("%q: the rows that fall and that differ are %s, want %s; not rebuilt: %v", marks, got, want, found.NotRebuilt)
		}
	}
}

func TestFlakyNamesRows(t *testing.T) {
	store := heap{}
	rows, err := differingActions(t.Context(), cas.InProcess{Store: store}, store.shift(t, "").Build)
	if err != nil || len(rows) != 2 || fmt.Sprint(rows[0].Argv, rows[1].Argv) != "[row 1] [row 2]" {
		t.Errorf("%+v, %v", rows, err)
	}
}
