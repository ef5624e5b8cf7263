package webreport

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"gavel/internal/base/plural"
	"gavel/internal/proof/check"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/requirement"
	"gavel/internal/release/comparefolder"
	"gavel/verify/dossier"
)

const (
	notWhole    = "Not verified as a whole: "
	notCompared = "This page has no clone, so it did not compare the release with the project's commit. To do that, run gavel verify FOLDER in a clone."
)

func hasName(names []string, base string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return path.Base(name) == base })
}

// lacksReleaseProof reports whether the files look like a release's folder without its proof.
func lacksReleaseProof(names, records []string) bool {
	other := func(record string) bool {
		return path.Base(record) != comparefolder.BundleName && !comparefolder.IsFurtherProof(path.Base(record))
	}
	return len(names) > 1 && (hasName(names, comparefolder.SumsName) || hasName(names, comparefolder.BundleName)) && !slices.ContainsFunc(records, other)
}

// releaseProofs returns the records that are the proof of a release's folder. Any other proof inside such a folder
// counts as an ordinary file of that release.
func (d *Drop) releaseProofs(records []string) (proofs []string) {
	records = slices.Clone(records)
	rank := func(name string) int { // outer folders come first, and in each folder release.proof
		if path.Base(name) == comparefolder.ProofName {
			return 2 * strings.Count(name, "/")
		}
		return 2*strings.Count(name, "/") + 1
	}
	slices.SortStableFunc(records, func(a, b string) int { return rank(a) - rank(b) })
	for _, name := range records {
		start, _ := d.read(name, 32) // the check of the record reports an error
		damaged := path.Base(name) == comparefolder.ProofName && !lineage.IsProof(start)
		further := d.Record == "" && comparefolder.IsFurtherProof(path.Base(name)) && d.Files[path.Join(path.Dir(name), comparefolder.SumsName)] != nil
		if (damaged || lineage.IsRelease(start)) && !further && folderOf(proofs, name) < 0 {
			proofs = append(proofs, name)
		}
	}
	return proofs
}

// folderOf returns the index of the proof whose folder contains the named file, or -1.
func folderOf(proofs []string, name string) int {
	return slices.IndexFunc(proofs, func(proof string) bool {
		return path.Dir(proof) == "." || strings.HasPrefix(name, path.Dir(proof)+"/")
	})
}

// ofReleases checks the folder of each proof. Files outside all folders count as files of the first.
func (d *Drop) ofReleases(proofs, names []string) (*Answer, error) {
	var answers []*Answer
	for i, proof := range proofs {
		files := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name == proof || max(folderOf(proofs, name), 0) != i })
		a, err := d.ofRelease(proof, files)
		if err != nil {
			return nil, err
		}
		answers = append(answers, a)
	}
	return worst(answers), nil
}

// ofRelease checks either a single program of a release or the release's whole folder.
func (d *Drop) ofRelease(proof string, files []string) (*Answer, error) {
	programs := slices.DeleteFunc(slices.Clone(files), func(name string) bool { return name == dossier.FileStatus })
	own := append([]string{comparefolder.SumsName, comparefolder.BundleName, comparefolder.KeyName, comparefolder.InputsArchive}, comparefolder.IgnoreNames...)
	switch {
	case d.File == None || len(programs) == 0 && d.File == "":
		return nil, errNoFile
	case d.File != "":
		return d.ofProgram(proof, d.File)
	case len(programs) == 1 && !slices.Contains(own, path.Base(programs[0])):
		return d.ofProgram(proof, programs[0])
	}
	return d.ofFolder(proof, files)
}

// ofProgram checks a single file against the proof of its release. The check fails if the file has the name of a
// different output of the release.
func (d *Drop) ofProgram(proof, file string) (*Answer, error) {
	p, err := d.proof(proof)
	if errors.Is(err, lineage.ErrProof) {
		return damagedProof(proof, err), nil
	} else if err != nil {
		return nil, err
	}
	a, err := d.checkFile(file, proof)
	if err != nil || a.count == nil {
		return a, err
	}
	sum, err := d.sum(file)
	if err != nil {
		return nil, err
	}
	jobs := check.OfRelease(p, sum, &check.Release{}, check.Options{Trust: dossier.Trust{Recoveries: d.Reader.Recoveries}})
	if wrong := comparefolder.Misnamed(p, jobs, file, sum); wrong != "" {
		a = &Answer{Subject: a.Subject, SHA256: a.SHA256, Report: a.Report}
		a.setTampered([]string{check.Shown(file) + " " + wrong})
		return a, nil
	}
	a.say("The page checked only this file. To check the whole release, drop %s and the folder's other files too.", comparefolder.SumsName)
	return a, nil
}

func damagedProof(name string, err error) *Answer {
	a := &Answer{Subject: check.Shown(name)}
	a.setTampered([]string{fmt.Sprintf("%s: %v", name, err)})
	return a
}

