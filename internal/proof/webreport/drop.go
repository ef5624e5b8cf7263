package webreport

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"path"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/proof/check"
	"gavel/internal/proof/lineage"
	"gavel/internal/release/comparefolder"
	"gavel/verify/attest"
	"gavel/verify/dossier"
)

// None is the choice "no file" in a Drop. No dropped file has this path.
const None = "/"

// Drop is the set of files that the user has dropped on the verification web page, with the user's settings.
type Drop struct {
	// Files contains the dropped files by path. A file that was selected on its own has no directory in its path. If
	// several such files have the same name, the later ones get the prefix "./".
	Files map[string]io.ReaderAt
	// Reader contains the user's settings: which farm to trust, and how many validators to require. Its fields that specify
	// files are ignored.
	Reader dossier.Given
	// Record, File and Key are the user's choices of the evidence, the file to check and the key. Each is a path, or None,
	// or "" to choose automatically by the files' names.
	Record, File, Key string
	// LookUp asks the reader's farm about given.File. It is nil if the reader has entered no address.
	LookUp func(given *dossier.Given, file lineage.Sum) (*Answer, error)

	sums map[string]lineage.Sum
}

var (
	proofName = lazyregexp.New(`^(.*\.)?proof$`)
	// dossierName matches the files that gavel submit saves with a bundle.
	dossierName = lazyregexp.New(`^(transcript|manifest|genesis|ends|(status|trusted_root|.*\.sigstore|.*\.dsse)\.json|.*\.pub|graph\.proof)$`)
)

// Check checks every file, and answers with the worst result. The order in which the files were dropped does not matter. An error
// means that there is no answer.
func (d *Drop) Check() (*Answer, error) {
	d.sums = map[string]lineage.Sum{}
	names := slices.Sorted(maps.Keys(d.Files))
	records := d.records(names)
	if proofs := d.releaseProofs(records); len(proofs) > 0 {
		return d.ofReleases(proofs, names)
	}
	if d.Record == "" && d.File == "" && lacksReleaseProof(names, records) {
		a := &Answer{Subject: joinNames(names)}
		a.setEnding(Rejected, notWhole+"a file is missing", "Missing: %s. These files seem to belong to a release, and the page cannot check a release without its proof.", comparefolder.ProofName)
		return a, nil
	}
	files, evidence := d.split(names, records)
	answers, err := d.checkEach(files, records)
	if err != nil {
		return nil, err
	}
	a := worst(answers)
	if len(evidence) > 0 {
		a.say("The page took these of your files as evidence: %s.", joinNames(evidence))
	}
	return a, nil
}

// records returns the names of the proofs and bundles to check. It skips the workers' bundles in a directory that has a
// summary, because they are only parts of that summary's dossier. It returns graph files only if there is no other
// record.
func (d *Drop) records(names []string) (records []string) {
	if d.Record == None {
		return nil
	} else if d.Record != "" {
		return []string{d.Record}
	}
	var graphs []string
	for _, name := range names {
		base := path.Base(name)
		switch {
		case name == d.File:
		case base == lineage.GraphFile:
			graphs = append(graphs, name)
		case base == dossier.FileSummary, proofName.MatchString(base):
			records = append(records, name)
		case isBundle(name) && d.Files[path.Join(path.Dir(name), dossier.FileSummary)] == nil:
			records = append(records, name)
		}
	}
	if records == nil {
		return graphs
	}
	return records
}

func isBundle(name string) bool { return strings.HasSuffix(name, dossier.BundleSuffix) }

// split separates the files to check from the evidence.
func (d *Drop) split(names, records []string) (files, evidence []string) {
	for _, name := range names {
		belongs := func(record string) bool {
			if record == name || name == dossier.FileStatus {
				return true
			}
			base := path.Base(name)
			return path.Dir(record) == path.Dir(name) && (base == dossier.FileStatus || isBundle(record) && dossierName.MatchString(base))
		}
		switch {
		case name == d.File:
			files = append(files, name)
		case name == d.Key || slices.ContainsFunc(records, belongs):
			evidence = append(evidence, name)
		case d.File == "":
			files = append(files, name)
		}
	}
	return files, evidence
}

// checkEach checks each file against each of its records (proofs and bundles), and returns all answers. A record that
// belongs to no file gets an answer of its own.
func (d *Drop) checkEach(files, records []string) (answers []*Answer, _ error) {
	switch {
	case len(records) == 0 && (d.LookUp == nil || len(files) == 0):
		return nil, errors.New("a proof or a bundle is missing, such as app.proof or summary.sigstore.json. Drop it here too, or enter the farm's address below")
	case len(files) == 0 && !slices.ContainsFunc(records, isBundle):
		a, err := d.checkFile("", records[0])
		return []*Answer{a}, err
	}
	used := map[string]bool{}
	for _, file := range files {
		found, err := d.checkWithAll(file, records, used)
		if err != nil {
			return nil, fmt.Errorf("checking %s: %w", check.Shown(file), err)
		}
		answers = append(answers, found...)
	}
	for _, record := range records {
		if used[record] {
			continue
		}
		a, err := d.checkAlone(record)
		if err != nil {
			return nil, fmt.Errorf("checking %s: %w", check.Shown(record), err)
		}
		answers = append(answers, a)
	}
	return answers, nil
}

