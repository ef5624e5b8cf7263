package builds

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/internal/testkit/samplebuilds"
)

func TestParseExpect(t *testing.T) {
	sum := "sha256:" + hex.EncodeToString(samplebuilds.ID(7))
	got, err := ParseExpect([]string{"lib/x=y=" + sum, "./app=" + sum}, []string{"app", "lib"})
	if err != nil || len(got) != 2 || got[0].Path != "app" || got[1].Path != "lib/x=y" || !slices.Equal(got[1].Digest[:], samplebuilds.ID(7)) {
		t.Errorf("got %v, %v", got, err)
	}
	for _, bad := range [][]string{
		{"app"}, {"app=" + sum[7:]}, {"=" + sum}, {"app=" + sum[:70]}, {"app=sha512:" + sum[7:]},
		{"application=" + sum}, {"../app=" + sum}, {"app=" + sum, "app=" + sum}, slices.Repeat([]string{"lib/a=" + sum}, 100),
	} {
		if got, err := ParseExpect(bad, []string{"app", "lib"}); err == nil {
			t.Errorf("%q was read as %v", bad, got)
		}
	}
}

// A published digest does not change the verdict, and every form of the report shows it.
func TestExpectedIsTold(t *testing.T) {
	r := client.NewReport(samplebuilds.Judged())
	r.Tell(&gavelv1.Build{})
	if r.ExitStatus(false) != client.ExitDone {
		t.Error("nothing was expected")
	}
	r.Outputs = []client.Output{{Path: "bin/app", Digest: client.SHA256(samplebuilds.ID(7))}, {Path: "bin/b", Digest: client.SHA256(samplebuilds.ID(8))}, {Path: "c"}}
	r.Tell(&gavelv1.Build{Expected: []*gavelv1.Expected{{Path: "bin/app", Digest: samplebuilds.ID(7)}}})
	if r.ExitStatus(false) != client.ExitDone {
		t.Error("what is as published has the exit status", r.ExitStatus(false))
	}
	r.Tell(&gavelv1.Build{Expected: []*gavelv1.Expected{{Path: "bin/b", Digest: samplebuilds.ID(9)}, {Path: "none", Digest: samplebuilds.ID(1)}}})
	if r.ExitStatus(false) != client.ExitUnexpected {
		t.Error("what is not as published has the exit status", r.ExitStatus(false))
	}
	raw, err := json.Marshal(r)
	if err != nil {
		t.Fatal(err)
	}
	var back struct {
		Outputs []map[string]any
	}
	if err := json.Unmarshal(raw, &back); err != nil {
		t.Fatal(err)
	}
	for i, want := range []any{true, false, nil} {
		if got := back.Outputs[i]["expected_match"]; got != want {
			t.Errorf("output %d: expected_match is %v, want %v", i, got, want)
		}
	}
	var out bytes.Buffer
	if err := (reportPrinter{r}).write(&cli.Terminal{Out: &out}); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"bin/app equals the published sha256:0707", "bin/b does NOT equal the published sha256:0909", "none does NOT equal"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing from %s", want, out.String())
		}
	}
}
