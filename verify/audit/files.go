package audit

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"gavel/internal/base/plural"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

// ListDir returns the relative, slash-separated paths of all files below dir. It also lists empty
// directories, with a trailing slash.
func ListDir(dir string) ([]string, error) {
	var out []string
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == dir {
			return err
		}
		rel, err := filepath.Rel(dir, path)
		if err != nil {
			return err
		}
		rel = filepath.ToSlash(rel)
		if entry.IsDir() {
			if in, err := os.ReadDir(path); err != nil || len(in) > 0 {
				return err
			}
			rel += "/"
		}
		out = append(out, rel)
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("listing %s: %w", dir, err)
	}
	slices.Sort(out)
	return out, nil
}

// read reads a file that accompanies the log, and records in a.known that the file belongs to the log. The
// error wraps fs.ErrNotExist only if there is nothing at that path.
func (a *auditor) read(ctx context.Context, path string, limit int64) ([]byte, error) {
	a.known[path] = true
	raw, err := a.src.Read(ctx, path, limit)
	if errors.Is(err, tlog.ErrTooLarge) || errors.As(err, new(*tlog.NotRegularError)) {
		return nil, &badFileError{path, limit, tlog.Lacking(err, limit)}
	}
	if err == nil && a.o.List != nil {
		a.digests[path] = sha256.Sum256(raw)
	}
	return raw, err
}

// badFileError is the error for a path that holds a directory, a pipe or an oversized file.
type badFileError struct {
	path  string
	limit int64
	got   string
}

func (m *badFileError) Error() string { return m.path + ": " + m.got }

// missingFileDeviation converts a read error to the Want and Got texts of a violation. ok is true only if err says that the
// file is missing, too large or not a regular file.
func missingFileDeviation(err error) (want, got string, ok bool) {
	bad := new(badFileError)
	switch {
	case errors.As(err, &bad):
		return fmt.Sprintf("a regular file of at most %d bytes", bad.limit), bad.got, true
	case errors.Is(err, fs.ErrNotExist):
		return "a file", "no such file", true
	}
	return "", "", false
}

// checkTrustedRoot compares the trusted root file with the genesis and with the logged cluster key
// changes. Other tools learn the log's keys from the trusted root.
func (a *auditor) checkTrustedRoot() {
	raw := a.trustedRoot
	if want, got, ok := missingFileDeviation(a.noRoot); ok {
		a.report.deviateOutsideLeaves(logleaves.TrustedRootPath, want, got)
		return
	}
	want, err := logleaves.TrustedRoot(a.genesis, a.logged())
	if err != nil {
		a.report.deviateOutsideLeaves(logleaves.TrustedRootPath, "the cluster's keys from the genesis and the log", err.Error())
		return
	}
	switch {
	case equal(raw, want):
	case !json.Valid(raw):
		a.report.deviateOutsideLeaves(logleaves.TrustedRootPath, "the JSON derived from the genesis and the log", "invalid JSON")
	default:
		named := false
		diffJSON(want, raw, func(field, want, got string) {
			named = true
			a.report.deviateOutsideLeaves(logleaves.TrustedRootPath+" "+field, want, got)
		})
		if !named {
			a.report.deviateOutsideLeaves(logleaves.TrustedRootPath, "canonical JSON", "JSON that is not canonical")
		}
	}
}

// reportStrayFiles reports every file that does not belong to the log. It allows the files that the
// log's writer normally leaves behind, such as old partial tiles, if their content is valid.
func (a *auditor) reportStrayFiles(ctx context.Context) error {
	if a.o.List == nil {
		return nil
	}
	for _, path := range tlog.Paths(a.checkpoint.Size) {
		a.known[path] = true
	}
	all, err := a.o.List()
	if err != nil {
		return err
	}
	if err := a.checkSums(ctx, all); err != nil {
		return err
	}
	unchecked := uint64(0)
	for _, path := range all {
		if a.known[strings.TrimSuffix(path, "/")] {
			continue
		}
		// If the replay stopped early, the audit cannot tell which files in these four directories belong to the log.
		if dir, name, _ := cutPath(path); a.halted && slices.Contains([]string{"transcript", "manifest", "vsa", "epoch"}, dir) {
			if name != "" {
				unchecked++
			}
			continue
		}
		faults, leftover, err := a.leaves.walk.Leftover(ctx, path)
		if err != nil {
			return err
		}
		a.faults(faults)
		switch {
		case leftover:
		case strings.HasSuffix(path, "/"):
			a.report.deviateOutsideLeaves(path, "no such directory (the log does not need it)", "an empty directory")
		case strings.HasPrefix(path, "tile/"):
			a.report.deviateOutsideLeaves(path, fmt.Sprintf("no such file (the checkpoint covers %d leaves, and a log of that size does not have this file)", a.checkpoint.Size), "a file")
		default:
			a.report.deviateOutsideLeaves(path, "no such file (the log does not need it)", "a file")
		}
	}
	if unchecked > 0 {
		a.report.warn("the copy has %s that no checked leaf names. Such files are not checked until the replay reaches the end of the log", plural.Count(unchecked, "file"))
	}
	return nil
}

func cutPath(path string) (dir, rest string, ok bool) {
	for i := range path {
		if path[i] == '/' {
			return path[:i], path[i+1:], true
		}
	}
	return "", path, false
}

func readFile(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnusable, err)
	}
	raw, err := io.ReadAll(io.LimitReader(f, limit+1))
	if err := errors.Join(err, f.Close()); err != nil {
		return nil, fmt.Errorf("%w: reading %s: %w", ErrUnusable, path, err)
	}
	if int64(len(raw)) > limit {
		return nil, fmt.Errorf("%w: %s is larger than the limit of %d bytes", ErrUnusable, path, limit)
	}
	return raw, nil
}
