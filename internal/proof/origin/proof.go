package origin

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"gavel/internal/proof/check"
	"gavel/internal/proof/lineage"
	"gavel/verify/attest"
	"gavel/verify/dossier"
	"gavel/verify/evidence"
)

// PieceBytes is how much of a file is read at once. Each read in a browser is slow.
const PieceBytes = 4 << 20

// Check checks a file with its proof or its bundle. It returns an error only if nothing was checked. The answer is Genuine only
// if the reader has named the farm: by its id, or by asking it for the record of given.Build. A dropped key or genesis names no farm.
func Check(given *dossier.Given) (*Answer, error) {
	a, err := ofEvidence(given)
	if err == nil && a.Ending == Genuine && given.Cluster == nil && given.Build == nil {
		a.Ending = Unconfirmed
		a.Title = "Genuine, but you have not named the farm"
		a.Lines = slices.Insert(a.Lines, 0, "Anybody can start a farm. Enter the id of the cluster that you trust, and check again.")
	}
	return a, err
}

func ofEvidence(given *dossier.Given) (*Answer, error) {
	if start, _ := read(given, given.Bundle, 32); !lineage.IsProof(start) { // the check of a bundle reports an error
		return ofBundle(given)
	}
	if given.File == nil {
		return nil, errors.New("the proof file is missing: choose it, or drop it on this page")
	}
	file, err := attest.DigestOf(given.File)
	if err != nil {
		return nil, err
	}
	return OfProof(given, file)
}

// OfProof checks the proof given.Bundle for the file with this SHA-256. It does not read given.File.
func OfProof(given *dossier.Given, file lineage.Sum) (*Answer, error) {
	raw, err := read(given, given.Bundle, lineage.MaxProofBytes)
	if err != nil {
		return nil, err
	}
	o, err := optionsOf(given)
	if err != nil {
		return nil, err
	}
	p, err := lineage.Decode(raw)
	if err != nil {
		return ofSteps(given, check.Failed(file, err), nil), nil
	}
	if p.File == (lineage.Sum{}) && p.Release == nil {
		return nil, fmt.Errorf("%s is only one of a build's attestation files: drop it on this page together with %s", given.Bundle, dossier.FileSummary)
	}
	r, graph := check.Trace(p, file, o)
	if graph == nil {
		if a := begin(r); a.untrusted(given, p.Genesis, p.Status) || len(o.StatusLists) > 0 && a.untrusted(given, p.Genesis, o.StatusLists[0]) {
			return a, nil
		}
	}
	return ofSteps(given, r, graph), nil
}

// optionsOf returns what the reader trusts, and the status list if the reader gave one.
func optionsOf(given *dossier.Given) (o check.Options, err error) {
	o = check.Options{Cluster: given.Cluster, Trust: dossier.Trust{Recoveries: given.Recoveries}}
	if given.Parts[dossier.FileStatus] != nil {
		o.StatusLists = make([][]byte, 1)
		if o.StatusLists[0], err = read(given, dossier.FileStatus, evidence.MaxStatusBytes); err == nil && len(o.StatusLists[0]) == 0 {
			err = fmt.Errorf("%s is empty", dossier.FileStatus)
		}
	}
	return o, err
}

// ofSteps is the answer about a proof's steps. graph is nil if the evidence is bad.
func ofSteps(given *dossier.Given, r *check.Report, graph *check.Graph) *Answer {
	a := begin(r)
	if graph == nil {
		a.tampered(r.Failures)
		return a
	}
	a.Nodes, graph.Leaves = graph.Nodes, gitLast(graph.Leaves)
	a.Sources = &Sources{Count: len(graph.Leaves), Names: graph.Leaves[:min(len(graph.Leaves), maxLeaves)], Commit: check.Shown(r.Commit)}
	if _, commit, err := attest.ParseSource(graph.Source); err == nil && r.Commit == "" {
		a.Sources.Commit = commit
	}
	switch {
	case r.Verified():
		a.verified(r.Headline(), r.Lacks)
	case !a.faulty():
		a.end(Rejected, "Not verified: an input is not explained", "The record is genuine, but it does not show where all inputs came from.")
		a.because(r.Failures)
	}
	if r.Verified() {
		a.say("%s", r.Chosen())
	}
	if j := r.Job; j != nil {
		a.say("It belongs to %s.", check.Shown(j.String()))
		if a.Sources.Commit == "" {
			a.Sources.Commit = check.Shown(j.Commit)
		}
	}
	a.context(given, r.Farm.Cluster, r.Farm.Simulated)
	return a
}

// gitLast moves the files of Git's own directory to the end, so that the picture shows the sources.
func gitLast(paths []string) []string {
	var sources, git []string
	for _, path := range paths {
		if strings.HasPrefix(path, ".git/") {
			git = append(git, path)
		} else {
			sources = append(sources, path)
		}
	}
	return append(sources, git...)
}

// begin returns an answer with the text of gavel verify -v.
func begin(r *check.Report) *Answer {
	_, lines, _ := strings.Cut(r.Brief(""), "\n")
	return &Answer{SHA256: r.SHA256, Report: lines + r.String()}
}

// read reads one byte more than the limit at most, so that the check refuses a larger file. A missing part is empty.
func read(given *dossier.Given, name string, limit int64) ([]byte, error) {
	part := given.Parts[name]
	if part == nil {
		return nil, nil
	}
	return io.ReadAll(bufio.NewReaderSize(io.NewSectionReader(part, 0, limit+1), int(min(limit, PieceBytes))))
}
