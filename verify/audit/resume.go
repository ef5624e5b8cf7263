package audit

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"gavel/raftfsm"
	"gavel/raftfsm/wire"
	"gavel/verify/evidence"
	"gavel/verify/tlog"
)

// saveEvery is how often a running audit saves its state. Each time encodes the whole farm state.
const saveEvery = 30 * time.Second

// earlierName is what a deviation calls the checkpoint in a saved state.
const earlierName = "the checkpoint of the audit that this one continues"

// resuming is the memory of an audit with a Resumer. A saved state has two parts. Its progress is only used
// under the same terms. Its checkpoint binds every later audit of the cluster, until one has found
// that the log extends it.
type resuming struct {
	to    Resumer
	again bool // an audit went on from the state and failed, so this one starts at the beginning

	seen    *seenCheckpoint // of an earlier audit; nil if there is none
	earlier tlog.Checkpoint // the same, opened
	// What the Resumer has now: how many leaves it skips, and its checkpoint.
	leaves uint64
	stored seenCheckpoint

	// The end of the last epoch without a deviation before it; an audit can resume there.
	boundary  uint64
	position  tlog.Position
	stoppable bool
	state     *resumeState // at the last boundary, not saved yet
	saved     time.Time
}

// runResuming is Run with a Resumer.
func runResuming(ctx context.Context, src tlog.Source, o Options) (*Report, error) {
	m := &resuming{to: o.Resume}
	r, err := reportOf(run(ctx, src, o, m))
	if !m.again || err == nil && r.Clean() || err != nil && !errors.Is(err, ErrUnusable) {
		return r, err
	}
	// The state may be the cause.
	m.stoppable, m.state = false, nil
	if r, err = reportOf(run(ctx, src, o, m)); err == nil && r.Clean() {
		r.warn("the audit failed when it went on from the saved state, so the log was audited from its beginning")
	}
	return r, err
}

// start continues from the saved state, if there is a valid one for this log.
func (m *resuming) start(ctx context.Context, a *auditor, marks []uint64) error {
	m.saved = time.Now()
	if m.again {
		a.startAtZero(append(marks, m.earlier.Size))
		return nil
	}
	raw, err := m.to.Load()
	if err != nil {
		return fmt.Errorf("loading the state of an earlier audit: %w", err)
	}
	if raw == nil {
		a.startAtZero(marks)
		return nil
	}
	r, err := m.read(a, raw)
	if err == nil {
		marks = append(marks, m.earlier.Size)
		err = a.resumeFrom(ctx, r, marks)
	}
	switch {
	case err == nil:
		m.again, m.stoppable, m.boundary, m.position = true, true, r.Leaves-1, r.Position
		a.report.Resumed = r.Leaves
	case ctx.Err() != nil:
		return err
	default:
		a.report.warn("the saved state of an earlier audit cannot be used, so the log is audited from its beginning: %v", err)
		a.startAtZero(marks)
	}
	return nil
}

// read decodes a state of the audit's cluster, and notes its checkpoint.
func (m *resuming) read(a *auditor, raw []byte) (*resumeState, error) {
	r, err := readResume(raw)
	if err != nil {
		return nil, err
	}
	if r.Cluster != a.cluster {
		return nil, fmt.Errorf("it is of cluster %x", r.Cluster[:8])
	}
	opened, err := r.Seen.open(a.genesis)
	if err != nil {
		return nil, err
	}
	m.seen, m.earlier, m.leaves, m.stored = new(r.Seen), opened.Checkpoint, r.Leaves, r.Seen
	return r, nil
}

// compare reports a log that does not extend the checkpoint of the earlier audit. An auditor who accepts
// a recovery has accepted the loss of leaves, and gets a warning.
func (m *resuming) compare(a *auditor) {
	if m.seen == nil {
		return
	}
	if r, lost := a.lostIn(m.seen.Note, m.earlier); lost {
		a.report.warn("recovery %.8s lost the last %d of the %d leaves that an earlier audit saw", r.ID, m.earlier.Size-r.Leaf, m.earlier.Size)
		return
	}
	a.consistent(earlierName, m.earlier)
}

