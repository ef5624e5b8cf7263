// Checker is gavel verify and gavel audit for a browser: verify/page runs it in a Web Worker, once
// for each check. It takes its job from the object host, which that page's worker.js defines, and
// answers with the text that those commands print.
package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"runtime/debug"
	"syscall/js"

	"gavel/verify/attest"
	"gavel/verify/audit"
	"gavel/verify/dossier"
	"gavel/verify/tlog"
)

const (
	// maxDossierBytes allows for all parts that a dossier may have, in base64.
	maxDossierBytes = 12 * attest.MaxBundleBytes
	// pieceBytes is how much of a chosen file is read at once.
	pieceBytes = 4 << 20
	// The collector runs seldom while memory is ample. WebAssembly has 4 GiB at most.
	collectPercent = 400
	ampleBytes     = 2 << 30
)

func main() {
	debug.SetGCPercent(collectPercent)
	debug.SetMemoryLimit(ampleBytes)
	a, err := do(host.Get("job"))
	if err != nil {
		host.Call("finish", "unusable", err.Error())
		return
	}
	host.Call("finish", a.state, a.report, a.headline)
}

// answer is what the page shows.
type answer struct {
	state    string // good, genuine or bad: it gives the headline its colour
	headline string // the words before the name of what was checked
	report   string
}

func do(job js.Value) (_ *answer, err error) {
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
	switch job.Get("kind").String() {
	case "audit":
		report, err := audit.Whole(context.Background(), &tlog.Batching{Source: farm{}}, audit.Options{Cluster: given.Cluster, Recoveries: given.Recoveries, Progress: func(p audit.Progress) {
			host.Call("progress", p.Leaves, p.Size, p.Builds, p.Deviations)
		}})
		if err != nil {
			return nil, err
		}
		if report.Clean() {
			return &answer{"good", "nothing deviates in", report.String()}, nil
		}
		return &answer{"bad", "DEVIATIONS in", report.String()}, nil
	case "build":
		if err := fetchDossier(&given, job.Get("build").String()); err != nil {
			return nil, err
		}
	default:
		given.Bundle, given.Key, given.Parts = job.Get("bundle").String(), job.Get("key").String(), map[string]io.ReaderAt{}
		for i := range job.Get("parts").Length() {
			part := job.Get("parts").Index(i)
			given.Parts[part.Get("name").String()] = chosen{part}
		}
	}
	if file := job.Get("file"); file.Truthy() {
		given.File = bufio.NewReaderSize(io.NewSectionReader(chosen{file}, 0, math.MaxInt64), pieceBytes)
	}
	if isProof(given.Parts[given.Bundle]) {
		return checkProof(&given)
	}
	report, err := given.Check()
	if err != nil {
		return nil, err
	}
	return verdict(report.Headline(), report.Verified(), report.String()), nil
}

func verdict(headline string, genuine bool, report string) *answer {
	a := &answer{"bad", headline + ":", report}
	if headline == "verified" {
		a.state = "good"
	} else if genuine {
		a.state = "genuine"
	}
	return a
}

func parseID(of, text string) (*dossier.ID, error) {
	raw, err := hex.DecodeString(text)
	if err != nil || len(raw) != len(dossier.ID{}) {
		return nil, fmt.Errorf("%q is not a %s id: want all 64 hex digits", text, of)
	}
	return (*dossier.ID)(raw), nil
}

// fetchDossier gets a build's files from the farm.
func fetchDossier(into *dossier.Given, build string) (err error) {
	if into.Build, err = parseID("build", build); err != nil {
		return err
	}
	raw, err := farm{}.Read(context.Background(), fmt.Sprintf("build/%x/dossier", into.Build[:]), maxDossierBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("the farm has no dossier of build %s. A build has one when its result is in the log", build)
	}
	if err != nil {
		return err
	}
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
