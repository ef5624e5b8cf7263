package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/api/action"
	"gavel/cmd/gavel/cli"
	commands "gavel/cmd/gavel/proof"
	"gavel/internal/proof/bar"
	"gavel/internal/proof/check"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/origin"
	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/prooftest"
	"gavel/raftfsm/build"
	"gavel/verify/dossier"
)

// answer is what a checker says of a file.
type answer struct{ passes, strict bool }

// There were four checkers. A withdrawn library failed in one and passed in the others, and --strict had two meanings.
func TestAllCheckersGiveTheSameAnswers(t *testing.T) {
	type files = prooftest.Files
	f, checked, unsampled := prooftest.New(t), audittest.Script{Validators: 2, Priced: true}, audittest.Script{}
	table := map[string]struct {
		library, program audittest.Script
		want             answer
	}{
		"sound":             {checked, checked, answer{true, true}},
		"unsampled":         {checked, unsampled, answer{true, false}},
		"unsampled library": {unsampled, checked, answer{true, false}},
		"withdrawn":         {checked, checked, answer{}},
		"withdrawn library": {checked, checked, answer{}},
		"forged library":    {checked, checked, answer{}},
		"changed file":      {checked, checked, answer{}},
		"sibling layout":    {checked, checked, answer{true, true}},
		"another farm":      {checked, checked, answer{}},
	}
	ids := map[string]build.ID{}
	for name, c := range table {
		library := prooftest.Task{In: files{"lib.c": "source of " + name}, Out: files{"lib": "library of " + name}}
		if name == "forged library" {
			library.Out, library.Forged = files{"lib": "right"}, library.Out
		}
		ids[name+" library"] = f.Alone(c.library, library)
		program := prooftest.Task{In: files{"lib": "library of " + name}, Out: files{"app": name}}
		if name == "sibling layout" {
			program.In, program.Change = files{"_main/bazel-out/k8/bin/lib": "library of " + name}, func(a *action.Action) { a.WorkDir = "_main" }
		}
		ids[name+"!"] = f.Alone(c.program, program)
	}
	for _, id := range []build.ID{ids["withdrawn!"], ids["withdrawn library library"]} {
		if _, err := f.World.Challenge(id, audittest.FindsOther); err != nil {
			t.Fatal(err)
		}
	}
	all := f.All()
	for name, c := range table {
		t.Chdir(t.TempDir())
		steps, cluster, content := check.Narrow(all, sha256.Sum256([]byte(name))), f.World.Cluster, name
		raw, err := lineage.Encode(steps)
		if err != nil {
			t.Fatal(err)
		}
		switch name {
		case "changed file":
			content += "?"
		case "another farm":
			cluster[0]++
		}
		b := all.Builds[slices.IndexFunc(all.Builds, func(b lineage.Build) bool { return b.ID == ids[name+"!"] })]
		parts := map[string]io.ReaderAt{}
		for part, content := range map[string][]byte{
			"app": []byte(content), lineage.GraphFile: raw, dossier.FileSummary: b.Summary, dossier.FileTranscript: b.Transcript,
			dossier.FileManifest: b.Manifest, dossier.FileGenesis: all.Genesis, dossier.FileStatus: all.Status,
		} {
			parts[part] = bytes.NewReader(content)
			if os.WriteFile(part, content, 0o600) != nil {
				t.Fatal("writing", part)
			}
		}
		id := fmt.Sprintf("%x", cluster)
		program := func(status func(args []string) int, line string) answer {
			with := func(flag string) bool {
				got := status(strings.Fields(strings.Replace(line, "FLAGS", flag+" --cluster "+id, 1)))
				if got != exitGood && got != exitBad && got != exitShort {
					t.Errorf("%s: %s ends with %d", name, line, got)
				}
				return got == exitGood
			}
			return answer{with("--strict=false"), with("")}
		}
		small := func(args []string) int { return run(t.Context(), args, io.Discard, io.Discard, false) }
		gavel := func(args []string) int { status, _ := verify(t, args...); return status }
		browser := func(evidence string) answer {
			a, err := origin.Check(&dossier.Given{Parts: parts, Bundle: evidence, File: strings.NewReader(content), Cluster: &cluster})
			if err != nil {
				t.Fatal(err)
			}
			return answer{a.Verdict != bar.Failed, a.Verdict == bar.Verified}
		}
		got := map[string]answer{
			"gavel verify --proof": program(gavel, "FLAGS app --proof "+lineage.GraphFile),
			"gavel verify BUNDLE":  program(gavel, "FLAGS "+dossier.FileSummary+" app"),
			"gavel-verify --proof": program(small, "FLAGS app --proof "+lineage.GraphFile),
			"gavel-verify bundle":  program(small, "bundle FLAGS "+dossier.FileSummary+" app"),
			"the page, a proof":    browser(lineage.GraphFile),
			"the page, a bundle":   browser(dossier.FileSummary),
		}

		// These get the steps from a farm, and make the calls below.
		if err := os.Rename(lineage.GraphFile, filepath.Join(t.TempDir(), "gone")); err != nil {
			t.Fatal(err)
		}
		byFile, err := (&check.Request{Request: dossier.Request{File: "app", Cluster: id}, Gathered: steps}).Check(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		today := func(context.Context, lineage.Sum) (*lineage.Proof, string, error) { return all, "", nil }
		byBuild, err := (&check.Request{Request: dossier.Request{Bundle: dossier.FileSummary, File: "app", Cluster: id}}).CheckBundle(t.Context(), today)
		if err != nil {
			t.Fatal(err)
		}
		got["gavel verify FILE, gavel confirm"] = answer{byFile.Genuine(), byFile.Verified()}
		got["gavel verify BUILD, Farm.Verify"] = answer{byBuild.Genuine(), byBuild.Verified()}
		for checker, a := range got {
			if a != c.want {
				t.Errorf("%s: %s says %+v, want %+v", name, checker, a, c.want)
			}
		}
	}
}

// verify runs gavel verify, and returns its exit status and all that it said.
func verify(t *testing.T, args ...string) (int, string) {
	command, said := commands.VerifyCommand(), new(strings.Builder)
	command.SetArgs(args)
	command.SetOut(said)
	command.SetErr(io.Discard)
	command.SilenceUsage = true
	if err := command.ExecuteContext(t.Context()); err != nil {
		return cli.StatusOf(err), said.String() + err.Error()
	}
	return exitGood, said.String()
}
