package comparefolder

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"gavel/internal/base/printable"
	"gavel/internal/base/shortid"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/provenance"
	"gavel/verify/attest"
	"gavel/verify/dossier"
	"gavel/verify/keys"
	"gavel/verify/logleaves"
)

var errOtherSubjects = errors.New("the signed statement's subjects are not the released files")

func (c *comparison) wantAttached() {
	for _, a := range c.Proof.Release.Attached {
		if !slices.Contains(Attachable, a.Name) || c.wanted[a.Name] != nil {
			c.Changed = append(c.Changed, Fault{a.Name, "is listed in the proof, but gavel release attaches no such file"})
			continue
		}
		c.wanted[a.Name] = func(e Entry) error { return c.checkAttached(a, e) }
	}
}

// checkAttached checks a file against its entry in the proof's list of attached files. That list is unsigned, so
// checkAttached also verifies that the Sigstore bundle and the public key come from the farm.
func (c *comparison) checkAttached(a lineage.Attached, e Entry) error {
	if a.Name == InputsArchive || a.Name == InputsName {
		return c.checkListedInputs(a, e)
	}
	if err := hasContent(c.files, e, a.SHA256, "is not the file that the proof lists"); err != nil {
		return err
	}
	if a.Name == KeyName {
		return c.checkKey(e)
	}
	bundle, err := c.read(e, attest.MaxBundleBytes)
	if err != nil {
		return err
	}
	switch key, err := CheckStatement(c.Proof, c.Layout, bundle); {
	case errors.Is(err, errOtherSubjects) && c.Layout.inferred != nil: // the statement is signed, and the list is not
		if c.Layout.inferred.listed {
			c.Changed = append(c.Changed, Fault{SumsName, "does not list the files that the farm has signed in " + BundleName})
		}
	case err != nil:
		return mismatch("is not the farm's statement about this release: %s", printable.Line(err.Error()))
	default:
		c.Signed = true
		c.KeyRevoked = c.Report.KeyRevoked(key)
	}
	return nil
}

// checkKey checks that the attached key has signed the attached bundle.
func (c *comparison) checkKey(e Entry) error {
	key, err := c.signerOfBundle()
	switch {
	case err != nil:
		return err
	case key != nil:
		return hasContent(c.files, e, sha256.Sum256(keys.PEM(key)), "is not the farm's key that signed "+BundleName)
	case !c.lists(BundleName):
		return Mismatch("cannot be checked without a valid " + BundleName)
	}
	c.Unchecked = append(c.Unchecked, KeyName) // the folder fails, because its bundle is missing or changed
	return nil
}

// signerOfBundle returns the farm's key that signed the folder's bundle. It returns nil if there is no such bundle.
func (c *comparison) signerOfBundle() (key []byte, _ error) {
	entries, err := c.files.List(".")
	if err != nil || !slices.Contains(entries, Entry{Path: BundleName, Kind: File}) {
		return nil, err
	}
	bundle, err := c.files.Read(BundleName, attest.MaxBundleBytes)
	if err != nil {
		return nil, err
	}
	if claims, err := signedClaims(c.Proof, bundle); err == nil {
		key = claims.PKIX
	}
	return key, nil
}

// lists reports whether the proof lists an attached file with this name.
func (c *comparison) lists(name string) bool {
	return slices.ContainsFunc(c.Proof.Release.Attached, func(a lineage.Attached) bool { return a.Name == name })
}

// CheckStatement checks that a bundle is the farm's statement about the release with this proof and layout. It returns the
// signer's key in PKIX DER. The proof's evidence must be genuine.
func CheckStatement(p *lineage.Proof, l *Layout, bundle []byte) (key []byte, _ error) {
	claims, err := signedClaims(p, bundle)
	if err != nil {
		return nil, err
	}
	if claims.Commit != p.Commit || claims.Tag != p.Release.Tag || l.inferred == nil && !slices.Equal(claims.Builds, l.Builds) {
		return nil, fmt.Errorf("it is about other builds, which belong to tag %.200q and commit %.12s", claims.Tag, claims.Commit)
	}
	for _, id := range claims.Builds {
		if !slices.ContainsFunc(p.Builds, func(b lineage.Build) bool { return b.ID == id }) {
			return nil, fmt.Errorf("it is about build %s, which the proof lacks", shortid.Of(id))
		}
	}
	var released []string
	for _, o := range l.files() {
		released = append(released, hex.EncodeToString(o.Sum[:]))
	}
	slices.Sort(released)
	if !slices.Equal(released, slices.Sorted(slices.Values(claims.Files))) {
		return nil, errOtherSubjects
	}
	return claims.PKIX, nil
}

// signedClaims returns the claims in a bundle, if the proof's farm has signed the bundle as a statement about a release.
func signedClaims(p *lineage.Proof, bundle []byte) (*provenance.ReleaseClaims, error) {
	genesis, err := dossier.ReadGenesis(p.Genesis)
	if err != nil {
		return nil, err
	}
	status, err := logleaves.ReadUnverifiedStatus(p.Status) // the check of the proof has verified it
	if err != nil {
		return nil, err
	}
	first, err := attest.FirstSubject(bundle)
	if err != nil {
		return nil, err
	}
	return provenance.CheckRelease(bundle, first, genesis, status.Events)
}
