package audit

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"gavel/internal/base/plural"
	"gavel/raftfsm"
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/wire"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

// Options configures an audit: what it trusts, and what it compares the log with.
type Options struct {
	// Cluster is the id of the trusted cluster, which is the digest of its genesis. If it is nil, Run takes the
	// log's own genesis, and the caller must compare Report.Cluster with a trusted id, as [Request.Audit] does.
	Cluster *raftfsm.ID
	// Known holds the ids of farms that the auditor trusts. The log may belong to any of them if Cluster is nil.
	Known []raftfsm.ID
	// Recoveries are the ids of the farm's recoveries that the auditor accepts.
	Recoveries []raftfsm.ID
	// Since holds signed checkpoints of the same log, seen earlier or received from others.
	Since []Note
	// Receipts lists coordinators' receipts. The audit checks that the log contains each receipt's command.
	Receipts []*Receipt
	// List returns the paths of all files in a local copy of the log. If List is set, a file that is not part of the log is a violation.
	List func() ([]string, error)
	// Summaries returns the paths of the log's summary files, newest first. It is used only if List is nil. With neither, the
	// audit cannot find the files of builds that it has not replayed.
	Summaries func() ([]string, error)
	// Sums reads the checksum list of an exported log, or returns fs.ErrNotExist. Sums is nil if no list is expected.
	Sums func() ([]byte, error)
	// Progress, if set, is called from time to time.
	Progress func(Progress)
	// Resume saves the audit's state, so that the next audit can continue from that state. If Resume is
	// nil, nothing is saved. A log that does not extend the saved checkpoint is a violation.
	Resume Resumer
	// Observe, if set, is called with the farm state after each replayed Raft entry that matches the log. A resumed audit does not
	// call Observe for the entries that it skips.
	Observe func(*raftfsm.State, *raftfsm.Applied)
	// Period, if set, makes Run audit only one month. List is then ignored.
	Period *Period
}

// Note is a signed checkpoint. Name says where the checkpoint came from.
type Note struct {
	Name string
	Text []byte
}

// Progress reports how far an audit has come.
type Progress struct{ Leaves, Size, Builds, Deviations uint64 }

type auditor struct {
	src        tlog.Source
	o          Options
	report     *Report
	genesis    *raftfsm.Genesis
	cluster    raftfsm.ID
	checkpoint tlog.Checkpoint
	note       []byte            // the signed checkpoint
	since      []tlog.Checkpoint // the parsed checkpoints of o.Since
	leaves     *leafReader
	memory     memory

	replay      *raftfsm.Replay
	ledger      *ledger
	receipts    pendingReceipts
	credit      []unverifiedEntry
	clusterKeys [][]byte          // the cluster's keys, newest last
	handedTo    []beacon.GroupKey // the group keys announced in leaves that the replay did not reach, newest last
	// transcripts holds the transcripts of builds that have settled but are not certified yet. The waiting
	// field lists those builds in order.
	transcripts map[raftfsm.ID][]byte
	waiting     []raftfsm.TranscriptOf
	recent      map[[32]byte]bool // keyOf hashes of the leaves that were expected in the previous segment

	epochs    uint64 // number of replayed epochs
	index     uint64 // index of the last Raft entry read
	lastEpoch uint64 // number of the last epoch whose leaf was checked
	lastChain raftfsm.ID
	lastRead  struct {
		number  uint64
		entries logleaves.EpochEntries
		there   bool
	}
	withheld      []withheldEpoch
	summaries     summaryFiles
	halted        bool // the replay has ended
	untold        bool // the replay ended because later entries are not published
	ledgerSpoiled bool
	status        []byte              // the status list; nil if there is none
	trustedRoot   []byte              // contents of the trusted root file
	noRoot        error               // the error from reading the trusted root file
	events        []event             // the leaves that must also be in the status list
	known         map[string]bool     // files that belong to the log
	digests       map[string][32]byte // SHA-256 of the files read
}

// Run audits a log and puts every violation into the report. The error wraps ErrUnusable if there
// is no log. Other errors come from the context or the source. If src is a running farm that has not published its
// first epoch yet, Run waits a few seconds for it.
func Run(ctx context.Context, src tlog.Source, o Options) (*Report, error) {
	_, grows := src.(growing)
	return awaitFirstEpoch(ctx, grows, func() (*Report, error) { return runOnce(ctx, src, o) })
}

