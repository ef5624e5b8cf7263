package audit

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"gavel/internal/base/atomicdir"
	"gavel/verify/tlog"
)

// ErrTarget says that the export cannot be written to the target directory. The caller should choose another one.
var ErrTarget = errors.New("cannot export to this directory")

// Export audits a log and copies into dir every file that the audit read. Another audit needs exactly
// those files. The directory must be empty or not exist. A log with violations is copied too, as proof of
// the violations. If the audit or a write fails, dir is left as it was.
func Export(ctx context.Context, src tlog.Source, dir string, o Options) (*Report, error) {
	atomicdir.Tidy(dir)
	switch entries, err := os.ReadDir(dir); {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("%w: %w", ErrTarget, err)
	case len(entries) > 0:
		return nil, fmt.Errorf("%w: %s is not empty. Choose a new or empty directory", ErrTarget, dir)
	}
	var report *Report
	var unfilled error
	err := atomicdir.Write(dir, func(stage string) error {
		report, unfilled = exportInto(ctx, src, stage, o)
		return unfilled
	})
	switch {
	case unfilled != nil:
		return nil, err
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrTarget, err)
	}
	return report, nil
}

func exportInto(ctx context.Context, src tlog.Source, dir string, o Options) (*Report, error) {
	a, err := run(ctx, &copyingSource{tlog.Grown(src), dir}, o, noMemory{}) // never resume: a resumed audit would not copy every file
	if err != nil {
		return nil, err
	}
	if opened, err := a.verifySignatures(a.note); a.note != nil && err == nil {
		if err := write(dir, tlog.CheckpointPath, a.ownSignaturesOnly(opened)); err != nil {
			return nil, err
		}
	}
	return a.report, writeSums(dir)
}

// ownSignaturesOnly returns the checkpoint with only the signatures of the cluster and its coordinators. An audit of
// the exported copy could not check other signatures, and would report them as a violation.
func (a *auditor) ownSignaturesOnly(opened *tlog.Opened) []byte {
	text, lines, _ := bytes.Cut(a.note, []byte("\n\n"))
	out := append(bytes.Clone(text), "\n\n"...)
	trust := a.trustAt(opened.Size)
	for line := range bytes.Lines(lines) {
		known := bytes.HasPrefix(line, []byte("— "+trust.Origin+" "))
		for i := range trust.Cosigners {
			known = known || trust.Cosigners[i].Verify(a.note, line) == nil
		}
		if known {
			out = append(out, line...)
		}
	}
	if again, err := a.verifySignatures(out); err != nil || len(again.Cosigners) != len(opened.Cosigners) {
		return a.note
	}
	return out
}

// copyingSource is a Source that also writes every file that it reads into dir.
type copyingSource struct {
	tlog.Source
	dir string
}

func (c *copyingSource) Read(ctx context.Context, path string, limit int64) ([]byte, error) {
	content, err := c.Source.Read(ctx, path, limit)
	if err != nil {
		return nil, err
	}
	return content, write(c.dir, path, content)
}

func write(dir, path string, content []byte) error {
	name := filepath.Join(dir, filepath.FromSlash(path))
	if err := os.MkdirAll(filepath.Dir(name), 0o777); err != nil {
		return fmt.Errorf("exporting: %w", err)
	}
	if err := os.WriteFile(name, content, 0o666); err != nil {
		return fmt.Errorf("exporting: %w", err)
	}
	return nil
}
