// Checker is gavel verify and gavel audit for a browser: verify/page runs it in a Web Worker, once
// for each check. It takes its job from the object host, which that page's worker.js defines, and
// answers with an webreport.Answer in JSON.
package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"runtime/debug"
	"syscall/js"

	"gavel/internal/base/shortid"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/requirement"
	"gavel/internal/proof/webreport"
	"gavel/verify/attest"
	"gavel/verify/audit"
	"gavel/verify/dossier"
	"gavel/verify/tlog"
)

const (
	// maxDossierBytes limits a downloaded dossier. It is enough for all parts that a dossier may have, in base64.
	maxDossierBytes = 12 * attest.MaxBundleBytes
	// collectPercent makes the garbage collector run rarely while there is enough memory. WebAssembly has at most 4 GiB.
	collectPercent = 400
	ampleBytes     = 2 << 30
)

func main() {
	debug.SetGCPercent(collectPercent)
	debug.SetMemoryLimit(ampleBytes)
	a, err := do(host.Get("job"))
	var text []byte
	if err == nil {
		text, err = json.Marshal(a)
	}
	if err != nil {
		host.Call("refuse", err.Error())
		return
	}
	host.Call("finish", string(text))
}

func do(job js.Value) (_ *webreport.Answer, err error) {
	var given dossier.Given
	if text := job.Get("cluster").String(); text != "" {
		if given.Cluster, err = parseID("cluster", text); err != nil {
			return nil, err
		}
	}
	if text := job.Get("recovery"); text.Truthy() {
		id, err := parseID("recovery", text.String())
		if err != nil {
			return nil, err
		}
		given.Recoveries = []dossier.ID{*id}
	}
	if given.Validators, err = webreport.ParseValidators(job.Get("validators").String()); err != nil {
		return nil, err
	}
	given.AllowTrial = job.Get("trial").Truthy()
	given.OnThisMachine = job.Get("farm").Truthy() && webreport.OnThisMachine(job.Get("farm").String())
	switch job.Get("kind").String() {
	case "audit":
		if given.Validators != 0 {
			return nil, errors.New("a replay of the log counts no validators: empty the field Validators")
		}
		report, err := audit.Whole(context.Background(), &tlog.Batching{Source: farm{}}, audit.Options{Cluster: given.Cluster, Recoveries: given.Recoveries, Progress: func(p audit.Progress) {
			host.Call("progress", p.Leaves, p.Size, p.Builds, p.Deviations)
		}})
		if err != nil {
			return nil, err
		}
		if report.Clean() && report.Newer.Leaves > 0 {
			lines := []string{"The replay found no broken rule.", fmt.Sprintf("Newer, and not replayed: %v. Check again in a moment.", &report.Newer)}
			return &webreport.Answer{Ending: webreport.Genuine, Verdict: requirement.Verified, Title: "The log is correct as far as it was replayed", Lines: lines, Report: report.String()}, nil
		}
		if report.Clean() {
			return &webreport.Answer{Ending: webreport.Genuine, Verdict: requirement.Verified, Title: "The log is correct", Lines: []string{"The replay found no broken rule."}, Report: report.String()}, nil
		}
		return &webreport.Answer{Ending: webreport.Tampered, Verdict: requirement.Failed, Title: "The log breaks the rules", Lines: []string{"The replay found changed files or broken rules. The report names them."}, Report: report.String()}, nil
	case "build":
		if file := job.Get("file"); file.Truthy() {
			given.File = open(file)
		}
		if err := fetchDossier(&given, job.Get("build").String()); err != nil {
			return nil, err
		}
		return webreport.Check(&given)
	}
	drop := &webreport.Drop{
		Reader: given, Files: map[string]io.ReaderAt{},
		Record: job.Get("record").String(), File: job.Get("only").String(), Key: job.Get("key").String(),
	}
	for i := range job.Get("files").Length() {
		pair := job.Get("files").Index(i)
		drop.Files[pair.Index(0).String()] = browserFile{pair.Index(1)}
	}
	if job.Get("farm").Truthy() {
		drop.LookUp = lookUp
	}
	return drop.Check()
}

func open(file js.Value) io.Reader {
	return bufio.NewReaderSize(io.NewSectionReader(browserFile{file}, 0, math.MaxInt64), webreport.PieceBytes)
}

// lookUp sends a file's SHA-256 to the farm, and checks the proof or dossier that the farm returns.
func lookUp(given *dossier.Given, sum lineage.Sum) (*webreport.Answer, error) {
	raw, err := farm{}.Read(context.Background(), fmt.Sprintf("check/file/%x", sum), lineage.MaxProofBytes)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return webreport.NotFound(sum), nil
	case err != nil:
		return nil, errors.Unwrap(err) // without the path
	case lineage.IsProof(raw):
		given.Bundle, given.Parts = "proof", map[string]io.ReaderAt{"proof": bytes.NewReader(raw)}
		return webreport.OfProof(given, sum)
	}
	if err := readDossier(given, raw); err != nil {
		return nil, err
	}
	return webreport.OfPublicRecord(given)
}

func parseID(of, text string) (*dossier.ID, error) {
	id, ok := shortid.Whole(text)
	if !ok {
		return nil, fmt.Errorf("%q is not a %s id: want all 64 hex digits", text, of)
	}
	return (*dossier.ID)(&id), nil
}

// fetchDossier gets a build's files from the farm.
func fetchDossier(into *dossier.Given, build string) (err error) {
	if into.Build, err = parseID("build", build); err != nil {
		return err
	}
	raw, err := farm{}.Read(context.Background(), fmt.Sprintf("build/%x/dossier", into.Build[:]), maxDossierBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("the farm has no dossier for build %s. A build gets a dossier once its result is in the log", build)
	}
	if err != nil {
		return err
	}
	return readDossier(into, raw)
}

func readDossier(into *dossier.Given, raw []byte) error {
	var files map[string][]byte
	if err := json.Unmarshal(raw, &files); err != nil {
		return fmt.Errorf("the farm's answer is not a dossier: %w", err)
	}
	into.Bundle, into.Parts = dossier.FileSummary, map[string]io.ReaderAt{}
	for name, content := range files {
		into.Parts[name] = bytes.NewReader(content)
	}
	return nil
}
