package main

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/api/client/release"
	"gavel/cmd/gavel/cli"
	commands "gavel/cmd/gavel/proof"
	"gavel/internal/proof/check"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/requirement"
	"gavel/internal/proof/webreport"
	"gavel/verify/dossier"
)

// This file has the forms of a check that need no farm. Each reads the evidence in the working directory.

// evidenceKind says what a form reads.
type evidenceKind int

const (
	aProof evidenceKind = iota
	aBundle
	aBuild // a bundle, and the steps that its farm gives
	aFolder
)

// answer is what a form says of a file. first is the first line of its report, up to the file's name.
type answer struct {
	status  int
	first   string
	verdict requirement.Verdict
}

// reader has the settings of the person who checks.
type reader struct {
	dossier.Request
	source string
}

func (r reader) flags() (flags []string) {
	for name, value := range map[string]string{"--cluster": r.Cluster, "--key": r.Key, "--policy": r.Policy, "--source": r.source} {
		if value != "" {
			flags = append(flags, name, value)
		}
	}
	if r.Lax {
		flags = append(flags, "--strict=false")
	}
	if r.Validators != 0 {
		flags = append(flags, "--validators", fmt.Sprint(r.Bar().Demanded()))
	}
	return flags
}

// form is a way to check a file. ask returns nil if the form has no means for the reader's settings.
type form struct {
	name  string
	reads evidenceKind
	ask   func(*testing.T, reader) *answer
}

const proofFile = "app.proof"

var forms = []form{
	{"gavel verify FILE --proof", aProof, func(t *testing.T, r reader) *answer { return ofProgram(t, verify, r, r.File, "--proof", proofFile) }},
	{"gavel-verify FILE --proof", aProof, func(t *testing.T, r reader) *answer { return ofProgram(t, small(), r, r.File, "--proof", proofFile) }},
	{"the page with a proof", aProof, func(t *testing.T, r reader) *answer { return ofPage(t, r, proofFile) }},
	{"gavel verify BUNDLE FILE", aBundle, func(t *testing.T, r reader) *answer { return ofProgram(t, verify, r, r.Bundle, r.File) }},
	{"gavel-verify bundle", aBundle, func(t *testing.T, r reader) *answer { return ofProgram(t, small("bundle"), r, r.Bundle, r.File) }},
	{"the page with a bundle", aBundle, func(t *testing.T, r reader) *answer { return ofPage(t, r, r.Bundle) }},
	{"the check of Farm.Verify", aBuild, ofBuild},
	{"gavel verify FOLDER", aFolder, func(t *testing.T, r reader) *answer { return ofProgram(t, verify, r, r.File) }},
	{"release.Check", aFolder, ofRelease},
}

type program func(t *testing.T, args ...string) (status int, said string)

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

// small returns the program gavel-verify with its first arguments.
func small(first ...string) program {
	return func(t *testing.T, args ...string) (int, string) {
		var said strings.Builder
		return run(t.Context(), slices.Concat(first, args), &said, &said, false), said.String()
	}
}

func ofProgram(t *testing.T, p program, r reader, args ...string) *answer {
	status, text := p(t, append(r.flags(), args...)...)
	again, encoded := p(t, slices.Concat([]string{"--json"}, r.flags(), args)...)
	var report struct {
		Verdict  requirement.Verdict
		Failures []string
	}
	if err := json.NewDecoder(strings.NewReader(encoded)).Decode(&report); err != nil || again != status || (len(report.Failures) == 0) != (status == exitGood) {
		t.Errorf("the status is %d, but with --json it is %d (%v):\n%s", status, again, err, encoded)
	}
	first, _, _ := strings.Cut(text, ": ")
	return &answer{status, first, report.Verdict}
}

// ofPage drops the working directory on the page Check, and words the title as a terminal's first line.
func ofPage(t *testing.T, r reader, evidence string) *answer {
	if r.Lax || r.Policy != "" || r.source != "" || os.Getenv(dossier.FarmVariable) != "" {
		return nil
	}
	g := &dossier.Given{Parts: map[string]io.ReaderAt{}, Bundle: evidence, Key: r.Key, File: bytes.NewReader(must(os.ReadFile(r.File))), Validators: r.Validators}
	g.AllowTrial = os.Getenv(dossier.AllowTrialVariable) != ""
	for _, name := range must(filepath.Glob("*")) {
		if content, err := os.ReadFile(name); err == nil {
			g.Parts[name] = bytes.NewReader(content)
		}
	}
	if r.Cluster != "" {
		g.Cluster = (*dossier.ID)(must(hex.DecodeString(r.Cluster)))
	}
	a := must(webreport.Check(g))
	if passes := a.Ending == webreport.Genuine || a.Ending == webreport.Unconfirmed; passes != (a.Verdict == requirement.Verified) {
		t.Errorf("the page shows the verdict %s as %s", a.Verdict, a.Ending)
	}
	first := strings.Replace(a.Title, "Genuine", "verified", 1)
	switch a.Verdict {
	case requirement.Unconfirmed:
		first = strings.Replace(first, "Not verified: ", "NOT verified (", 1) + ")"
	case requirement.Failed: // the page has a title for each kind of fault
		first = "NOT verified"
	}
	return &answer{a.Verdict.Status(), first, a.Verdict}
}

// ofBuild checks a bundle with the steps that a farm gives, as gavel verify BUILD and Farm.Verify do.
func ofBuild(t *testing.T, r reader) *answer {
	raw, err := os.ReadFile(lineage.GraphFile)
	if err != nil {
		return nil
	}
	today := func(context.Context, *check.Request, lineage.Sum) (*lineage.Proof, string, error) {
		p, err := lineage.Decode(raw)
		return p, "", err
	}
	r.ReadEnvironment()
	report := must((&check.Request{Request: r.Request}).CheckBundle(t.Context(), today))
	return &answer{report.Verdict().Status(), report.Headline(), report.Verdict()}
}

func ofRelease(t *testing.T, r reader) *answer {
	report := must(release.Check(t.Context(), release.Request{Request: r.Request, Clone: r.source}))
	first, _, _ := strings.Cut(report.Text, ": ")
	return &answer{report.Verdict.Status(), first, report.Verdict}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