// keep saves the state from time to time and when ctx ends. It holds the last state back until the
// audit ends. After a deviation the last good state stays, so the next audit finds the deviation
// again.
func (m *resuming) keep(ctx context.Context, a *auditor, s *segment) error {
	if s != nil {
		p, ok := a.leaves.positionOf(s.end())
		if m.stoppable = ok && s.last > 0 && !a.halted && a.report.Clean(); m.stoppable {
			m.boundary, m.position = s.end(), p
		}
	}
	interrupted := ctx.Err() != nil
	if !m.stoppable || s != nil && !interrupted && time.Since(m.saved) < saveEvery {
		return nil
	}
	m.state = a.resumable(m.boundary, m.position)
	if s == nil {
		return nil
	}
	return m.save(a, false)
}

// save saves the state that is held back, unless something deviates by now. Only an audit that has ended
// replaces the earlier checkpoint. A deviation among the leaves that the saved state skips takes its progress
// away, because the next audit would not find that deviation.
func (m *resuming) save(a *auditor, ended bool) error {
	r := m.state
	switch {
	case slices.ContainsFunc(a.report.Deviations, func(d Deviation) bool { return d.Leaf != nil && *d.Leaf < m.leaves }):
		r = &resumeState{Cluster: a.cluster, Seen: m.stored}
	case r == nil || !a.report.Clean():
		return nil
	case m.seen != nil && !ended:
		r.Seen = *m.seen
	}
	raw := wire.Encode(r)
	digest := resumeDigest(raw)
	if err := m.to.Save(append(raw, digest[:]...)); err != nil {
		return fmt.Errorf("saving the state of the audit: %w", err)
	}
	m.state, m.leaves, m.stored, m.saved = nil, r.Leaves, r.Seen, time.Now()
	return nil
}

// resumable returns the state at a boundary, or nil if the log deviates before it or its
// checkpoint is not signed by keys known there. It omits the files that every audit checks anew,
// because they change as the log grows.
func (a *auditor) resumable(boundary uint64, p tlog.Position) *resumeState {
	a.prove(true)
	seen := a.seenAhead()
	if _, err := seen.open(a.genesis); err != nil || !a.report.Clean() {
		return nil
	}
	r := &resumeState{
		Cluster: a.cluster, Seen: seen, Terms: termsOf(&a.o), Leaves: boundary + 1, Position: p, Epochs: a.epochs, Index: a.index,
		Keys: a.clusterKeys, Events: a.events, Files: maps.Clone(a.digests), Ledger: *a.ledger, Snapshot: a.replay.Snapshot(),
	}
	r.Ledger.balances, r.Ledger.pending = maps.Clone(a.ledger.balances), maps.Clone(a.ledger.pending)
	for _, path := range []string{evidence.GenesisPath, evidence.StatusPath, evidence.TrustedRootPath} {
		delete(r.Files, path)
	}
	for i, n := range a.report.counts()[1:] {
		r.Counts[i] = *n
	}
	for _, w := range a.waiting {
		r.Waiting = append(r.Waiting, raftfsm.TranscriptOf{Build: w.Build, Digest: w.Digest, Bytes: a.transcripts[w.Digest]})
	}
	r.Recent = wire.SortedKeys(a.recent, wire.Compare32)
	return r
}

// seenAhead returns the log's checkpoint, which the audit has not reached yet, with the keys and events so far.
// It takes later ones from the status list. The end of the audit checks both against the log.
func (a *auditor) seenAhead() seenCheckpoint {
	seen := seenCheckpoint{Note: a.note, Keys: slices.Clip(a.clusterKeys), Events: slices.Clip(a.events), Recoveries: a.o.Recoveries}
	if s, err := evidence.ReadUnverifiedStatus(a.status); err == nil && len(s.Events) > len(a.events) {
		for _, e := range s.Events[len(a.events):] {
			seen.Events = append(seen.Events, event{e.Leaf, e.Entry})
			if x, err := evidence.Read(e.Entry); err == nil && x.Key != nil {
				last := seen.Keys[len(seen.Keys)-1]
				if key, err := x.ClusterKeyAfter(last); err == nil && !equal(key, last) {
					seen.Keys = append(seen.Keys, key)
				}
			}
		}
	}
	return seen
}

