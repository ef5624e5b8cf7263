package audit

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"gavel/raftfsm"
	"gavel/raftfsm/wire"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

// saveEvery is how often a running audit saves its state. Each save encodes the whole farm state.
const saveEvery = 30 * time.Second

// earlierName is the name that violations use for the checkpoint in a saved state.
const earlierName = "the earlier audit's checkpoint"

// resumingMemory loads and saves an audit's state through a Resumer. A saved state has two parts: the audit's progress, and the
// signed checkpoint that the audit saw. A later audit uses the progress only if the rules and options are unchanged (see
// auditTerms). It always checks that the log extends the saved checkpoint, and replaces the checkpoint only after that check.
type resumingMemory struct {
	to    Resumer
	again bool // true once the audit has resumed from a saved state; a retry then starts at leaf 0

	seen    *seenCheckpoint // the checkpoint of an earlier audit; nil if there is none
	earlier tlog.Checkpoint // the parsed form of m.seen
	// The fields `leaves` and `stored` describe the saved state that the Resumer now holds. The first is the number of log
	// leaves that the next audit may skip. The second is the signed checkpoint in that state.
	leaves uint64
	stored seenCheckpoint

	// boundary is the index of the leaf at which a later audit can resume. That leaf ends the last epoch before the first
	// violation. The field `stoppable` is true until this audit moves past that leaf. Only until then can the audit's state
	// be captured.
	boundary  uint64
	position  tlog.Position
	stoppable bool
	state     *resumeState // the state at m.boundary, if it is not saved yet
	saved     time.Time
}

// runResuming implements Run if Options.Resume is set.
func runResuming(ctx context.Context, src tlog.Source, o Options) (*Report, error) {
	m := &resumingMemory{to: o.Resume}
	r, err := reportOf(run(ctx, src, o, m))
	if !m.again || err == nil && r.noViolation() || err != nil && !errors.Is(err, ErrUnusable) {
		return r, err
	}
	// The saved state may have caused the failure, so start again without it.
	m.stoppable, m.state = false, nil
	if r, err = reportOf(run(ctx, src, o, m)); err == nil && r.noViolation() {
		r.warn("the audit failed when it resumed from the saved state, so the log was audited from its beginning")
	}
	return r, err
}

