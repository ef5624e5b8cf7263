//go:build !js

package check

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
	"gavel/verify/dossier"
)

// This file finds the outputs of a build for which CheckBundle has the same result. Each statement lists all outputs, so
// a separate check of each output would take quadratic time.
//
// CheckBundle asks only three things about a file: which statements list its digest, in which rows of a shift, and which
// steps of the saved graph made it. Outputs with the same answers form a group. A check that asks more about a file must
// add its answer to the group's key.

// Representative is an output whose check speaks for its group.
type Representative struct {
	Path string
	// AskSteps is true for the first file of each set of rows. Later files of the same rows have the same steps below
	// them, so neither the farm nor a clone need be asked again.
	AskSteps bool
	// OfNoStep is the value for the Request's field of that name.
	OfNoStep bool
}

// HashOutputs returns the digests of the files that paths name below dir. Every error is a *dossier.BadRequest.
func HashOutputs(dir string, paths []string) ([]attest.Subject, error) {
	outputs := make([]attest.Subject, len(paths))
	for i, path := range paths {
		sum, err := sumOfOutput(filepath.Join(dir, filepath.FromSlash(path)))
		if err != nil {
			return nil, &dossier.BadRequest{Err: fmt.Errorf("reading the file: %w", err)}
		}
		outputs[i] = attest.Subject{Name: path, SHA256: sum}
	}
	return outputs, nil
}

// Representatives returns the first output of each group of r.AllOutputs, which lie below dir. It verifies nothing, so
// the caller must pass each returned file to CheckBundle. Every error is a *dossier.BadRequest.
func (r *Request) Representatives(dir string) ([]Representative, error) {
	first, err := r.firstOfEachGroup(dir)
	if err != nil {
		return nil, err
	}
	// Steps are found by a file's digest. So a file that two rows made says nothing about the other files of either row.
	rows := listingOf(namesOf(r.AllOutputs))
	_, isShift := attest.ShiftEnds(r.AllOutputs)
	asked := map[string]bool{}
	var all []Representative
	for _, o := range first {
		if isShift && len(r.AllOutputs) > 1 && o.Name == attest.EndsSubject {
			all = append(all, Representative{Path: o.Name, OfNoStep: true})
			continue
		}
		made := rows[hex.EncodeToString(o.SHA256[:])]
		all = append(all, Representative{Path: o.Name, AskSteps: !asked[made]})
		asked[made] = true
	}
	return all, nil
}

func (r *Request) firstOfEachGroup(dir string) ([]attest.Subject, error) {
	beside := cmp.Or(r.With, filepath.Dir(r.Bundle))
	makers, suffices := savedMakers(beside, dir, r.AllOutputs)
	if !suffices {
		return r.AllOutputs, nil
	}
	files, _, err := dossier.Load(r.Bundle, beside)
	if err != nil {
		return nil, &dossier.BadRequest{Err: err}
	}
	var statements []listing
	for _, bundle := range append([][]byte{files.Bundle, files.Summary}, files.Provenances...) {
		names, _ := attest.SubjectNames(bundle) // an unreadable statement lists no file, here and in CheckBundle
		statements = append(statements, listingOf(names))
	}
	return representatives(append(statements, makers), r.AllOutputs), nil
}

// compareOutputs fails a genuine bundle that lists other files than r.AllOutputs. The farm does not sign the list from
// which outputs are downloaded, and the check of one file finds only its digest.
func (r *Request) compareOutputs(report *dossier.Report) {
	listed, err := r.listedOutputs(report)
	if err != nil {
		report.Fail("the bundle's list of files: %v", err)
		return
	}
	for _, o := range r.AllOutputs {
		if listed[o.Name] != hex.EncodeToString(o.SHA256[:]) {
			report.Fail("the farm delivered a file %s that the bundle does not list with these bytes", shown(o.Name))
			return
		}
		delete(listed, o.Name)
	}
	if len(listed) > 0 {
		report.Fail("the farm did not deliver the file %s that the bundle lists", shown(slices.Min(slices.Collect(maps.Keys(listed)))))
	}
}