// fits returns an error unless this audit may skip the leaves of a state.
func (a *auditor) fits(r *resumeState) error {
	switch now := termsOf(&a.o); {
	case r.Leaves == 0:
		return errors.New("the last audit found a deviation")
	case r.Terms.Rules != now.Rules:
		return errors.New("it was saved by a gavel with other rules")
	case r.Terms.Options != now.Options:
		return errors.New("it was saved with other options: other recoveries were accepted, or only one of the two logs is a copy")
	case r.Leaves > a.checkpoint.Size || r.Position.Size >= r.Leaves:
		return fmt.Errorf("it is of %d leaves, the log has %d", r.Leaves, a.checkpoint.Size)
	case len(r.Keys) == 0 || !equal(r.Keys[0], a.genesis.ClusterKey):
		return errors.New("it begins with another cluster key")
	}
	for _, x := range a.receipts.open {
		if x.Index <= r.Index {
			return fmt.Errorf("receipt %s is for an earlier entry", x.Name)
		}
	}
	return nil
}

// resumeFrom continues from a state that fits the log. If the state does not fit, it changes
// nothing.
func (a *auditor) resumeFrom(ctx context.Context, r *resumeState, marks []uint64) error {
	if err := a.fits(r); err != nil {
		return err
	}
	replay, err := raftfsm.ResumeReplay(a.genesis, r.Snapshot)
	if err != nil {
		return err
	}
	reader := &leafReader{resumed: r.Leaves - 1}
	if a.o.List != nil { // every byte of a copy is compared
		reader.walk, err = tlog.NewWalk(a.src, a.checkpoint.Size, marks...), a.sameFiles(ctx, r.Files)
	} else if reader.skipped, err = a.rootsBefore(ctx, r.Position.Size, marks); err == nil {
		reader.walk, err = tlog.ResumeWalk(a.src, a.checkpoint.Size, r.Position, marks...)
	}
	if err != nil {
		return err
	}
	s, err := reader.next(ctx, r.Epochs-1)
	if err != nil {
		return err
	}
	e := s.leaves[0].of
	if e == nil || e.Epoch == nil || len(s.leaves) != 1 || e.Epoch.Number != r.Epochs || raftfsm.ID(e.Epoch.State) != replay.Hash() || raftfsm.ID(e.Epoch.Chain) != replay.Chain() {
		return fmt.Errorf("leaf %d is not the epoch that it ends with", r.Leaves-1)
	}
	a.takeOver(r, replay, reader)
	return nil
}

// rootsBefore returns the roots at the marks that a walk from start does not pass. It computes them from a
// few tiles, which it checks against the log's checkpoint.
func (a *auditor) rootsBefore(ctx context.Context, start uint64, marks []uint64) (map[uint64][32]byte, error) {
	marks = slices.DeleteFunc(slices.Clone(marks), func(size uint64) bool { return size >= start })
	if len(marks) == 0 {
		return nil, nil
	}
	tiles, err := tlog.NewReader(ctx, a.src, a.checkpoint)
	if err != nil {
		return nil, err
	}
	roots := map[uint64][32]byte{}
	for _, size := range marks {
		if roots[size], err = tiles.RootAt(ctx, size); err != nil {
			return nil, err
		}
	}
	return roots, nil
}

func (a *auditor) takeOver(r *resumeState, replay *raftfsm.Replay, reader *leafReader) {
	a.leaves, a.replay, a.ledger, a.clusterKeys = reader, replay, &r.Ledger, r.Keys
	a.epochs, a.lastEpoch, a.index, a.lastChain = r.Epochs, r.Epochs, r.Index, replay.Chain()
	a.report.Leaves, a.events = r.Leaves, r.Events
	for i, n := range a.report.counts()[1:] {
		*n = r.Counts[i]
	}
	for _, w := range r.Waiting {
		a.transcripts[w.Digest] = w.Bytes
		a.waiting = append(a.waiting, raftfsm.TranscriptOf{Build: w.Build, Digest: w.Digest})
	}
	a.recent = map[[32]byte]bool{}
	for _, k := range r.Recent {
		a.recent[k] = true
	}
	for path, digest := range r.Files { // the order does not matter
		a.digests[path], a.known[path] = digest, true
	}
}

// sameFiles returns an error if a file that an earlier audit read has changed.
func (a *auditor) sameFiles(ctx context.Context, files map[string][32]byte) error {
	for _, path := range wire.SortedKeys(files, strings.Compare) {
		raw, err := a.src.Read(ctx, path, tlog.MaxFileBytes)
		if err != nil {
			return err
		}
		if sha256.Sum256(raw) != files[path] {
			return fmt.Errorf("%s has changed since", path)
		}
	}
	return nil
}
