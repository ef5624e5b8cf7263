package dossier

import (
	"encoding/hex"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math"
	"slices"

	"gavel/internal/proof/requirement"
	"gavel/verify/attest"
)

// Given is like Request, but for files that are not in a directory, such as files that a user has opened in a browser.
type Given struct {
	// Parts maps file names to their contents. Check ignores files that do not belong to a dossier.
	Parts  map[string]io.ReaderAt
	Bundle string // the name of the bundle among Parts
	Key    string // the name of the signer's public key among Parts, or empty
	// File is the file to check. If it is nil, the bundle's first subject is checked, and the report says so.
	File    io.Reader
	Cluster *ID // the cluster id of the farm that the user trusts, or nil
	// Recoveries are the ids of the farm's disaster recoveries that the user accepts.
	Recoveries []ID
	Build      *ID // the build that the dossier must describe, or nil
	// Validators is the number of machines besides the builder that must vouch for each step, as in Request.
	Validators int
	// FromFarm says that the evidence came from the farm at the user's address, which names that farm. A key or a genesis
	// among Parts names none, because it may have come with the file.
	FromFarm bool
	// OnThisMachine says that the farm at the user's address runs on the user's machine, so that it is the user's own.
	OnThisMachine bool
	// AllowTrial counts each worker of any trial farm as a machine.
	AllowTrial bool
}

// Bar returns what the user demands of the evidence.
func (g *Given) Bar() requirement.Bar { return requirement.Bar{Validators: g.Validators} }

// Trust returns what the user trusts, for evidence that claims to be of a farm. It leaves out g.Cluster and g.Key.
func (g *Given) Trust(claimed ID) Trust {
	t := Trust{Recoveries: g.Recoveries, AllowTrial: g.AllowTrial}
	switch {
	case g.FromFarm && g.OnThisMachine:
		t.Own = []ID{claimed}
	case g.FromFarm:
		t.Known = []ID{claimed}
	}
	return t
}

// Check makes the same checks as [Request.Check]. It returns an error only if nothing was checked.
func (g *Given) Check() (_ *Report, err error) {
	files := &Files{}
	if files.Bundle, err = g.read(g.Bundle); err != nil {
		return nil, fmt.Errorf("reading the bundle: %w", err)
	}
	genesis, err := files.gather("the dossier", slices.Sorted(maps.Keys(g.Parts)), g.read)
	if err != nil {
		return nil, err
	}
	t := &Trust{Recoveries: g.Recoveries}
	if genesis != nil {
		*t = g.Trust(genesis.Digest())
		t.Genesis = genesis
	}
	if t.Key, err = g.key(); err != nil {
		return nil, err
	}
	if g.Cluster != nil {
		if t.Genesis == nil {
			return nil, fmt.Errorf("the cluster's id cannot be checked without the file %s: add that file", FileGenesis)
		}
		if failed := t.pin(hex.EncodeToString(g.Cluster[:])); failed != nil {
			return failed, nil
		}
	}
	if g.File == nil {
		files.Artifact, err = attest.FirstSubject(files.Bundle)
	} else {
		files.Artifact, err = attest.DigestOf(g.File)
	}
	if err != nil {
		return nil, err
	}
	report, err := checkDossier(files, t, g.Bar(), nil)
	if err != nil {
		return nil, err
	}
	if g.Build != nil && (report.Verified() || report.Build != "") && report.Build != hex.EncodeToString(g.Build[:]) {
		report.Fail("the dossier is not for build %x: its summary names build %q", g.Build[:], report.Build)
	}
	report.FarmNamed = report.FarmNamed && genesis != nil && t.Names(genesis.Digest())
	report.holdToBar(t)
	if g.File == nil {
		report.notProven("that your own file is the attested one: no file was given, so the bundle's first listed file was checked. Compare your file's SHA-256 with %x", files.Artifact)
	}
	return report, nil
}

func (g *Given) key() ([]byte, error) {
	if g.Key == "" {
		return nil, nil
	}
	pem, err := g.read(g.Key)
	if err != nil {
		return nil, fmt.Errorf("reading the key: %w", err)
	}
	return parsePublicKey(g.Key, pem)
}

func (g *Given) read(name string) ([]byte, error) {
	part, ok := g.Parts[name]
	if !ok {
		return nil, fmt.Errorf("%q: %w", name, fs.ErrNotExist)
	}
	return readBounded(io.NewSectionReader(part, 0, math.MaxInt64), name, maxPartBytes)
}
