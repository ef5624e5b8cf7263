package origin

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"gavel/internal/base/shortid"
	"gavel/internal/proof/check"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/provenance"
	"gavel/verify/attest"
	"gavel/verify/dossier"
	"gavel/verify/evidence"
	"gavel/verify/keys"
)

// packageName matches the base name of a package in the directory of inputs.
var packageName = regexp.MustCompile(`^[a-z0-9]+-[0-9a-f]{32,}(\.stored)?$`)

// compareAttached checks the extra files that gavel release writes next to the outputs.
func (f *folder) compareAttached(r *check.Report) error {
	intact := map[string]string{}
	for _, a := range f.proof.Release.Attached {
		if a.Name == inputsDir {
			f.compareInputs(a.SHA256)
			continue
		}
		switch name, sum, found := f.takeFile(a.Name); {
		case !slices.Contains([]string{releaseBundle, releaseKey, inputsArchive}, a.Name):
			f.fail(a.Name, "is listed in the proof, but gavel release attaches no such file")
		case !found:
			f.missing = append(f.missing, a.Name)
		case sum != a.SHA256:
			f.fail(a.Name, "is not the file that the proof lists")
		case a.Name == inputsArchive:
			f.unsigned = append(f.unsigned, a.Name)
		default:
			intact[a.Name] = name
		}
	}
	if f.proof.Release.Recipe < 2 {
		f.compareUnlistedInputs(r)
	}
	for _, p := range ignoreNames {
		if _, sum, found := f.takeFile(p); found && sum != sha256.Sum256([]byte("*\n")) {
			f.fail(p, "is not the file that gavel release writes")
		}
	}
	return errors.Join(f.compareStatement(intact), f.compareFurtherProofs())
}

// inputs returns the names of the user's files that belong to the release's inputs directory, keyed by their path in
// that directory. loose is true if a package was selected on its own, without its directory.
func (f *folder) inputs() (names map[string]string, loose bool) {
	names = map[string]string{}
	for name := range f.left {
		if p, inside := strings.CutPrefix(f.pathOf(name), inputsDir+"/"); inside {
			names[p] = name
		} else if packageName.MatchString(name) {
			names["packages/"+name] = name
			loose = true
		}
	}
	return names, loose
}

// compareInputs computes the digest of the directory of inputs as verifying.SumOfInputs does.
func (f *folder) compareInputs(want lineage.Sum) {
	names, loose := f.inputs()
	inWalkOrder := func(a, b string) int { return slices.Compare(strings.Split(a, "/"), strings.Split(b, "/")) }
	list := sha256.New()
	for _, p := range slices.SortedFunc(maps.Keys(names), inWalkOrder) {
		fmt.Fprintf(list, "%x  %s\n", f.left[names[p]], p)
	}
	switch {
	case lineage.Sum(list.Sum(nil)) == want:
		f.unsigned = append(f.unsigned, inputsDir)
	case len(names) == 0 || loose: // without their directories, changed files cannot be told from misplaced ones
		f.missing = append(f.missing, inputsDir)
		return
	default:
		f.fail(inputsDir, "does not have the content that the proof lists: one of its files is changed, missing or added")
	}
	for _, name := range names {
		delete(f.left, name)
	}
}

// compareUnlistedInputs checks the inputs directory of a release that was made under version 1 of the release rules.
// The proof of such a release has no digest of that directory. So the files are compared with the digests in the signed
// actions instead.
func (f *folder) compareUnlistedInputs(r *check.Report) {
	names, _ := f.inputs()
	if len(names) == 0 {
		return
	}
	f.inputsUnlisted = true
	used := inputsOfSteps(f.proof, r)
	for _, p := range slices.Sorted(maps.Keys(names)) {
		sum := f.left[names[p]]
		delete(f.left, names[p])
		switch {
		case used[sum]:
		case path.Dir(p) == "packages":
			f.fail(inputsDir+"/"+p, "is not a package that a job used")
		default:
			f.unchecked = append(f.unchecked, inputsDir+"/"+p)
		}
	}
}