func runOnce(ctx context.Context, src tlog.Source, o Options) (*Report, error) {
	if o.Period != nil {
		return runPeriod(ctx, src, o)
	}
	if o.Resume == nil {
		return Whole(ctx, src, o)
	}
	return runResuming(ctx, src, o)
}

// Whole audits the entire log. It is like Run, but ignores Options.Resume and Options.Period. A program that calls only
// Whole is smaller, because it does not link the code that saves states.
func Whole(ctx context.Context, src tlog.Source, o Options) (*Report, error) {
	return reportOf(run(ctx, src, o, noMemory{}))
}

func reportOf(a *auditor, err error) (*Report, error) {
	if err != nil {
		return nil, err
	}
	return a.report, nil
}

func run(ctx context.Context, src tlog.Source, o Options, m memory) (*auditor, error) {
	a := &auditor{
		src: src, o: o, memory: m, report: &Report{Deviations: []Deviation{}, Warnings: []string{}, NotProven: []string{}, Cosigners: []string{}},
		transcripts: map[raftfsm.ID][]byte{}, known: map[string]bool{}, digests: map[string][32]byte{},
	}
	err := a.audit(ctx)
	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("auditing was interrupted after %d leaves: %w", a.report.Leaves, ctx.Err())
	}
	return a, err
}

func (a *auditor) audit(ctx context.Context) error {
	if ok, err := a.readGenesisAndCheckpoints(ctx); err != nil || !ok {
		return err
	}
	err := a.walk(ctx)
	if err == nil {
		err = a.finish(ctx)
	}
	return errors.Join(err, a.memory.save(a, err == nil))
}

// readGenesisAndCheckpoints reads the genesis and the checkpoints. ok is false if the genesis is invalid or is not the trusted one.
func (a *auditor) readGenesisAndCheckpoints(ctx context.Context) (ok bool, err error) {
	raw, err := a.read(ctx, logleaves.GenesisPath, raftfsm.MaxGenesisBytes)
	if err != nil {
		return false, fmt.Errorf("%w: reading its genesis: %w", ErrUnusable, err)
	}
	g := new(raftfsm.Genesis)
	if err := wire.Decode(raw, g); err != nil {
		a.report.deviateOutsideLeaves(logleaves.GenesisPath, "a canonical genesis", err.Error())
		return false, nil
	}
	a.genesis, a.cluster = g, g.Digest()
	a.report.Cluster, a.report.Simulated = hexOf(a.cluster), g.Simulated
	if a.o.Cluster != nil && *a.o.Cluster != a.cluster {
		a.report.deviateOutsideLeaves(logleaves.GenesisPath+" digest", hexOf(*a.o.Cluster), hexOf(a.cluster))
		return false, nil
	}
	if a.replay, err = raftfsm.NewReplay(g); errors.Is(err, errors.ErrUnsupported) {
		return false, fmt.Errorf("%w: %w", ErrUnusable, err)
	} else if err != nil {
		a.report.deviateOutsideLeaves(logleaves.GenesisPath, "a valid genesis, signed by the farm's admin", err.Error())
		return false, nil
	}
	if a.o.Cluster == nil && !slices.Contains(a.o.Known, a.cluster) {
		a.report.unnamed = true
		a.report.warn("the genesis comes from the log itself, so it is unconfirmed: compare cluster %x… with an id that you trust, or give the trusted id with --cluster", a.cluster[:8])
	}
	a.ledger, a.clusterKeys = newLedger(g), [][]byte{g.ClusterKey}
	a.report.Origin = tlog.Origin(a.cluster)
	if err := a.newReceipts(a.o.Receipts); err != nil {
		return false, err
	}
	return true, a.readCheckpoints(ctx)
}

