package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/base/atomicdir"
	"gavel/internal/base/shortid"
	"gavel/internal/display"
	"gavel/internal/display/words"
	"gavel/internal/project/upload"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/protocol/resultdiff"
	"gavel/internal/protocol/sideoutputs"
	"gavel/raftfsm/build"
)

// CheckTarget returns an error unless the download directory dir is empty or does not exist yet. It first deletes the
// partial files that a killed gavel has left there.
func CheckTarget(dir string) error {
	atomicdir.Tidy(dir)
	entries, err := os.ReadDir(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return refusal.Because(fmt.Errorf("reading %s: %w. Nothing was written. Choose another directory with -o", dir, err))
	case len(entries) > 0:
		return refusal.Because(fmt.Errorf("%s is not empty: nothing was written. Choose a new or empty directory with -o", dir))
	}
	return nil
}

// Download writes the outputs of a build that has passed into the directory `to`, which must be new or empty.
// Unverified files, such as reports, go into its subdirectory not-compared. Download writes nothing and returns an
// error if the build has failed, lacks the confirmation that its order asked for, or has no files.
func (f *Farm) Download(ctx context.Context, id [32]byte, to string) error {
	b, err := f.lastTry(ctx, id)
	if err != nil {
		return err
	}
	r, err := f.resultOf(ctx, b)
	if err != nil {
		return err
	}
	if err := cmp.Or(r.Err(), r.CheckFiles()); err != nil {
		return err
	}
	return f.writeOutputs(ctx, b, to)
}

// Result returns enough of a report to judge the newest try of a request. Unlike [Farm.Report], it saves no attestations, reads
// no log, and waits for nothing.
func (f *Farm) Result(ctx context.Context, id [32]byte) (*Report, error) {
	b, err := f.lastTry(ctx, id)
	if err != nil {
		return nil, err
	}
	return f.resultOf(ctx, b)
}

func (f *Farm) resultOf(ctx context.Context, b *gavelv1.Build) (*Report, error) {
	store, err := f.blobs()
	if err != nil {
		return nil, err
	}
	return f.readResult(ctx, store, b, true)
}

// CheckFiles returns an error if a delivered result has no file to download.
func (r *Report) CheckFiles() error {
	if r.hasFiles {
		return nil
	}
	return fmt.Errorf("build %s has no files: nothing was written. Name each file that you need with --output PATH, or in the job's outputs", ShortID(r.Build))
}

// DownloadUnchecked is like Download, but it also writes the files of a failed, unconfirmed or withdrawn result, so
// that you can examine them. Each file is still checked against its digest.
func (f *Farm) DownloadUnchecked(ctx context.Context, id [32]byte, to string) error {
	b, err := f.lastTry(ctx, id)
	if err != nil {
		return err
	}
	return f.writeOutputs(ctx, b, to)
}

// writeOutputs writes the files of one try.
func (f *Farm) writeOutputs(ctx context.Context, b *gavelv1.Build, to string) error {
	if err := CheckTarget(to); err != nil {
		return err
	}
	id := [32]byte(b.Id)
	switch {
	case b.State != build.Settled.String() && b.State != build.Pricing.String():
		return fmt.Errorf("build %s is %s, so there is nothing to download yet. To see its progress, run `gavel status`", shortid.Of(id), b.State)
	case !b.Delivered:
		return fmt.Errorf("build %s ended with the verdict %s and delivered nothing: %s", shortid.Of(id), b.Verdict, display.GaveUpReason(b))
	}
	if err := assurancepb.Contradicted(b); err != nil {
		return fmt.Errorf("build %s cannot be downloaded: %w. Submit the build again", shortid.Of(id), err)
	}
	store, err := f.blobs()
	if err != nil {
		return err
	}
	m, err := resultdiff.ReadManifest(ctx, store, b.Manifest, b.ManifestBytes)
	if err != nil {
		return f.explainHiddenBlob(ctx, b, err)
	}
	_, notCompared, err := readAnnex(ctx, store, b)
	if err != nil {
		return f.explainHiddenBlob(ctx, b, err)
	}
	entries := sideoutputs.Entries(withNotCompared(m, notCompared).Outputs)
	var bytes int64
	for _, e := range entries {
		bytes += e.Digest.Size
	}
	progress := &upload.Transfer{To: &f.Observer, Verb: upload.Downloading, Dir: to}
	err = atomicdir.Write(to, func(stage string) error {
		return tree.Download(ctx, store, entries, stage, tree.Options{Progress: progress.Show, Alone: true})
	})
	progress.End(err == nil)
	if err = f.explainHiddenBlob(ctx, b, err); errors.Is(err, cas.ErrNotFound) {
		return fmt.Errorf("outputs of build %s were removed from the farm's store, because of its --retain or --store-size limit or because they were damaged. Submit the build again (%w)", shortid.Of(id), err)
	}
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%w. Nothing was written. Choose another directory with -o", err)
	}
	if err != nil {
		return err
	}
	f.TellDetail("wrote %s, %s, to %s (%s)", words.Count(len(entries), "path"), words.Size(bytes), to, b.Verdict)
	if len(notCompared) > 0 {
		f.TellDetail("the files below %s are NOT compared and not attested: one machine wrote them. They are reports, or files left by a command that hit its time limit", filepath.Join(to, notComparedDir))
	}
	for _, line := range DeadLinkLines(DeadLinks(m)) {
		f.Tell("%s", line)
	}
	return nil
}

// DeclaredOutputs returns the paths that a build's action declares as its outputs. A worker's result may list other
// paths. DeclaredOutputs returns no paths if the farm has deleted the action.
func (f *Farm) DeclaredOutputs(ctx context.Context, id [32]byte) ([]string, error) {
	b, err := f.Farm().GetBuild(ctx, &gavelv1.GetBuildRequest{Build: id[:]})
	if err != nil {
		return nil, fmt.Errorf("asking for build %s: %w", shortid.Of(id), refusal.Plain(err))
	}
	store, err := f.blobs()
	if err != nil {
		return nil, err
	}
	return storedAction(ctx, store, b).Outputs, nil
}
