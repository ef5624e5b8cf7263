//go:build !js

package audit

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"gavel/internal/base/dataformat"
	"gavel/internal/base/shortid"
	"gavel/internal/proof/logarchive"
	"gavel/raftfsm"
	"gavel/raftfsm/wire"
	"gavel/verify/tlog"
)

// Request holds the command-line options of an audit. An empty field means that the option was not given.
type Request struct {
	Dir string // a directory with a copy of the log; any other file in it is a violation
	URL string // the address of a served log
	// Served is a coordinator's own log directory. The coordinator may write to it during the audit.
	Served string
	// Source, if set, replaces Dir, URL and Served. Cluster or Genesis must be set too.
	Source tlog.Source

	Cluster string // id of the trusted cluster, in hex
	Genesis string // path of the trusted cluster's genesis file
	// Known holds the ids of the farms that the user has named in other ways, such as by a login. An audit passes only
	// the log of a farm that Cluster, Genesis or Known names.
	Known []raftfsm.ID
	// Recoveries are the ids of the farm's disaster recoveries that the user accepts.
	Recoveries []raftfsm.ID
	Since      []string
	Notes      []Note // earlier checkpoints that the log must extend, in addition to the files named in Since
	Receipts   []string
	State      string // the resume state file; if empty, a file in the user's cache is used
	Fresh      bool   // neither load nor save a resume state
	Out        io.Writer
	Live       bool // true if Out is a terminal
	// Observe and Period have the same meaning as in Options.
	Observe func(*raftfsm.State, *raftfsm.Applied)
	Period  *Period
}

func (r *Request) source() (tlog.Source, error) {
	switch {
	case r.Source != nil:
		return r.Source, nil
	case r.Dir != "" && r.URL == "" && r.Served == "":
		return tlog.DirSource(r.Dir), checkDirectory(r.Dir)
	case r.Served != "" && r.Dir == "" && r.URL == "":
		return tlog.DirSource(r.Served), checkDirectory(r.Served)
	case r.URL != "" && r.Dir == "" && r.Served == "":
		return tlog.HTTPSource(r.URL, nil), nil
	}
	return nil, fmt.Errorf("%w: give exactly one log directory or URL", ErrUnusable)
}

// checkDirectory returns an error if dir is not a directory, or if its data format is too new for this program.
func checkDirectory(dir string) error {
	info, err := os.Stat(dir)
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", ErrUnusable, err)
	case !info.IsDir():
		return fmt.Errorf("%w: %s is not a directory", ErrUnusable, dir)
	}
	if err := dataformat.Check(dir); err != nil {
		return fmt.Errorf("%w: %w", ErrUnusable, err)
	}
	return nil
}

// options reads the files that the request names, and returns the audit's Options.
func (r *Request) options(ctx context.Context) (o Options, err error) {
	if r.Dir != "" {
		o.List = func() ([]string, error) {
			all, err := ListDir(r.Dir)
			if err == nil {
				all, err = logarchive.Open(r.Dir, nil).Unpacked(ctx, all)
			}
			// A log copied from a node includes the data format file. That file is not a stray one, and checkDirectory has checked it.
			return slices.DeleteFunc(all, func(path string) bool { return path == dataformat.Name }), err
		}
		o.Sums = func() ([]byte, error) { return readSumsFile(r.Dir) }
	}
	if r.Served != "" && r.Source == nil {
		o.Summaries = func() ([]string, error) { return newestSummaries(r.Served) }
	}
	if o.Cluster, err = r.cluster(); err != nil {
		return o, err
	}
	o.Known = r.Known
	o.Since, o.Observe, o.Recoveries = r.Notes, r.Observe, r.Recoveries
	for _, path := range r.Since {
		raw, err := readFile(path, tlog.MaxNoteBytes)
		if err != nil {
			return o, err
		}
		o.Since = append(o.Since, Note{path, raw})
	}
	for _, path := range r.Receipts {
		raw, err := readFile(path, MaxReceiptBytes)
		if err != nil {
			return o, err
		}
		receipt, err := ReadReceipt(filepath.Base(path), raw)
		if err != nil {
			return o, fmt.Errorf("%w: %w", ErrUnusable, err)
		}
		o.Receipts = append(o.Receipts, receipt)
	}
	return o, nil
}

