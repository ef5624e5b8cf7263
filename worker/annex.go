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
	"gavel/internal/annex"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Spool is the directory to which the blobs of the job's annex go.
func (j *Job) Spool() annex.Spool { return spoolIn(j.Dir) }

func spoolIn(dir string) annex.Spool { return annex.Spool(filepath.Join(dir, spoolName)) }

// emptySpool returns the job's spool without what an earlier try left, or "" if the job leaves no annex.
func (j *Job) emptySpool(a *action.Action) (annex.Spool, error) {
	if !a.Annexed || !j.Direct && !j.Rules.Has(build.RuleAnnex) {
		return "", nil
	}
	return j.Spool(), os.RemoveAll(string(j.Spool()))
}

// closeAnnex encrypts the streams of a product's annex where the assignment asks for it, writes the annex into the job's
// directory, and returns what the opening says of it. results are those of a shift's rows, if it has them.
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
	if l.sealTo != nil && !l.again { // nobody asks a recheck for its annex
		err = j.Spool().Seal(p.Annex, *l.sealTo)
	}
	// The requester chose the key, or a challenge has none. The worker must still commit, so it keeps the streams back.
	keptBack := errors.Is(err, annex.ErrKey)
	if err != nil && !keptBack {
		return build.Annexed{}, fmt.Errorf("encrypting what the command printed: %w", err)
	}
	for i := 0; keptBack && i < len(p.Annex.Runs); i++ {
		for _, s := range p.Annex.Runs[i].Streams() {
			*s = annex.Stream{}
		}
	}
	if err := os.WriteFile(filepath.Join(j.Dir, annexName), wire.Encode(p.Annex), 0o600); err != nil {
		return build.Annexed{}, fmt.Errorf("keeping the annex: %w", err)
	}
	return p.Annex.Claim(actions, results, func(int) bool { return keptBack }), nil
}

// parcel is a result on this worker's disk.
type parcel struct {
	manifest *build.Manifest
	annex    *annex.Annex // nil if there is none
	dir      string       // of its job, or where it is kept
}

// parcel returns the result that is kept for an assignment.
func (k *kept) parcel(assignment build.ID) (p parcel, err error) {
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

// encodedAnnex returns nil if there is no annex.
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
		return fmt.Errorf("uploading the blobs of the annex: %w", err)
	}
	return nil
}

// smallBlobs returns the contents of as many blobs as one call takes, and whether there are more.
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
			return nil, false, fmt.Errorf("reading a blob of the annex: %w", err)
		}
		room, files = room-d.Size, append(files, raw)
	}
	return files, more, nil
}
