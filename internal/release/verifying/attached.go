package verifying

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"gavel/api/client/farmdir"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/provenance"
	"gavel/internal/release/recipe"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
	"gavel/verify/dossier"
	"gavel/verify/evidence"
	"gavel/verify/keys"
)

// checkAttached checks a file of the folder against its entry in the proof's list of attached files. That list is unsigned,
// so checkAttached also verifies that the attached Sigstore bundle and public key come from the farm.
func (c *Checked) checkAttached(of *lineage.Proof, a lineage.Attached, name string, d fs.DirEntry) error {
	if a.Name == InputsArchive || a.Name == InputsName {
		return checkInputs(name, d, &a.SHA256)
	}
	if err := hasContent(name, d, a.SHA256, "is not the file that the proof lists"); err != nil {
		return err
	}
	key, err := c.signerOf(of, filepath.Join(filepath.Dir(name), BundleName))
	switch {
	case err != nil && a.Name == KeyName:
		return fmt.Errorf("cannot be checked without a valid %s", BundleName)
	case err != nil:
		return fmt.Errorf("is not the farm's statement about this release: %w", err)
	case a.Name == KeyName:
		return hasContent(name, d, sha256.Sum256(keys.PEM(key)), "is not the farm's key that signed "+BundleName)
	case c.Report.KeyRevoked(key):
		c.Report.Release.Notes = append(c.Report.Release.Notes, "the farm has since revoked the key in "+KeyName+", so do not trust a cosign check with that key")
	}
	return nil
}

// signerOf verifies a bundle file with CheckBundle, and returns the signer's key. It accepts only a regular file, because
// the folder is untrusted.
func (c *Checked) signerOf(of *lineage.Proof, name string) (key []byte, _ error) {
	if info, err := os.Lstat(name); err != nil || !info.Mode().IsRegular() {
		return nil, errNoFile
	}
	bundle, err := farmdir.ReadFile(name, attest.MaxBundleBytes)
	if err != nil {
		return nil, err
	}
	return CheckBundle(c.Commit, of, bundle)
}

// ReleasedBuilds returns the builds of the jobs whose outputs are published. The proof must have passed Check.
func ReleasedBuilds(c *recipe.Commit, p *lineage.Proof) (ids []build.ID) {
	for _, j := range c.All {
		if slices.Contains(c.Jobs, j) && len(j.Outputs()) > 0 {
			ids = append(ids, buildOf(p, j).ID)
		}
	}
	return ids
}

// CheckBundle checks that a bundle is the farm's statement about a proof's released builds. It returns the signer's key
// in PKIX DER. The proof must have passed Check.
func CheckBundle(c *recipe.Commit, p *lineage.Proof, bundle []byte) (key []byte, _ error) {
	genesis, err := dossier.ReadGenesis(p.Genesis)
	if err != nil {
		return nil, err
	}
	status, err := evidence.ReadUnverifiedStatus(p.Status) // cannot fail: Check has verified the proof
	if err != nil {
		return nil, err
	}
	layout, err := layoutOf(c, p)
	files := Files(layout)
	if len(files) == 0 {
		return nil, errors.Join(errors.New("the release has no file"), err)
	}
	claims, err := provenance.CheckRelease(bundle, files[0].Digest.Sum(), genesis, status.Events)
	if err != nil {
		return nil, err
	}
	if claims.Commit != c.ID || claims.Tag != c.Tag || !slices.Equal(claims.Builds, ReleasedBuilds(c, p)) {
		return nil, fmt.Errorf("it is about other builds, which belong to tag %.200q and commit %.12s", claims.Tag, claims.Commit)
	}
	var released []string
	for _, f := range files {
		released = append(released, f.Digest.Hash)
	}
	slices.Sort(released)
	if !slices.Equal(released, slices.Sorted(slices.Values(claims.Files))) {
		return nil, errors.New("the signed statement's subjects are not the released files")
	}
	return claims.PKIX, nil
}