// inputsOfSteps returns the digests of the steps' packages and input files. The input files are included because a
// module's go.mod is not listed as a package.
func inputsOfSteps(p *lineage.Proof, r *check.Report) map[lineage.Sum]bool {
	used, blobs := map[lineage.Sum]bool{}, lineage.NewBlobs(p.Blobs)
	for _, s := range r.Steps {
		for _, d := range s.Recipe.Packages {
			used[d.Digest.SHA256] = true
		}
		files, _ := blobs.Inputs(s.Recipe.InputRoot) // an unreadable tree vouches for no file
		for _, file := range files {
			used[file.SHA256] = true
		}
	}
	return used
}

// compareStatement checks that the attached bundle and key really come from the farm, because a forger can rewrite the
// proof's list of attached files. intact contains the user's files that match that list.
func (f *folder) compareStatement(intact map[string]string) error {
	if intact[releaseBundle] == "" {
		if intact[releaseKey] != "" {
			f.unchecked = append(f.unchecked, releaseKey)
		}
		return nil
	}
	bundle, err := f.drop.read(intact[releaseBundle], attest.MaxBundleBytes)
	if err != nil {
		return err
	}
	claims, err := f.statement(bundle)
	if err != nil {
		f.fail(releaseBundle, "is not the farm's statement about this release: %s", check.Shown(err.Error()))
		return nil
	}
	if key := intact[releaseKey]; key != "" && f.drop.sums[key] != sha256.Sum256(keys.PEM(claims.PKIX)) {
		f.fail(releaseKey, "is not the farm's key that signed %s", releaseBundle)
	}
	var sums []string
	for _, l := range f.list {
		sums = append(sums, hex.EncodeToString(l.sum[:]))
	}
	slices.Sort(sums)
	f.signed = slices.Equal(sums, slices.Sorted(slices.Values(claims.Files)))
	if !f.signed && f.list != nil {
		f.fail(releaseSums, "does not list the files that the farm has signed in %s", releaseBundle)
	}
	return nil
}

// statement returns the claims in a bundle, if the farm has signed the bundle for the proof's release. The proof must
// already have passed its check.
func (f *folder) statement(bundle []byte) (*provenance.ReleaseClaims, error) {
	genesis, err := dossier.ReadGenesis(f.proof.Genesis)
	if err != nil {
		return nil, err
	}
	status, err := evidence.ReadUnverifiedStatus(f.proof.Status)
	if err != nil {
		return nil, err
	}
	first, err := attest.FirstSubject(bundle)
	if err != nil {
		return nil, err
	}
	claims, err := provenance.CheckRelease(bundle, first, genesis, status.Events)
	if err != nil {
		return nil, err
	}
	if claims.Commit != f.proof.Commit || claims.Tag != f.proof.Release.Tag {
		return nil, fmt.Errorf("it is about tag %.200q and commit %.12s", claims.Tag, claims.Commit)
	}
	for _, id := range claims.Builds {
		if !slices.ContainsFunc(f.proof.Builds, func(b lineage.Build) bool { return b.ID == id }) {
			return nil, fmt.Errorf("it is about build %s, which the proof lacks", shortid.Of(id))
		}
	}
	return claims, nil
}

// compareFurtherProofs accepts the undamaged proofs of other farms for the same commit, as gavel verify does.
func (f *folder) compareFurtherProofs() error {
	for _, name := range f.leftNames() {
		p := f.pathOf(name)
		if !furtherProof.MatchString(p) {
			continue
		}
		delete(f.left, name)
		switch other, err := f.drop.proof(name); {
		case errors.Is(err, lineage.ErrProof):
			f.fail(p, "is damaged: %v", err)
		case err != nil:
			return err
		case other.Release == nil || other.Commit != f.proof.Commit:
			f.fail(p, "is not a proof of this release")
		default:
			f.further = append(f.further, p)
		}
	}
	return nil
}