// readCheckpoints reads the log's checkpoint and the other checkpoints that the log must match. Their
// signatures are checked at the end, because only the log says when each key was valid.
func (a *auditor) readCheckpoints(ctx context.Context) error {
	a.known[tlog.CheckpointPath] = true
	note, err := tlog.ReadCheckpoint(ctx, a.src)
	if err != nil {
		return fmt.Errorf("%w: reading its checkpoint: %w", ErrUnusable, err)
	}
	if a.checkpoint, err = tlog.ReadUnverified(note); err != nil {
		return fmt.Errorf("%w: %w", ErrUnusable, err)
	}
	a.note, a.report.Root = note, hexOf(a.checkpoint.Root)
	for _, n := range a.o.Since {
		c, err := tlog.ReadUnverified(n.Text)
		if err != nil || c.Origin != a.report.Origin {
			return fmt.Errorf("%w: %s is not a checkpoint of log %s: %w", ErrUnusable, n.Name, a.report.Origin, errors.Join(err, errOrigin))
		}
		a.since = append(a.since, c)
	}
	a.trustedRoot, err = a.read(ctx, logleaves.TrustedRootPath, tlog.MaxFileBytes)
	if _, _, ok := missingFileDeviation(err); ok {
		a.noRoot = err
		return nil
	}
	return err
}

var errOrigin = errors.New("its first line must be the log's name")

// verifySignatures checks that a checkpoint is signed by the log's key and by a majority of the roster at that time.
func (a *auditor) verifySignatures(note []byte) (opened *tlog.Opened, err error) {
	c, err := tlog.ReadUnverified(note)
	if err != nil {
		return nil, err
	}
	return a.verifySignaturesAt(note, c.Size)
}

// verifySignaturesAt checks the signatures on a checkpoint against the log's key and the roster that was in force when the
// log had `size` leaves.
func (a *auditor) verifySignaturesAt(note []byte, size uint64) (opened *tlog.Opened, err error) {
	trust := logleaves.Unrevoked(a.trustAt(size), size, a.logged())
	for _, key := range slices.Backward(a.clusterKeys) {
		trust.LogKey = key
		if opened, err = trust.Open(note); err == nil {
			return opened, nil
		}
	}
	return nil, err
}

// checkCheckpoints checks the signatures of the log's checkpoint and of the checkpoints in Options.Since. It
// also checks that the log extends those earlier checkpoints.
func (a *auditor) checkCheckpoints() error {
	opened, err := a.verifySignatures(a.note)
	if err == nil {
		a.report.Cosigners = append(a.report.Cosigners, opened.Cosigners...)
		a.reportUnknownSigners(tlog.CheckpointPath, a.note, opened)
	} else {
		trust := a.trustAt(a.checkpoint.Size)
		a.report.deviateOutsideLeaves(tlog.CheckpointPath, fmt.Sprintf("signed by the log's key and %d of %s", trust.Quorum, plural.Of(len(trust.Cosigners), "coordinator", "coordinators")), err.Error())
	}
	for i, n := range a.o.Since {
		if r, lost := a.lostIn(n.Text, a.since[i]); lost {
			a.report.deviate(r.Leaf, n.Name, fmt.Sprintf("the %d leaves of this signed checkpoint", a.since[i].Size),
				fmt.Sprintf("recovery %.8s, which lost the last %d of them", r.ID, a.since[i].Size-r.Leaf))
			continue
		}
		if _, err := a.verifySignatures(n.Text); err != nil {
			return fmt.Errorf("%w: %s: %w", ErrUnusable, n.Name, err)
		}
		a.checkExtends(n.Name, a.since[i])
	}
	a.memory.compare(a)
	return nil
}

// reportUnknownSigners reports signatures on a signed note that come from neither the cluster nor its current coordinators. In
// a local copy of the log, such a signature is a violation, because the audit must verify every byte of a copy. In a log that a
// farm serves, it causes only a warning, because outside witnesses may add signatures.
func (a *auditor) reportUnknownSigners(name string, note []byte, opened *tlog.Opened) {
	_, lines, _ := bytes.Cut(note, []byte("\n\n"))
	known, all := 1+len(opened.Cosigners)+len(opened.Witnesses), bytes.Count(lines, []byte("\n"))
	switch {
	case known == all:
	case a.o.List == nil:
		a.report.warn("%s has %s not checked", name, plural.Of(all-known, "signature from outside the cluster, which was", "signatures from outside the cluster, which were"))
	default:
		a.report.deviateOutsideLeaves(name+" signatures", fmt.Sprintf("%d signatures, from the cluster and its coordinators only", known), fmt.Sprint(all))
	}
}