// checkWithAll checks a file against each record (proof or bundle) that refers to it, and marks these records as used.
// If no record refers to the file, it is checked against the first record and fails. If there are no records,
// checkWithAll asks the farm.
func (d *Drop) checkWithAll(file string, records []string, used map[string]bool) (answers []*Answer, _ error) {
	if len(records) == 0 {
		a, err := d.lookUp(file)
		return []*Answer{a}, err
	}
	if len(records) > 1 {
		for _, record := range records {
			if !isBundle(record) && !d.isProofOf(record, file) {
				continue
			}
			a, err := d.checkFile(file, record)
			if err != nil {
				return nil, err
			}
			if !isBundle(record) || a.Ending != Tampered { // a bundle that fits no file is checked alone
				used[record] = true
				answers = append(answers, a)
			}
		}
	}
	if answers != nil {
		return answers, nil
	}
	used[records[0]] = true
	a, err := d.checkFile(file, records[0])
	return []*Answer{a}, err
}

// isProofOf reports whether a proof is named after a file, or claims that file's digest.
func (d *Drop) isProofOf(record, file string) bool {
	if record == file+".proof" {
		return true
	}
	p, err := d.proof(record)
	if err != nil {
		return false
	}
	sum, err := d.sum(file)
	return err == nil && p.File == sum
}

// checkAlone checks a record (proof or bundle) that refers to none of the dropped files.
func (d *Drop) checkAlone(record string) (*Answer, error) {
	if isBundle(record) {
		return d.checkFile("", record)
	}
	a := &Answer{Subject: check.Shown(record)}
	switch _, err := d.proof(record); {
	case errors.Is(err, lineage.ErrProof):
		a.setTampered([]string{err.Error()})
	case err != nil:
		return nil, err
	default:
		a.setEnding(Unknown, "A proof without its file", "The page did not check %s, because it is for none of your files. Drop its file too.", a.Subject)
	}
	return a, nil
}

// checkFile checks a file against a record (proof or bundle). If the file's name is "", it checks only the record.
func (d *Drop) checkFile(file, record string) (*Answer, error) {
	given := d.given(record)
	subject := check.Shown(record) + ", without a file"
	if file != "" {
		given.File = d.open(file)
		subject = check.Shown(file)
	}
	a, err := Check(given)
	if err != nil {
		return nil, err
	}
	a.Subject = subject
	return a, nil
}

func (d *Drop) lookUp(file string) (*Answer, error) {
	sum, err := d.sum(file)
	if err != nil {
		return nil, err
	}
	given := d.Reader
	given.File = d.open(file)
	a, err := d.LookUp(&given, sum)
	if err != nil {
		return nil, err
	}
	a.Subject = check.Shown(file)
	return a, nil
}

// given returns the input for checking one record: the record and the other files in its directory. A status list that
// was selected without a directory is added for every record.
func (d *Drop) given(record string) *dossier.Given {
	g := d.Reader
	g.Bundle = path.Base(record)
	g.Parts = map[string]io.ReaderAt{}
	for name, content := range d.Files {
		if name == path.Join(path.Dir(record), path.Base(name)) {
			g.Parts[path.Base(name)] = content
		}
	}
	if status := d.Files[dossier.FileStatus]; status != nil {
		g.Parts[dossier.FileStatus] = status
	}
	g.Parts[g.Bundle] = d.Files[record]
	switch {
	case d.Key != "" && d.Key != None:
		g.Key = d.Key
		g.Parts[g.Key] = d.Files[d.Key]
	case d.Key == "" && g.Parts[dossier.FileGenesis] == nil:
		g.Key = keyOf(&g)
	}
	return &g
}

// keyOf returns the name of the key that most likely signed the bundle, or "".
func keyOf(g *dossier.Given) string {
	likely := []string{strings.TrimSuffix(g.Bundle, dossier.BundleSuffix) + ".pub", dossier.FileClusterKey}
	for _, name := range append(likely, slices.Sorted(maps.Keys(g.Parts))...) {
		if g.Parts[name] != nil && strings.HasSuffix(name, ".pub") {
			return name
		}
	}
	return ""
}

func (d *Drop) open(name string) io.Reader {
	return bufio.NewReaderSize(io.NewSectionReader(d.Files[name], 0, math.MaxInt64), PieceBytes)
}

func (d *Drop) read(name string, limit int64) ([]byte, error) {
	return readPart(&dossier.Given{Parts: d.Files}, name, limit)
}

func (d *Drop) sum(name string) (lineage.Sum, error) {
	if sum, known := d.sums[name]; known {
		return sum, nil
	}
	sum, err := attest.DigestOf(d.open(name))
	if err == nil {
		d.sums[name] = sum
	}
	return sum, err
}

// proof decodes a proof. The error wraps lineage.ErrProof if the file is damaged.
func (d *Drop) proof(name string) (*lineage.Proof, error) {
	raw, err := d.read(name, lineage.MaxProofBytes)
	if err != nil {
		return nil, err
	}
	return lineage.Decode(raw)
}