// listedOutputs returns the SHA-256 in hex of each file of a genuine bundle's build, by its name. A summary leaves out
// the files of a shift's failed rows. They come from the manifest, which the bundle's check has tied to the transcript.
func (r *Request) listedOutputs(report *dossier.Report) (map[string]string, error) {
	signed, err := attest.SubjectNames(report.BundleBytes)
	if err != nil {
		return nil, err
	}
	files, _, err := dossier.Load(r.Bundle, cmp.Or(r.With, filepath.Dir(r.Bundle)))
	if err != nil {
		return nil, err
	}
	listed := map[string]string{}
	if len(files.Manifest) > 0 && len(files.Transcript) > 0 {
		var m build.Manifest
		if err := wire.Decode(files.Manifest, &m); err != nil {
			return nil, err
		}
		for _, f := range attest.SubjectsOf(&m) {
			listed[f.Name] = hex.EncodeToString(f.SHA256[:])
		}
	}
	for sum, names := range signed {
		for _, name := range names {
			listed[name] = sum
		}
	}
	return listed, nil
}

// savedMakers lists the steps that made each file, according to the graph in the directory `beside`. The listing does not
// suffice if the graph is unreadable, or if its check asks more about a file: its job in a release, or its path among
// Bazel's outputs.
func savedMakers(beside, dir string, outputs []attest.Subject) (_ listing, suffices bool) {
	raw, err := readBeside(filepath.Join(beside, lineage.GraphFile), lineage.MaxProofBytes)
	if err != nil {
		return nil, errors.Is(err, fs.ErrNotExist)
	}
	p, err := lineage.Decode(raw)
	ofBazel := func(o attest.Subject) bool { return BazelPath(filepath.Join(dir, filepath.FromSlash(o.Name))) != "" }
	if err != nil || p.Release != nil || slices.ContainsFunc(outputs, ofBazel) {
		return nil, false
	}
	g, numbers := newGraph(p), map[*step]int{}
	for i, s := range g.steps {
		numbers[s] = i
		g.producedManifest(s)
	}
	l := listing{hex.EncodeToString(p.File[:]): "provenance"} // only this file's provenance is checked
	for id, c := range g.contents {
		if id.target != "" {
			continue
		}
		var steps []int
		for _, s := range c.producers {
			steps = append(steps, numbers[s])
		}
		l[hex.EncodeToString(id.sum[:])] += fmt.Sprint(steps)
	}
	return l, true
}

// representatives returns the first output of each group. The first statement is the request's bundle.
func representatives(statements []listing, outputs []attest.Subject) (first []attest.Subject) {
	seen := map[string]bool{}
	for _, o := range outputs {
		key, sum := placeOf(o.Name), hex.EncodeToString(o.SHA256[:])
		for _, s := range statements {
			key += ";" + s[sum]
		}
		if statements[0][sum] == "" { // the file is wrong, or only the manifest lists it
			key += sum
		}
		if !seen[key] {
			seen[key] = true
			first = append(first, o)
		}
	}
	return first
}

// listing holds the places at which one statement lists a file, by the file's SHA-256 in hex.
type listing map[string]string

// namesOf returns the names of files by their SHA-256 in hex, as attest.SubjectNames does for a statement.
func namesOf(files []attest.Subject) map[string][]string {
	names := map[string][]string{}
	for _, f := range files {
		sum := hex.EncodeToString(f.SHA256[:])
		names[sum] = append(names[sum], f.Name)
	}
	return names
}

func listingOf(names map[string][]string) listing {
	l := listing{}
	for sum, all := range names {
		var places []string
		for _, name := range all {
			places = append(places, placeOf(name))
		}
		l[sum] = fmt.Sprint(slices.Compact(places))
	}
	return l
}

// placeOf returns the part of an output's name on which a check depends: its row, or that it lists the rows' ends.
func placeOf(name string) string {
	if row, inRow := attest.RowOf(name); inRow {
		return strconv.Itoa(row)
	}
	if name == attest.EndsSubject {
		return "ends"
	}
	return "build"
}

func sumOfOutput(path string) ([32]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return [32]byte{}, err
	}
	sum, err := attest.DigestOf(f)
	return sum, errors.Join(err, f.Close())
}