func (a *auditor) walk(ctx context.Context) error {
	marks := make([]uint64, len(a.since))
	for i := range a.since {
		marks[i] = a.since[i].Size
	}
	if size, ok, err := a.loadStatus(ctx); err != nil {
		return err
	} else if ok {
		marks = append(marks, size)
	}
	if err := a.memory.start(ctx, a, marks); err != nil {
		return err
	}
	for {
		s, err := a.leaves.next(ctx, max(a.epochs, a.lastEpoch))
		if errors.Is(err, io.EOF) {
			a.verifyBeaconSignatures(true)
			return a.saveProgress(ctx, nil)
		}
		if err != nil {
			return err
		}
		if err := a.checkSegment(ctx, s); err != nil {
			return err
		}
		a.count(s) // must follow a.checkSegment, which may add cluster keys that a.count needs
		a.reportProgress()
		if err := a.saveProgress(ctx, s); err != nil {
			return err
		}
	}
}

func (a *auditor) count(s *segment) {
	a.report.Leaves += uint64(len(s.leaves))
	for i := range s.leaves {
		x := &s.leaves[i]
		if x.of != nil && x.of.IsEvent() {
			a.events = append(a.events, event{x.index, x.raw})
		}
		switch {
		case x.unreplayed:
			a.report.Newer.add(x.of, a.isSummary(x))
		case a.isSummary(x):
			a.report.Builds++
		case x.of != nil && x.of.Build != nil:
			a.report.Undelivered++
		}
	}
}

// isSummary reports whether a leaf records the summary of a build with a result.
func (a *auditor) isSummary(x *leaf) bool {
	return x.of != nil && x.of.Record != nil && a.isClusterKey(x.of.Record.PKIX)
}

func (a *auditor) reportProgress() {
	if a.o.Progress != nil {
		a.o.Progress(Progress{a.report.Leaves, a.checkpoint.Size, a.report.Builds, uint64(len(a.report.Deviations)) + a.report.MoreDeviations})
	}
}

// checkSegment replays the epochs of s, and compares the leaves of s with the leaves that the replay expects.
func (a *auditor) checkSegment(ctx context.Context, s *segment) error {
	if a.halted {
		return a.checkAfterReplay(ctx, s.leaves)
	}
	if s.last == 0 {
		return a.endReplay(ctx, s.leaves)
	}
	var items []raftfsm.Item
	for a.epochs < s.last && !a.halted {
		left, err := a.replayEpoch(ctx, s.epochLeafIndex(a.epochs+1))
		if err != nil {
			return err
		}
		items = append(items, left...)
	}
	if !a.halted {
		a.report.Epochs = a.epochs
		if err := a.align(ctx, items, s.leaves); err != nil {
			return err
		}
		a.lastEpoch, a.lastChain = s.last, a.replay.Chain()
		a.stopIfReplayedOtherEntries(s, items)
		return nil
	}
	if a.untold && len(items) == 0 {
		return a.endReplay(ctx, s.leaves)
	}
	n, err := a.alignPrefix(ctx, items, s.leaves)
	if err != nil {
		return err
	}
	return a.checkAfterReplay(ctx, s.leaves[n:])
}

// endReplay stops the replay after the last published epoch, and checks the given leaves, which follow that epoch.
func (a *auditor) endReplay(ctx context.Context, leaves []leaf) error {
	if err := a.saveProgress(ctx, nil); err != nil {
		return err
	}
	a.untold, a.halted = true, true
	return a.checkUnpublished(ctx, leaves)
}

// checkAfterReplay checks leaves that come after the end of the replay.
func (a *auditor) checkAfterReplay(ctx context.Context, leaves []leaf) error {
	if a.untold {
		return a.checkUnpublished(ctx, leaves)
	}
	return a.checkWithoutReplay(ctx, leaves)
}

// stop ends the replay and records where it ended. Once the replayed state differs from the log, all later
// results would differ too and would prove nothing.
func (a *auditor) stop(format string, args ...any) {
	a.halted = true
	a.report.Stopped = fmt.Sprintf(format, args...)
}

