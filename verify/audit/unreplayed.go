package audit

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"gavel/internal/base/plural"
	"gavel/internal/base/shortid"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

// Newer counts the log leaves that the audit's replay did not reach, either because their entries are not published yet
// or because the replay stopped. These leaves get only the checks that need no farm state.
type Newer struct {
	Leaves      uint64 `json:"leaves"`
	Builds      uint64 `json:"builds"` // builds that delivered a result
	Undelivered uint64 `json:"undelivered_builds"`
	Withdrawn   uint64 `json:"withdrawn_builds"`
	// Unread is the number of Builds whose files were not found. A summary's leaf does not name its build, so the audit can
	// find the files only if it can list the log's directory.
	Unread uint64 `json:"unread_builds"`
}

// The path of a build's summary file is summariesDir, followed by the build's id and summarySuffix.
const (
	summariesDir  = "vsa/"
	summarySuffix = ".dsse.json"
)

// summaryFiles matches summary files with the leaves that the replay did not reach.
type summaryFiles struct {
	listed bool
	unread []string // paths that the search has not looked at
	// unmatched is the set of summary files that have been read, but not yet matched with a leaf. byPart indexes the paths
	// both by signature and by statement digest, so that a file is still matched if one of the two was altered.
	unmatched map[string]bool
	byPart    map[string]string
	// firstUnread is the first summary leaf for which no file was found.
	firstUnread *leaf
}

// buildOfSummary returns the build whose summary has this path.
func buildOfSummary(path string) (raftfsm.ID, bool) {
	id, ok := shortid.Whole(strings.TrimSuffix(strings.TrimPrefix(path, summariesDir), summarySuffix))
	return id, ok && logleaves.SummaryPath(id) == path
}

// listSummaries lists the summary files that the replay has not read.
func (a *auditor) listSummaries() ([]string, error) {
	list := a.o.List
	if list == nil {
		list = a.o.Summaries
	}
	if list == nil {
		return nil, nil
	}
	paths, err := list()
	return slices.DeleteFunc(slices.Clone(paths), func(path string) bool {
		_, ok := buildOfSummary(path)
		return !ok || a.known[path]
	}), err
}

// findSummary returns the path of the summary file that has the same signature or statement as a log record, or "".
func (a *auditor) findSummary(ctx context.Context, r *attest.Record) (path string, err error) {
	s := &a.summaries
	if !s.listed {
		s.listed = true
		s.byPart = map[string]string{}
		s.unmatched = map[string]bool{}
		if s.unread, err = a.listSummaries(); err != nil {
			return "", err
		}
	}
	for {
		for _, part := range [][]byte{r.Signature, r.Digest} {
			if path := s.byPart[string(part)]; s.unmatched[path] {
				delete(s.unmatched, path)
				return path, nil
			}
		}
		if len(s.unread) == 0 {
			return "", nil
		}
		if err := a.indexSummary(ctx, s.unread[0], r.PKIX); err != nil {
			return "", err
		}
		s.unread = s.unread[1:]
	}
}

// indexSummary reads a summary file and adds it to the unmatched files. key is a key of the cluster. Its type
// determines how a leaf hashes the statement.
func (a *auditor) indexSummary(ctx context.Context, path string, key []byte) error {
	s := &a.summaries
	raw, err := a.read(ctx, path, tlog.MaxFileBytes)
	if _, _, missing := missingFileDeviation(err); err != nil && !missing {
		return err
	}
	s.unmatched[path] = true
	statement, signature, err := attest.ReadEnvelope(raw)
	if err != nil {
		return nil // reportUnmatchedSummaries reports the file, if a leaf has none
	}
	s.byPart[string(signature)] = path
	entry, _ := attest.Leaf(statement, signature, key) // Read refuses the nil of an error
	if x, err := logleaves.Read(entry); err == nil && x.Record != nil {
		s.byPart[string(x.Record.Digest)] = path
	}
	return nil
}

// checkSummaryWithoutReplay checks the files of a build with a result, if the replay did not reach that build. x is the leaf of the
// build's summary. The summary file must match that leaf, the manifest, and the transcript that the coordinators
// certified.
func (a *auditor) checkSummaryWithoutReplay(ctx context.Context, x *leaf) error {
	path, err := a.findSummary(ctx, x.of.Record)
	if err != nil {
		return err
	}
	if path == "" {
		a.report.Newer.Unread++
		if a.summaries.firstUnread == nil {
			a.summaries.firstUnread = x
		}
		return nil
	}
	c, err := a.openSummary(ctx, path, x.of.Record.PKIX)
	if err != nil {
		return err
	}
	if len(c.faults) == 0 {
		if err := c.checkFilesOfSummary(ctx, x.index); err != nil {
			return err
		}
		c.summarySlot().check(x)
	}
	c.reportFileFaults(x.index)
	return nil
}

