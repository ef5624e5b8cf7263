//go:build !js

package check

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"gavel/internal/proof/lineage"
	"gavel/verify/attest"
	"gavel/verify/dossier"
)

// This file finds the outputs of a build for which CheckBundle has the same result. Each statement lists all outputs, so
// a separate check of each output would take quadratic time.
//
// CheckBundle asks only three things about a file: which statements list its digest, in which rows of a shift, and which
// steps of the saved graph made it. Outputs with the same answers form a group. A check that asks more about a file must
// add its answer to the group's key.

// Representatives returns the first output of each group, in the order of paths. The paths name files below dir, and
// Representatives hashes all of them. It verifies nothing, so the caller must pass each returned file to CheckBundle.
// Every error is a *dossier.BadRequest.
func (r *Request) Representatives(dir string, paths []string) ([]string, error) {
	beside := cmp.Or(r.With, filepath.Dir(r.Bundle))
	makers, suffices := savedMakers(beside, dir, paths)
	if !suffices {
		return paths, nil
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
	return representatives(append(statements, makers), dir, paths)
}

// savedMakers lists the steps that made each file, according to the graph in the directory `beside`. The listing does not
// suffice if the graph is unreadable, or if its check asks more about a file: its job in a release, or its path among
// Bazel's outputs.
func savedMakers(beside, dir string, paths []string) (_ listing, suffices bool) {
	raw, err := readBeside(filepath.Join(beside, lineage.GraphFile), lineage.MaxProofBytes)
	if err != nil {
		return nil, errors.Is(err, fs.ErrNotExist)
	}
	p, err := lineage.Decode(raw)
	ofBazel := func(path string) bool { return BazelPath(filepath.Join(dir, filepath.FromSlash(path))) != "" }
	if err != nil || p.Release != nil || slices.ContainsFunc(paths, ofBazel) {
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

// representatives is Representatives for statements that are parsed. The first statement is the request's bundle.
func representatives(statements []listing, dir string, paths []string) (first []string, _ error) {
	seen := map[string]bool{}
	for _, path := range paths {
		sum, err := sumOfOutput(filepath.Join(dir, filepath.FromSlash(path)))
		if err != nil {
			return nil, &dossier.BadRequest{Err: fmt.Errorf("reading the file: %w", err)}
		}
		key := placeOf(path)
		for _, s := range statements {
			key += ";" + s[sum]
		}
		if statements[0][sum] == "" { // the file is wrong, or only the manifest lists it
			key += sum
		}
		if !seen[key] {
			seen[key] = true
			first = append(first, path)
		}
	}
	return first, nil
}

// listing holds the places at which one statement lists a file, by the file's SHA-256 in hex.
type listing map[string]string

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

func sumOfOutput(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	sum, err := attest.DigestOf(f)
	return hex.EncodeToString(sum[:]), errors.Join(err, f.Close())
}