// start continues from the saved state, if there is a valid one for this log.
func (m *resumingMemory) start(ctx context.Context, a *auditor, marks []uint64) error {
	m.saved = time.Now()
	marks = append(marks, a.checkpoint.Size) // for compare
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

// read decodes a saved state, which must be for the audit's cluster, and remembers the state's checkpoint.
func (m *resumingMemory) read(a *auditor, raw []byte) (*resumeState, error) {
	r, err := readResume(raw)
	if err != nil {
		return nil, err
	}
	if r.Cluster != a.cluster {
		return nil, fmt.Errorf("the saved state belongs to cluster %x, but the log belongs to cluster %x", r.Cluster[:8], a.cluster[:8])
	}
	opened, err := r.Seen.open(a.genesis)
	if err != nil {
		return nil, err
	}
	m.seen, m.earlier, m.leaves, m.stored = new(r.Seen), opened.Checkpoint, r.Leaves, r.Seen
	return r, nil
}

// compare reports a violation if the log does not extend the earlier audit's checkpoint. In two cases it only adds a
// warning. The first is that the leaves were lost in a recovery which the user has accepted. The second is a damaged
// copy of the log, which has already failed the audit and proves nothing about the log that the farm signed.
func (m *resumingMemory) compare(a *auditor) {
	if m.seen == nil {
		return
	}
	if r, lost := a.lostIn(m.seen.Note, m.earlier); lost {
		a.report.warn("recovery %.8s lost the last %d of the %d leaves that an earlier audit saw", r.ID, m.earlier.Size-r.Leaf, m.earlier.Size)
		return
	}
	if a.leavesAreDamaged() && m.earlier.Size <= a.checkpoint.Size {
		a.report.warn("the leaves do not match the log's own checkpoint, so they were not compared with %s", earlierName)
		return
	}
	a.checkExtends(earlierName, m.earlier)
}

// leavesAreDamaged reports whether the audit has found a violation, and the leaves do not hash to the root in the log's
// checkpoint.
func (a *auditor) leavesAreDamaged() bool {
	root, ok := a.rootAt(a.checkpoint.Size)
	return !a.report.noViolation() && (!ok || root != a.checkpoint.Root)
}

// saveProgress saves the state every saveEvery, and when ctx ends. s is the segment just checked, or nil at the end of the replay. With
// a nil s, saveProgress only captures the state, and m.save writes it at the end of the audit. No state is captured after a violation,
// so the next audit starts before the violation and finds it again.
func (m *resumingMemory) saveProgress(ctx context.Context, a *auditor, s *segment) error {
	if s != nil {
		p, ok := a.leaves.positionOf(s.end())
		if m.stoppable = ok && s.last > 0 && !a.halted && a.report.noViolation(); m.stoppable {
			m.boundary, m.position = s.end(), p
		}
	}
	interrupted := ctx.Err() != nil
	if !m.stoppable || s != nil && !interrupted && time.Since(m.saved) < saveEvery {
		return nil
	}
	m.state = a.resumeStateAt(m.boundary, m.position)
	if s == nil {
		return nil
	}
	return m.save(a, false)
}

// save stores the captured state of the audit, unless a violation was found. The state includes a signed checkpoint of
// the log. An earlier audit's checkpoint is replaced only if this audit is complete, which the argument `ended` says.
//
// A violation may be in a leaf that the next audit would skip. Then save erases the stored progress, and keeps only the
// stored checkpoint.
func (m *resumingMemory) save(a *auditor, ended bool) error {
	r := m.state
	switch {
	case slices.ContainsFunc(a.report.Deviations, func(d Deviation) bool { return d.Leaf != nil && *d.Leaf < m.leaves }):
		r = &resumeState{Cluster: a.cluster, Seen: m.stored}
	case r == nil || !a.report.noViolation():
		return nil
	case m.seen != nil && !ended:
		r.Seen = *m.seen
	}
	raw := wire.Encode(r)
	digest := resumeDigest(raw)
	if err := m.to.Save(append(raw, digest[:]...)); err != nil {
		return fmt.Errorf("saving the audit state: %w", err)
	}
	m.state, m.leaves, m.stored, m.saved = nil, r.Leaves, r.Seen, time.Now()
	return nil
}

// resumeStateAt returns the state from which a later audit can continue after the leaf with index
// `boundary`. It returns nil if a violation was found, or if the checkpoint's signatures cannot be verified
// with the keys known so far. The state has no digests of the genesis, the status list and the trusted root,
// because every audit checks those files again.
func (a *auditor) resumeStateAt(boundary uint64, p tlog.Position) *resumeState {
	a.verifyBeaconSignatures(true)
	seen := a.seenAhead(math.MaxUint64)
	if _, err := seen.open(a.genesis); err != nil || !a.report.noViolation() {
		return nil
	}
	r := &resumeState{
		Cluster: a.cluster, Seen: seen, Terms: termsOf(&a.o), Leaves: boundary + 1, Position: p, Epochs: a.epochs, Index: a.index,
		Keys: a.clusterKeys, Events: a.events, Files: maps.Clone(a.digests), Ledger: *a.ledger, Snapshot: a.replay.Snapshot(),
	}
	r.Ledger.balances, r.Ledger.pending = maps.Clone(a.ledger.balances), maps.Clone(a.ledger.pending)
	for _, path := range []string{logleaves.GenesisPath, logleaves.StatusPath, logleaves.TrustedRootPath} {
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

// seenAhead returns the log's checkpoint, with the keys and events that are needed to verify its signatures. The audit
// may not have read all leaves yet, so the missing keys and events come from the status list, for leaf indexes below
// `leaves`. The status list is still unverified here. The audit checks it against the log at the end.
func (a *auditor) seenAhead(leaves uint64) seenCheckpoint {
	seen := seenCheckpoint{Note: a.note, Keys: slices.Clip(a.clusterKeys), Events: slices.Clip(a.events), Recoveries: a.o.Recoveries}
	if s, err := logleaves.ReadUnverifiedStatus(a.status); err == nil && len(s.Events) > len(a.events) {
		for _, e := range s.Events[len(a.events):] {
			if e.Leaf >= leaves {
				break
			}
			seen.Events = append(seen.Events, event{e.Leaf, e.Entry})
			if x, err := logleaves.Read(e.Entry); err == nil && x.Key != nil {
				last := seen.Keys[len(seen.Keys)-1]
				if key, err := x.ClusterKeyAfter(last); err == nil && !equal(key, last) {
					seen.Keys = append(seen.Keys, key)
				}
			}
		}
	}
	return seen
}

// checkResumable returns an error unless this audit may skip the leaves that the saved state r covers.
func (a *auditor) checkResumable(r *resumeState) error {
	switch now := termsOf(&a.o); {
	case r.Leaves == 0:
		return errors.New("the last audit found a violation")
	case r.Terms.Rules != now.Rules:
		return errors.New("the state was saved by a gavel version with a different version of the farm's rules")
	case r.Terms.Options != now.Options:
		return errors.New("the earlier audit used other options: --recovery differs, or one audit read the log from a directory and the other from a server")
	case r.Leaves > a.checkpoint.Size || r.Position.Size >= r.Leaves:
		return fmt.Errorf("the saved state covers %d leaves, but the log has %d", r.Leaves, a.checkpoint.Size)
	case len(r.Keys) == 0 || !equal(r.Keys[0], a.genesis.ClusterKey):
		return errors.New("the first cluster key in the saved state differs from the one in the genesis")
	}
	for _, x := range a.receipts.open {
		if x.Index <= r.Index {
			return fmt.Errorf("receipt %s is for an earlier entry, which a resumed audit would skip", x.Name)
		}
	}
	return nil
}

// resumeFrom continues the audit from the saved state r. If r does not match the log, it returns an error and changes nothing.
func (a *auditor) resumeFrom(ctx context.Context, r *resumeState, marks []uint64) error {
	if err := a.checkResumable(r); err != nil {
		return err
	}
	replay, err := raftfsm.ResumeReplay(a.genesis, r.Snapshot)
	if err != nil {
		return err
	}
	reader := &leafReader{resumed: r.Leaves - 1}
	if a.o.List != nil { // the log is a local copy, so check again that no tile or file has changed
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
		return fmt.Errorf("leaf %d does not match the last epoch of the saved state", r.Leaves-1)
	}
	a.takeOver(r, replay, reader)
	return nil
}

// rootsBefore returns the root hashes that the log had at the sizes in marks, for the sizes below start. It computes the hashes
// from a few tiles, and checks those tiles against the log's checkpoint.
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
	for path, digest := range r.Files { // the map's iteration order does not affect the result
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
			return fmt.Errorf("%s has changed since the earlier audit", path)
		}
	}
	return nil
}