// finish makes the checks that need the whole log.
func (a *auditor) finish(ctx context.Context) error {
	if a.leaves.span == nil {
		faults, err := a.leaves.walk.Finish(ctx, a.checkpoint.Root)
		if err != nil {
			return err
		}
		a.faults(faults)
	}
	if err := a.checkRosters(); err != nil {
		return err
	}
	if err := errors.Join(a.checkCheckpoints(), a.laterReceipts()); err != nil {
		return err
	}
	a.checkStatus()
	a.checkTrustedRoot()
	if why := a.ledger.sum(); why != "" && !a.ledgerSpoiled {
		a.report.deviateOutsideLeaves("sum of all accounts", "minted credits minus burned credits", why)
	}
	a.checkBooks()
	a.receipts.reportUnpublished(a)
	a.report.Unpublished = uint64(len(a.withheld))
	a.report.Withdrawn = a.withdrawn() - a.report.Newer.Withdrawn
	a.report.Outvoted = a.outvoted()
	a.listNotProven()
	if err := a.reportUnmatchedSummaries(ctx); err != nil {
		return err
	}
	if err := a.reportStrayFiles(ctx); err != nil {
		return err
	}
	return a.nothingReplayed()
}

// nothingReplayed returns an error if the log has build results, no epoch was replayed, and no violation was found. A clean
// report would be misleading in that case.
func (a *auditor) nothingReplayed() error {
	if a.report.Builds+a.report.Newer.Builds == 0 || a.report.Epochs > 0 || !a.report.noViolation() {
		return nil
	}
	of := "of the first epoch"
	if n := a.report.Unpublished; n > 1 {
		of = fmt.Sprintf("of all %d epochs", n)
	}
	return fmt.Errorf("%w: %w: the entries %s are not published yet, or were removed. Wait a moment and audit again, or get a complete export", ErrUnusable, errNoEpoch, of)
}

func (a *auditor) faults(faults []tlog.Fault) {
	for _, f := range faults {
		if f.Index >= a.checkpoint.Size {
			a.report.deviateOutsideLeaves(f.Path+" "+f.Field, f.Want, f.Got)
			continue
		}
		a.report.deviate(f.Index, f.Path+" "+f.Field, f.Want, f.Got)
	}
}

// checkExtends reports a violation if the log does not extend the signed checkpoint c.
func (a *auditor) checkExtends(name string, c tlog.Checkpoint) {
	root, ok := a.rootAt(c.Size)
	switch {
	case c.Size > a.checkpoint.Size:
		a.report.deviateOutsideLeaves(name+" size", fmt.Sprintf("at least the %d leaves of this signed checkpoint", c.Size), fmt.Sprintf("%d (the log has shrunk)", a.checkpoint.Size))
	case !ok || root != c.Root:
		a.report.deviateOutsideLeaves(name+" root", fmt.Sprintf("%x for %d leaves, as in this signed checkpoint", c.Root, c.Size), hexOf(root))
	}
}

// listNotProven adds to the report the facts that an audit of the log alone cannot prove.
func (a *auditor) listNotProven() {
	r := a.report
	r.NotProven = append(r.NotProven,
		"that the log shows every command. To check your own commands, give their receipts with --receipt",
		"that everybody sees the same log: compare checkpoints (--since), and ask for outside witnesses that cosign them",
		"the contents of the workers' statements: the log has only their digests and signatures. To check a bundle, run gavel verify",
		"that no majority of the coordinators colluded. Such a majority could predict draws and open sealed bids",
	)
	if a.leaves.span != nil {
		r.NotProven = append(r.NotProven, "the farm's activity before and after the month: audit the whole log")
	}
	if r.Simulated {
		r.NotProven = append(r.NotProven, "that the workers are independent: the farm says that it is SIMULATED on one machine")
	}
	if r.Unpublished > 0 {
		r.NotProven = append(r.NotProven, fmt.Sprintf("the farm's activity in the last %s, whose entries are not published yet", epochs(r.Unpublished)))
	}
	if r.Newer.Leaves > 0 {
		r.NotProven = append(r.NotProven, "that the auctions, draws, verdicts and payments of the newer leaves follow the rules: only a replay shows that")
	}
}

func equal(a, b []byte) bool { return bytes.Equal(a, b) }
