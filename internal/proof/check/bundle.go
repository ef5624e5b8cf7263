package check

import (
	"fmt"
	"io"
	"slices"

	"gavel/internal/base/plural"
	"gavel/internal/base/shortid"
	"gavel/internal/proof/checkfailure"
	"gavel/internal/proof/headline"
	"gavel/internal/proof/lineage"
	"gavel/verify/dossier"
	"gavel/verify/logleaves"
)

const noGraph = "there is no " + lineage.GraphFile + " beside the bundle. If other builds made some of the inputs, get this file with gavel download"

// Bundle is the combined result of two checks. The first checks a file against one build's attestations. The second
// checks the steps that made that build's inputs.
type Bundle struct {
	// Report is the result of checking the file against its bundle. Its failures include those in the field Below, which is
	// the report on the earlier steps.
	*dossier.Report
	// Below and Graph are the results of checking the earlier steps that made the build's inputs, as Trace returns them.
	// They are nil if no such steps were checked.
	Below *Report
	Graph *Graph

	unclear    error // as in inquiry
	needsSteps bool  // the reader's bar or policy must hold for every step
}

// Given checks a bundle whose files the caller supplies in g. It reads no directory. An error means that nothing was
// checked.
func Given(g *dossier.Given) (*Bundle, error) {
	report, err := g.Check()
	if err != nil {
		return nil, err
	}
	b := &Bundle{Report: report, needsSteps: true}
	if !b.shouldCheckInputs() {
		return b, nil
	}
	if g.Parts[lineage.GraphFile] == nil {
		b.noteUncheckedSteps(noGraph)
		return b, nil
	}
	raw, err := io.ReadAll(io.NewSectionReader(g.Parts[lineage.GraphFile], 0, lineage.MaxProofBytes+1))
	if err != nil {
		return nil, err
	}
	cluster, _ := shortid.Whole(b.Cluster) // without a summary it is unknown, and names no farm
	o := Options{Cluster: g.Cluster, Trust: g.Trust(cluster), Bar: g.Bar()}
	if status := g.Parts[dossier.FileStatus]; status != nil {
		if list, err := io.ReadAll(io.NewSectionReader(status, 0, logleaves.MaxStatusBytes+1)); err != nil {
			return nil, err
		} else if len(list) > 0 {
			o.StatusLists = [][]byte{list}
		}
	}
	b.checkSavedGraph(raw, o)
	return b, nil
}

// shouldCheckInputs reports whether to check the steps that made the build's inputs. It is true if the bundle is genuine.
// Only a reader who demands nothing of those steps gets none for a command that may have failed.
func (b *Bundle) shouldCheckInputs() bool {
	return b.Genuine() && b.Assurance != nil && (!b.Assurance.Failed || b.needsSteps)
}

func (b *Bundle) file() (sum lineage.Sum) {
	sum, _ = shortid.Whole(b.SHA256) // the report's digest is always valid
	return sum
}

// checkSavedGraph decodes a saved graph file, and checks its steps.
func (b *Bundle) checkSavedGraph(raw []byte, o Options) {
	if p, err := lineage.Decode(raw); err != nil {
		b.unusable(err)
	} else {
		b.checkGraph(p, lineage.GraphFile, o)
	}
}

func (b *Bundle) unusable(err error) {
	b.Below = Failed(b.file(), fmt.Errorf("%s: %w", lineage.GraphFile, err))
	b.addFailuresBelow()
}

func (b *Bundle) addFailuresBelow() {
	b.Failures = checkfailure.Merge(b.Report, b.Failures, b.Below, b.Below.Failures, "")
}

// checkGraph checks the steps that led to the file. The text `from` tells the reader where the graph came from. All
// the reader's demands apply to each step. An input of unknown origin is a shortfall.
func (b *Bundle) checkGraph(graph *lineage.Proof, from string, o Options) {
	p := *graph
	if p.File != b.file() {
		p.File, p.Provenance = b.file(), nil
	}
	if cluster, ok := shortid.Whole(b.Cluster); ok {
		o.Cluster = (*dossier.ID)(&cluster) // the bundle's cluster was already checked against the one that the reader named
	}
	o.bundled, _ = shortid.Whole(b.Build) // a verified bundle names its build
	o.AllowUnexplained, o.shared = o.Checkout == nil, true
	q := startCheck(&p, p.File, o)
	if q.unmade {
		b.noteUnavailableSteps("no step in " + from + " made this file")
		return
	}
	b.Below, b.Graph = q.trace()
	b.unclear = q.unclear
	b.addFailuresBelow()
	if !b.Genuine() {
		return
	}
	b.Proven = append(b.Proven, fmt.Sprintf("%s has %s that led to the file, and none was refuted", from, plural.Count(len(b.Below.Steps), "step")))
	b.CountSteps(*b.Below.Count)
	if n := len(b.Below.ToolInputs); n > 0 {
		b.NotProven = append(b.NotProven, fmt.Sprintf("the contents of %s of the build tool, trusted by path, such as %s", plural.Count(n, "input"), shown(b.Below.ToolInputs[0].Path)))
	}
	if r := b.Below; r.Lacks != "" && (b.Assurance.Lacks == "" || len(r.Steps) > 1) {
		b.Weaken(r.firstDoubt(), r.Lacks)
	}
	if b.Below.MadeBy == nil && slices.ContainsFunc(b.Below.Steps, func(s Step) bool { return s.AccountID != b.Below.last.AccountID }) {
		b.NotProven = append(b.NotProven, "that the build's inputs were made by the project's own commands: "+b.Below.accounts()+" chose those commands")
	}
}

// noteUncheckedSteps records why the steps that made the build's inputs were not checked.
func (b *Bundle) noteUncheckedSteps(why string) {
	b.NotProven = append(b.NotProven, "that no input came from a refuted step: "+why)
}

// noteUnavailableSteps records that the steps which made the build's inputs may exist, but could not be obtained. If the reader
// demands a count or a policy, it also adds a failure, because these steps cannot be judged.
func (b *Bundle) noteUnavailableSteps(why string) {
	b.noteUncheckedSteps(why)
	if b.needsSteps {
		b.Failures = checkfailure.AddShortfall(b.Report, b.Failures, headline.Unchecked, "the steps that made the build's inputs cannot be counted: "+why)
	}
}
