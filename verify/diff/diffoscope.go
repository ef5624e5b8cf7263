package diff

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"time"

	"gavel/internal/base/hostos"
	"gavel/internal/base/plural"
)

// ErrNoDiffoscope says that diffoscope was requested, but is not installed.
var ErrNoDiffoscope = errors.New("diffoscope is not installed: apt-get install diffoscope-minimal (or diffoscope, with all its tools), or omit --diffoscope")

// askDiffoscope runs diffoscope as the options request. With Options.Diffoscope, it runs on all differing files, and a
// failure is an error. With Options.DiffoscopeForRest, it runs only on files in unsupported formats, and a failure only
// adds a note.
func (w *treeWalk) askDiffoscope(ctx context.Context) error {
	program, missing := exec.LookPath("diffoscope")
	if w.o.Diffoscope {
		if len(w.report.Differences) == 0 {
			return nil
		}
		if missing != nil {
			return ErrNoDiffoscope
		}
		return w.diffoscope(ctx, program, diffoscopeTimeout)
	}
	w.files = slices.DeleteFunc(w.files, func(f otherFile) bool { return !f.d.hasUnread() })
	if !w.o.DiffoscopeForRest || len(w.files) == 0 {
		return nil
	}
	which := Quote(w.files[0].sides[0].Path)
	if n := len(w.files) - 1; n > 0 {
		which += " and " + plural.Of(n, "more file", "more files")
	}
	if missing != nil {
		w.report.Notes = append(w.report.Notes, "gavel does not read the format of "+which+". diffoscope may: install it and try again")
		return nil
	}
	if err := w.diffoscope(ctx, program, diffoscopeForRestTimeout); err != nil {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		w.report.Notes = append(w.report.Notes, "gavel does not read the format of "+which+", and diffoscope gave no answer: "+err.Error())
		return nil
	}
	w.report.Notes = append(w.report.Notes, "gavel does not read the format of "+which+", so it asked diffoscope")
	return nil
}

// hasUnread reports whether d or a nested difference is in an unsupported format, and was compared as raw bytes without
// finding a cause.
func (d *Difference) hasUnread() bool {
	return d.unread && d.Kind != sectionKind && d.Kind != chunkKind && d.Kind != partKind || slices.ContainsFunc(d.Members, (*Difference).hasUnread)
}

// diffoscope writes the files that differ into a temporary directory, runs diffoscope there, and
// attaches its output.
func (w *treeWalk) diffoscope(ctx context.Context, program string, maximum time.Duration) (err error) {
	dir, err := os.MkdirTemp("", "gavel-diffoscope-*")
	if err != nil {
		return fmt.Errorf("creating diffoscope's directory: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	left := int64(maxExportBytes)
	for i, side := range []struct {
		name string
		tree Tree
	}{{"a", w.a}, {"b", w.b}} {
		if err := os.Mkdir(filepath.Join(dir, side.name), 0o700); err != nil {
			return fmt.Errorf("creating diffoscope's directory: %w", err)
		}
		root, err := os.OpenRoot(filepath.Join(dir, side.name))
		if err != nil {
			return fmt.Errorf("creating diffoscope's directory: %w", err)
		}
		for _, f := range w.files {
			if err = export(ctx, root, side.tree, f.sides[i], &left); err != nil {
				break
			}
		}
		if err := errors.Join(err, root.Close()); err != nil {
			return fmt.Errorf("writing the files for diffoscope: %w", err)
		}
	}
	w.report.Diffoscope, err = runDiffoscope(ctx, program, dir, maximum)
	return err
}

// export writes one file into diffoscope's directory. The os.Root prevents any path from escaping that directory.
func export(ctx context.Context, root *os.Root, tree Tree, e *Entry, left *int64) (err error) {
	if *left -= e.Size; *left < 0 {
		return fmt.Errorf("%w: the files that differ have more than %d bytes in total", errBound, int64(maxExportBytes))
	}
	if err := root.MkdirAll(path.Dir(e.Path), 0o700); err != nil {
		return err
	}
	from, err := tree.Open(ctx, e)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, from.Close()) }()
	to, err := root.OpenFile(e.Path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(to, io.NewSectionReader(from, 0, from.Size()))
	return errors.Join(err, to.Close())
}

func runDiffoscope(ctx context.Context, program, dir string, maximum time.Duration) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, maximum)
	defer cancel()
	c := exec.CommandContext(ctx, program, "--no-progress", "--exclude-directory-metadata=yes", "--text", "-", "a", "b")
	c.Dir = dir
	// diffoscope starts other tools. They are ended with it, and their files are deleted with the
	// directory.
	c.Env = append(os.Environ(), "TMPDIR="+dir)
	hostos.CancelChildren(c)
	c.WaitDelay = 5 * time.Second
	var out, complaints truncatingWriter
	c.Stdout, c.Stderr = &out, &complaints
	err := c.Run()
	var status *exec.ExitError
	switch {
	case err == nil, errors.As(err, &status) && status.ExitCode() == 1: // equal or different
		if out.Len() >= maxDiffoscopeBytes {
			return out.String() + "\n(it said more)", nil
		}
		return out.String(), nil
	case ctx.Err() != nil:
		return "", fmt.Errorf("diffoscope did not finish within %v: %w", maximum, ctx.Err())
	}
	return "", fmt.Errorf("running diffoscope: %w: %s", err, Quote(complaints.String()))
}

// truncatingWriter stores only the first bytes that are written to it, and discards the rest.
type truncatingWriter struct{ bytes.Buffer }

func (b *truncatingWriter) Write(p []byte) (int, error) {
	if room := maxDiffoscopeBytes - b.Len(); room > 0 {
		b.Buffer.Write(p[:min(room, len(p))])
	}
	return len(p), nil
}