// newestSummaries lists the summary files in a coordinator's log, newest first. It omits files that have been packed
// into bundles.
func newestSummaries(logDir string) ([]string, error) {
	entries, err := os.ReadDir(filepath.Join(logDir, summariesDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("listing the summaries: %w", err)
	}
	var paths []string
	written := map[string]time.Time{}
	for _, e := range entries {
		if info, err := e.Info(); err == nil { // the coordinator may have packed the file since
			paths = append(paths, summariesDir+e.Name())
			written[summariesDir+e.Name()] = info.ModTime()
		}
	}
	slices.SortStableFunc(paths, func(a, b string) int { return written[b].Compare(written[a]) })
	return paths, nil
}

// cluster returns the id of the trusted cluster, or nil if none was given.
func (r *Request) cluster() (*raftfsm.ID, error) {
	var id raftfsm.ID
	switch {
	case r.Genesis != "":
		raw, err := readFile(r.Genesis, raftfsm.MaxGenesisBytes)
		if err != nil {
			return nil, err
		}
		g := new(raftfsm.Genesis)
		if err := wire.Decode(raw, g); err != nil {
			return nil, fmt.Errorf("%w: %s: %w", ErrUnusable, r.Genesis, err)
		}
		id = g.Digest()
		if r.Cluster != "" && !strings.EqualFold(r.Cluster, hexOf(id)) {
			return nil, fmt.Errorf("%w: the genesis file %s belongs to cluster %x, but you asked for cluster %s", ErrUnusable, r.Genesis, id, r.Cluster)
		}
		return &id, nil
	case r.Cluster != "":
		var ok bool
		if id, ok = shortid.Whole(r.Cluster); !ok {
			return nil, fmt.Errorf("%w: %q is not a cluster id: want 64 hex digits, as gavel cluster status prints them", ErrUnusable, r.Cluster)
		}
		return &id, nil
	}
	return nil, nil
}

// resumeKey returns the name under which the log's resume state is saved. The logs of all coordinators
// of a farm get the same name, because the next audit may read the log from a different coordinator.
func (r *Request) resumeKey() string {
	path := r.Dir
	switch {
	case r.Source == nil && r.URL != "":
		return r.URL
	case r.Source != nil && r.Genesis == "":
		return "farm " + r.Cluster
	case r.Source != nil || r.Served != "":
		path = cmp.Or(r.Genesis, r.Served)
	}
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}

// statePath returns the path of the resume state file. The file name depends on resumeKey, so that audits of
// two logs do not overwrite each other's state.
func (r *Request) statePath() string {
	if r.State != "" {
		return r.State
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return "" // without a place to save, every audit starts from the beginning
	}
	id := sha256.Sum256([]byte(r.resumeKey()))
	return filepath.Join(cache, "gavel", "audit", hex.EncodeToString(id[:16])+".state")
}

// Audit runs the audit. The report is not clean if the request does not name the log's farm.
func (r *Request) Audit(ctx context.Context) (*Report, error) {
	src, err := r.source()
	if err != nil {
		return nil, err
	}
	o, err := r.options(ctx)
	if err != nil {
		return nil, err
	}
	path := r.statePath()
	if path != "" && !r.Fresh {
		if r.State != "" && ResumeFile(path).foreign() {
			return nil, fmt.Errorf("%w: %s is not an audit state file and would be overwritten: choose a new file name, or use --fresh", ErrUnusable, path)
		}
		o.Resume = ResumeFile(path)
	}
	bar := NewBar(r.Out, r.Live)
	defer bar.End()
	o.Progress, o.Period = bar.Show, r.Period
	isCopy := r.Dir != ""
	report, err := awaitFirstEpoch(ctx, !isCopy, func() (*Report, error) { return runOnce(ctx, src, o) })
	if ctx.Err() != nil && err != nil && o.Resume != nil && o.Period == nil {
		err = fmt.Errorf("%w. Run the same command again: the audit continues where it stopped", err)
	}
	if err == nil && slices.ContainsFunc(report.Deviations, func(d Deviation) bool { return strings.HasPrefix(d.Field, earlierName) }) {
		report.warn("this log does not continue the one that was audited before. %s has the earlier signed checkpoint: keep the file as proof. To audit this log by itself, give --fresh or move the file away", path)
	}
	if err == nil && report.unnamed {
		report.fallShort("the log belongs to a farm that you have not named, and anybody can start a farm. Audit again with --cluster ID, and take the id from the farm's owner, who gets it from gavel cluster status")
	}
	return report, err
}

// Export audits the log and copies it into a directory. The request need not name the log's farm.
func (r *Request) Export(ctx context.Context, dir string) (*Report, error) {
	src, err := r.source()
	if err != nil {
		return nil, err
	}
	o, err := r.options(ctx)
	if err != nil {
		return nil, err
	}
	bar := NewBar(r.Out, r.Live)
	defer bar.End()
	o.Progress = bar.Show
	return awaitFirstEpoch(ctx, r.Dir == "", func() (*Report, error) { return Export(ctx, src, dir, o) })
}
