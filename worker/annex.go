package worker

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"gavel/api/action"
	"gavel/cas"
	"gavel/internal/protocol/annex"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Spool returns the directory for the blobs of the job's annex.
func (j *Job) Spool() annex.Spool { return spoolIn(j.Dir) }

func spoolIn(dir string) annex.Spool { return annex.Spool(filepath.Join(dir, spoolName)) }

// emptySpool deletes the files that an earlier try left in the job's spool, and returns the spool.
// It returns "" if the job produces no annex.
func (j *Job) emptySpool(a *action.Action) (annex.Spool, error) {
	if !a.Annexed || !j.Direct && !j.Rules.Has(build.RuleAnnex) {
		return "", nil
	}
	return j.Spool(), os.RemoveAll(string(j.Spool()))
}

// closeAnnex writes a product's annex into the job's directory and returns the summary of that annex, which
// goes into the build.Opening. If the assignment has an encryption key, closeAnnex first encrypts the
// command's console output in the annex. For a shift, the argument `results` holds the result of each row, or
// is nil if the shift ended without row results.
func closeAnnex(l assignment, j *Job, p *Product, results []*build.Manifest) (build.Annexed, error) {
	if p.Annex == nil {
		return build.Annexed{}, nil
	}
	actions := []*action.Action{p.Action}
	if p.shift == nil {
		results = []*build.Manifest{p.Manifest}
	} else if actions = p.shift.actions; results == nil {
		results = annex.Failed(len(actions))
	}
	var err error
	if l.sealTo != nil && !l.again { // the farm never asks for a recheck's annex, so it needs no encryption
		err = j.Spool().Seal(p.Annex, *l.sealTo)
	}
	// ErrKey means that the encryption key is unusable: the requester chose a bad one, or the build is a
	// challenge and has no key. The worker must still commit to a result, so it leaves the console output out
	// of the annex.
	keptBack := errors.Is(err, annex.ErrKey)
	if err != nil && !keptBack {
		return build.Annexed{}, fmt.Errorf("encrypting the command's console output: %w", err)
	}
	for i := 0; keptBack && i < len(p.Annex.Runs); i++ {
		for _, s := range p.Annex.Runs[i].Streams() {
			*s = annex.Stream{}
		}
	}
	if err := os.WriteFile(filepath.Join(j.Dir, annexName), wire.Encode(p.Annex), 0o600); err != nil {
		return build.Annexed{}, fmt.Errorf("storing the annex: %w", err)
	}
	return p.Annex.Claim(actions, results, func(int) bool { return keptBack }), nil
}

// parcel is a result on this worker's disk.
type parcel struct {
	manifest *build.Manifest
	annex    *annex.Annex // nil if there is none
	dir      string       // the job's directory, or the directory where the result is kept
}

// readParcel reads an assignment's stored result from disk.
func (k *keptResults) readParcel(assignment build.ID) (p parcel, err error) {
	if p.manifest, _, err = k.open(assignment); err != nil {
		return p, err
	}
	p.dir = k.path(assignment)
	raw, err := os.ReadFile(filepath.Join(p.dir, annexName))
	if errors.Is(err, fs.ErrNotExist) {
		return p, nil
	}
	if err != nil {
		return p, fmt.Errorf("reading the kept annex: %w", err)
	}
	p.annex, err = annex.Decode(raw)
	return p, err
}

func (p parcel) outputs() string { return filepath.Join(p.dir, outputsName) }

// encodedAnnex returns the encoded annex, or nil if there is none.
func (p parcel) encodedAnnex() []byte {
	if p.annex == nil {
		return nil
	}
	return wire.Encode(p.annex)
}

func (p parcel) annexBlobs() []cas.Digest {
	if p.annex == nil {
		return nil
	}
	return p.annex.Blobs()
}

// upload uploads the blobs that the manifest and the annex name.
func (p parcel) upload(ctx context.Context, to cas.Uploader) error {
	if err := uploadOutputs(ctx, to, p.manifest, p.outputs()); err != nil {
		return err
	}
	missing := p.annexBlobs()
	if len(missing) == 0 {
		return nil
	}
	missing, err := to.Missing(ctx, missing)
	if err == nil {
		var blobs []cas.Blob
		for _, d := range missing {
			blobs = append(blobs, spoolIn(p.dir).Blob(d))
		}
		err = to.Upload(ctx, blobs, func(cas.Digest) {})
	}
	if err != nil {
		return fmt.Errorf("uploading the annex's blobs: %w", err)
	}
	return nil
}

// smallBlobs returns the contents of as many output files and annex blobs as fit into one RPC
// (earlyFileBytes). It also reports whether any did not fit.
func (p parcel) smallBlobs() (files [][]byte, more bool, err error) {
	if files, more, err = smallFiles(p.manifest, p.outputs()); err != nil {
		return nil, false, err
	}
	room := int64(earlyFileBytes)
	for _, raw := range files {
		room -= int64(len(raw))
	}
	for _, d := range p.annexBlobs() {
		if d.Size > room {
			more = true
			continue
		}
		raw, err := spoolIn(p.dir).Read(d)
		if err != nil {
			return nil, false, fmt.Errorf("reading an annex blob: %w", err)
		}
		room, files = room-d.Size, append(files, raw)
	}
	return files, more, nil
}
