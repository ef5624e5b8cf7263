package webreport

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"

	"gavel/internal/base/plural"
	"gavel/internal/proof/check"
	"gavel/internal/proof/checkfailure"
	"gavel/internal/proof/lineage"
	"gavel/verify/attest"
	"gavel/verify/dossier"
	"gavel/verify/logleaves"
)

// PieceBytes is the size of each read from a file. Reads are large because every read in a browser is slow.
const PieceBytes = 4 << 20

// Check checks a file against its proof or bundle. It returns an error only if nothing was checked. The answer is
// Genuine only if the reader has named the farm, either by entering its id or by fetching the record of given.Build
// from it. A key or genesis among the dropped files does not count as naming a farm.
func Check(given *dossier.Given) (*Answer, error) {
	if given.Build != nil {
		given.FromFarm = true
	}
	if start, _ := readPart(given, given.Bundle, 32); !lineage.IsProof(start) { // the check of a bundle reports an error
		return ofBundle(given)
	}
	if given.File == nil {
		return nil, errNoFile
	}
	file, err := attest.DigestOf(given.File)
	if err != nil {
		return nil, err
	}
	return ofProof(given, file)
}

var errNoFile = errors.New("the file that the proof is for is missing: choose it, or drop it on this page")

// OfProof checks the proof given.Bundle, which the reader's farm has sent, for the file with this SHA-256. It does not read given.File.
func OfProof(given *dossier.Given, file lineage.Sum) (*Answer, error) {
	given.FromFarm = true
	return ofProof(given, file)
}

func ofProof(given *dossier.Given, file lineage.Sum) (*Answer, error) {
	raw, err := readPart(given, given.Bundle, lineage.MaxProofBytes)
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
	if g, err := dossier.ReadGenesis(p.Genesis); err == nil { // the check reports a bad genesis
		o.Trust = given.Trust(g.Digest())
	}
	r, graph := check.Trace(p, file, o)
	if graph == nil {
		if a := newAnswer(r); a.rejectUntrustedProof(given, p, o) {
			return a, nil
		}
	}
	return ofSteps(given, r, graph), nil
}

// rejectUntrustedProof calls rejectUntrusted with the proof's status list, and then with the reader's status list. It reports
// whether either call rejected the proof.
func (a *Answer) rejectUntrustedProof(given *dossier.Given, p *lineage.Proof, o check.Options) bool {
	return a.rejectUntrusted(given, p.Genesis, p.Status) || len(o.StatusLists) > 0 && a.rejectUntrusted(given, p.Genesis, o.StatusLists[0])
}

// optionsOf returns the check options for the reader's trust settings and requirements. They include the status list if
// the reader supplied one.
func optionsOf(given *dossier.Given) (o check.Options, err error) {
	o = check.Options{Cluster: given.Cluster, Trust: dossier.Trust{Recoveries: given.Recoveries, AllowTrial: given.AllowTrial}, Bar: given.Bar()}
	if given.Parts[dossier.FileStatus] != nil {
		o.StatusLists = make([][]byte, 1)
		if o.StatusLists[0], err = readPart(given, dossier.FileStatus, logleaves.MaxStatusBytes); err == nil && len(o.StatusLists[0]) == 0 {
			err = fmt.Errorf("%s is empty", dossier.FileStatus)
		}
	}
	return o, err
}

// ofSteps returns the answer for a checked proof. graph is nil if the evidence is bad.
func ofSteps(given *dossier.Given, r *check.Report, graph *check.Graph) *Answer {
	a := newAnswer(r)
	if graph == nil {
		a.setTampered(r.Failures)
		return a
	}
	a.Nodes, graph.Leaves = graph.Nodes, gitLast(graph.Leaves)
	a.Sources = &Sources{Count: len(graph.Leaves), Names: graph.Leaves[:min(len(graph.Leaves), maxLeaves)], Commit: check.Shown(r.Commit)}
	if _, commit, err := attest.ParseSource(graph.Source); err == nil && r.Commit == "" {
		a.Sources.Commit = commit
	}
	switch {
	case r.Genuine():
		a.setGenuine(r)
		if r.InRelease {
			a.say(notCompared)
		}
		a.say("The farm built this file in %s. %s", plural.Of(len(a.Nodes), "step", "steps"), r.Chosen())
	case !a.endWithFault():
		a.setEnding(Rejected, "Not verified: an input is not explained", "The record is genuine, but it does not show where all inputs came from.")
		a.addReason(r.Failures)
	}
	if j := r.Job; j != nil {
		a.say("It belongs to %s.", check.Shown(j.String()))
		if a.Sources.Commit == "" {
			a.Sources.Commit = check.Shown(j.Commit)
		}
	}
	a.addFarmNotes(given, r.Farm.Cluster, r.Farm.Simulated)
	return a
}

// setGenuine sets the outcome for a report whose evidence is genuine, and gives its count.
func (a *Answer) setGenuine(r *check.Report) {
	a.addCount(r.Count, r.Counted())
	if r.Verified() {
		a.setPassed(r.Headline())
	} else {
		a.setShort(checkfailure.ShortfallOf(r, r.Failures[0]), r.Failures[0])
	}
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

// newAnswer returns an answer whose Report is the text that gavel verify -v prints.
func newAnswer(r *check.Report) *Answer {
	_, lines, _ := strings.Cut(r.Brief(""), "\n")
	return &Answer{SHA256: r.SHA256, Report: lines + r.String()}
}

// readPart reads the named file, up to limit+1 bytes. The extra byte lets the check detect and reject an oversized file. A
// missing file is returned as empty.
func readPart(given *dossier.Given, name string, limit int64) ([]byte, error) {
	part := given.Parts[name]
	if part == nil {
		return nil, nil
	}
	return io.ReadAll(bufio.NewReaderSize(io.NewSectionReader(part, 0, limit+1), int(min(limit, PieceBytes))))
}