// ofFolder checks the evidence of all jobs of a release, and compares the files with their results.
func (d *Drop) ofFolder(proof string, files []string) (*Answer, error) {
	p, err := d.proof(proof)
	if errors.Is(err, lineage.ErrProof) {
		return damagedProof(proof, err), nil
	} else if err != nil {
		return nil, err
	}
	f, err := newFolder(d, proof, files)
	if err != nil {
		return nil, err
	}
	given := d.Reader
	given.Parts = f.takeStatus()
	o, err := optionsOf(&given)
	if err != nil {
		return nil, err
	}
	r := check.OfRelease(p, lineage.Sum{}, &check.Release{}, o)
	a := &Answer{Subject: check.Shown(proof), Report: section("FAILED", r.Failures)}
	if len(r.Steps) == 0 {
		if !a.rejectUntrustedProof(&given, p, o) {
			a.setTampered(r.Failures)
		}
		return a, nil
	}
	if err := checkClaims(p, r); err != nil {
		return damagedProof(proof, err), nil
	}
	found, err := f.compare(p, r)
	if err != nil {
		return nil, err
	}
	a.Subject = fmt.Sprintf("release %s, said to be of commit %.12s", check.Shown(p.Release.Tag), p.Commit)
	a.Report = found.report(r)
	a.endFolder(found, r)
	a.addFarmNotes(&given, r.Farm.Cluster, r.Farm.Simulated)
	return a, nil
}

// endFolder sets the outcome of a folder's check from its most serious finding. The evidence in r must be genuine.
func (a *Answer) endFolder(f *compared, r *check.Report) {
	switch {
	case len(f.Changed) > 0:
		a.setEnding(Tampered, "Tampered with", "Changed: %s. Do not use the release.", joinNames(comparefolder.Paths(f.Changed)))
		a.addReason(sentences(f.Changed))
	case !r.Genuine():
		a.setEnding(Rejected, "Not verified: a job's result does not count", "The record is genuine, but the release cannot rest on one of its jobs. Do not use the release.")
		a.addReason(r.Failures)
	case len(f.Missing) > 0:
		a.Ending, a.Verdict, a.Title = Rejected, requirement.Failed, notWhole+"a file is missing"
	case len(f.Foreign) > 0:
		a.Ending, a.Verdict, a.Title = Rejected, requirement.Failed, notWhole+"a file is not part of the release"
	default:
		a.genuineFolder(f, r)
		return
	}
	if len(f.Missing) > 0 {
		a.say("Missing: %s.", joinNames(f.Missing))
	}
	if len(f.Foreign) > 0 {
		a.say("Not part of the release: %s.", joinNames(comparefolder.Paths(f.Foreign)))
	}
	if len(f.Made) > 0 {
		a.say("These files have the content that the farm's jobs made: %s.", joinNames(f.Made))
	}
	a.say(notCompared)
}

func (a *Answer) genuineFolder(f *compared, r *check.Report) {
	r.SHA256 = "" // a folder has no digest
	a.setGenuine(r)
	switch {
	case a.Ending != Genuine:
	case len(f.Unchecked) > 0:
		a.Ending, a.Title = Unconfirmed, "Genuine, but not all files are checked"
	case len(f.layout.Renamed()) > 0 && !f.Signed: // only a flat folder renames its files, and it has the farm's statement
		a.Ending, a.Title = Unconfirmed, "Genuine, but the files' names are not confirmed"
	default:
		a.Title = "Genuine files, not compared with the project's commit"
	}
	a.say(notCompared)
	a.say("The farm built %s: %s. %s", plural.Of(len(f.Made), "file", "files"), joinNames(f.Made), r.Chosen())
	for _, sentence := range slices.Concat(r.Release.Dissent, r.Revoked) {
		a.say("The check says: %s.", sentence)
	}
	a.Lines = append(a.Lines, f.caveats()...)
}

// saltField is the number of the field salt in an action of the Remote Execution API.
const saltField = 9

// checkClaims checks the tag, the commit and the job names that a release's proof states without a signature. Each
// job's signed action repeats these values in its field "salt", and they must match.
func checkClaims(p *lineage.Proof, r *check.Report) error {
	blobs := lineage.NewBlobs(p.Blobs)
	for _, j := range p.Release.Jobs {
		at := slices.IndexFunc(r.Steps, func(s check.Step) bool { return s.Build == j.Build })
		if at < 0 {
			return fmt.Errorf("it lacks the build of job %.200q", j.Name)
		}
		salt := saltOf(blobs[r.Steps[at].Action])
		ofJob := strings.HasPrefix(salt, fmt.Sprintf("gavel release %d: job %s of ", p.Release.Recipe, j.Name))
		if !ofJob || !strings.HasSuffix(salt, ", commit "+p.Commit+", tag "+p.Release.Tag) {
			return fmt.Errorf("it claims job %.80q of tag %.80q and commit %.12s, but that build was requested as %.200q", j.Name, p.Release.Tag, p.Commit, salt)
		}
	}
	return nil
}

func saltOf(action []byte) string {
	for len(action) > 0 {
		number, kind, size := protowire.ConsumeField(action)
		if size < 0 {
			break
		}
		if number == saltField && kind == protowire.BytesType {
			_, _, tagSize := protowire.ConsumeTag(action)
			salt, _ := protowire.ConsumeString(action[tagSize:]) // ConsumeField has checked the length
			return salt
		}
		action = action[size:]
	}
	return ""
}

// section returns a titled list as the reports of gavel verify print it, or "" without items.
func section(title string, items []string) string {
	if len(items) == 0 {
		return ""
	}
	var b strings.Builder
	b.WriteString(title + ":\n")
	for _, item := range items {
		b.WriteString("  - " + strings.ReplaceAll(item, "\n", `\n`) + "\n")
	}
	return b.String()
}