// openSummary reads and checks a summary file. The summary must be signed with the given key, and be about this cluster
// and the build in the file's name.
func (a *auditor) openSummary(ctx context.Context, path string, key []byte) (*certifiedBuild, error) {
	id, _ := buildOfSummary(path) // listSummaries has checked the path
	c := &certifiedBuild{a: a, name: fmt.Sprintf("build %x", id[:8]), key: key}
	raw, err := a.read(ctx, path, tlog.MaxFileBytes)
	if _, _, missing := missingFileDeviation(err); err != nil && !missing {
		return nil, err
	}
	if c.requireFile(file{path, raw, err}) {
		c.checkEnvelope(path, raw)
	}
	if s := c.summary; s != nil && (s.Build != id || s.Cluster != a.cluster) {
		c.fault(path, "the summary of "+c.name, fmt.Sprintf("that of build %x of cluster %x", s.Build[:8], s.Cluster[:8]))
	}
	return c, nil
}

// checkFilesOfSummary checks the transcript, the certificate and the manifest that c.summary names. `at` is the summary's leaf.
func (c *certifiedBuild) checkFilesOfSummary(ctx context.Context, at uint64) error {
	a, s := c.a, c.summary
	c.item = &raftfsm.CertifiedItem{Build: s.Build, Transcript: s.Transcript, Certificate: s.Certificate}
	f := file{path: logleaves.TranscriptPath(s.Transcript)}
	f.raw, f.err = a.read(ctx, f.path, tlog.MaxFileBytes)
	if _, _, missing := missingFileDeviation(f.err); f.err != nil && !missing {
		return f.err
	}
	if !c.requireFile(f) {
		return nil
	}
	t, err := build.ReadTranscript(f.raw, s.Transcript)
	if err != nil {
		c.fault(f.path, "a transcript whose digest matches the file name", err.Error())
		return nil
	}
	a.verifyCertificate(at, s.Transcript, t.GroupKey, &s.Certificate)
	c.raw = f.raw
	if err := a.load(ctx, []*certifiedBuild{c}); err != nil {
		return err
	}
	if c.content == nil {
		c.fault(f.path, "the transcript of a build with a result", "one without a result")
	}
	c.check()
	return nil
}

// reportUnmatchedSummaries reports invalid summary files that match no leaf. It does so only if some leaf lacks its
// file, because an invalid file may belong to that leaf. A valid file without a leaf is not a violation, because a
// coordinator writes the file before it publishes the leaf.
func (a *auditor) reportUnmatchedSummaries(ctx context.Context) error {
	s := &a.summaries
	for _, path := range slices.Sorted(maps.Keys(s.unmatched)) {
		if s.firstUnread == nil {
			delete(a.known, path) // the search has read the file, but has not checked it
			continue
		}
		var c *certifiedBuild
		for _, key := range a.clusterKeys {
			var err error
			if c, err = a.openSummary(ctx, path, key); err != nil {
				return err
			}
			if len(c.faults) == 0 {
				break
			}
		}
		c.reportFileFaults(s.firstUnread.index)
	}
	return nil
}

// add counts a leaf that the replay did not reach. ofCluster is true if a key of the cluster signed the leaf's
// record.
func (n *Newer) add(x *logleaves.Leaf, ofCluster bool) {
	n.Leaves++
	switch {
	case x == nil:
	case ofCluster:
		n.Builds++
	case x.Build != nil:
		n.Undelivered++
	case x.Withdrawal != nil:
		n.Withdrawn++
	}
}

// String describes the leaves that the replay did not reach, and how thoroughly they were checked.
func (n *Newer) String() string {
	text := fmt.Sprintf("%s, among them %s with a result and %d without", leafCount(n.Leaves), plural.Count(n.Builds, "build"), n.Undelivered)
	if n.Withdrawn > 0 {
		text += ", and " + plural.Count(n.Withdrawn, "withdrawal")
	}
	if n.Unread > 0 {
		text += fmt.Sprintf("; the files of %s were not checked", plural.Count(n.Unread, "build"))
	}
	return text
}
