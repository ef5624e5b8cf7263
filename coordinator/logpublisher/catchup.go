package logpublisher

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

// catchUp copies from a peer the part of the log that this node's outbox lacks. That happens when the node received a
// snapshot instead of the entries. A peer's log is accepted only if a majority has cosigned it and this node's own log
// is a prefix of it.
func (p *Publisher) catchUp(ctx context.Context, at position) error {
	errs := []error{fmt.Errorf("this node is missing log item %d and all later items, and no peer sent them", at.Logged)}
	for _, m := range p.peers() {
		err := p.copyFromPeer(ctx, at, peerLog{p.config.Peers, m.ID})
		if err == nil {
			p.config.Log.Info("took over what this node missed of the log", "from", m.Name, "items", p.outbox.position().Logged-at.Logged)
			return nil
		}
		errs = append(errs, fmt.Errorf("%s: %w", m.Name, err))
	}
	return errors.Join(errs...)
}

// peerLog reads a peer's log.
type peerLog struct {
	peers Peers
	id    ID
}

// Read implements tlog.Source.
func (l peerLog) Read(ctx context.Context, path string, limit int64) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	return l.peers.ReadLog(ctx, l.id, path, limit)
}

// copyFromPeer appends the leaves that a peer's log has and this node's log lacks, and copies their files. It stops at the
// first leaf whose files the peer has not published yet.
func (p *Publisher) copyFromPeer(ctx context.Context, at position, from peerLog) error {
	leaves, err := p.readMissed(ctx, at, from)
	if err != nil {
		return err
	}
	leaves, err = p.copyEpochs(ctx, leaves, from)
	if err != nil {
		return err
	}
	to, spans, err := splitIntoItems(at, leaves)
	if err != nil {
		return err
	}
	if to.Logged == at.Logged {
		return errors.New("the peer has not published the next missing items yet")
	}
	builds, err := p.copyBuilds(ctx, at, spans, from)
	if err != nil {
		return err
	}
	leaves = leaves[:to.Leaves-at.Leaves]
	// After a crash between two batches the log is ahead of the outbox. The same leaves are
	// then taken over once more, which changes nothing.
	for n := 0; n < len(leaves); n += maxAppended {
		if err := p.log().AppendAt(at.Leaves+uint64(n), leaves[n:min(n+maxAppended, len(leaves))]); err != nil {
			return err
		}
	}
	if err := p.advance(to, at.Leaves, leaves, builds); err != nil {
		return err
	}
	return p.outbox.commit(nil) // Raft's log does not have these items
}

// readMissed reads the missing leaves from a peer's log and checks them against the peer's
// cosigned checkpoint.
func (p *Publisher) readMissed(ctx context.Context, at position, from peerLog) ([][]byte, error) {
	note, err := tlog.ReadCheckpoint(ctx, from)
	if err != nil {
		return nil, err
	}
	opened, err := p.verifyPeerCheckpoint(note)
	if err != nil {
		return nil, err
	}
	if opened.Size <= at.Leaves {
		return nil, fmt.Errorf("the peer's log has only %d leaves, so it is not ahead of this node's %d", opened.Size, at.Leaves)
	}
	reader, err := tlog.NewReader(ctx, from, opened.Checkpoint)
	if err != nil {
		return nil, err
	}
	own, err := p.log().RootAt(at.Leaves)
	if err != nil {
		return nil, err
	}
	err = reader.Extends(ctx, tlog.Checkpoint{Origin: opened.Origin, Size: at.Leaves, Root: own})
	if errors.Is(err, tlog.ErrRewritten) {
		return nil, fmt.Errorf("%w: %w", ErrInconsistent, err)
	}
	if err != nil {
		return nil, err
	}
	var missed [][]byte
	for leaf, err := range reader.Entries(ctx, at.Leaves, min(opened.Size, at.Leaves+maxCatchUpLeaves)) {
		if err != nil {
			return nil, err
		}
		missed = append(missed, leaf.Entry)
	}
	return missed, nil
}

// span holds the leaves of one log item, and the position of the first.
type span struct {
	first  uint64
	leaves []*logleaves.Leaf
}

// build says whether the leaves in x record a settled build. If they do, `certified` is true, and there are two cases.
// If the build delivered no result, `of` describes the build. If it delivered one, `delivered` is true and `of` is nil,
// because the build is then named only in its signed summary and not in the leaves.
func (x *span) build() (of *logleaves.Build, delivered, certified bool) {
	last := x.leaves[len(x.leaves)-1]
	return last.Build, last.Record != nil, last.Record != nil || last.Build != nil
}

// splitIntoItems splits leaves into log items. It returns the position after the last complete item, and the span of each
// item.
func splitIntoItems(at position, leaves [][]byte) (to position, spans []span, err error) {
	to = at
	open := span{first: at.Leaves}
	for i, raw := range leaves {
		leaf, err := logleaves.Read(raw)
		if err != nil {
			return at, nil, fmt.Errorf("leaf %d: %w", at.Leaves+uint64(i), err)
		}
		open.leaves = append(open.leaves, leaf)
		if !leaf.Ends(to.Key) {
			continue
		}
		spans, open = append(spans, open), span{first: at.Leaves + uint64(i) + 1}
		to.Logged++
		if to.Key, err = leaf.ClusterKeyAfter(to.Key); err != nil {
			return at, nil, err
		}
	}
	to.Leaves = open.first
	return to, spans, nil
}

// copyEpochs looks for leaves of the transparency log that record an epoch (a stretch of Raft entries), and copies the
// entries of each such epoch from a peer. If the peer has an epoch's entries neither in published nor in unpublished
// form, copyEpochs stops there. It returns the leaves before that epoch, or all leaves if it did not stop.
func (p *Publisher) copyEpochs(ctx context.Context, leaves [][]byte, from peerLog) ([][]byte, error) {
	for i, raw := range leaves {
		leaf, err := logleaves.Read(raw)
		if err != nil {
			return nil, err
		}
		if leaf.Epoch == nil {
			continue
		}
		entries, err := from.Read(ctx, logleaves.EpochPath(leaf.Epoch.Number), logleaves.MaxEpochBytes)
		if err == nil {
			err = checkEpoch(leaf.Epoch, entries)
		}
		if err == nil {
			err = p.log().PutFile(logleaves.EpochPath(leaf.Epoch.Number), entries)
		} else if errors.Is(err, fs.ErrNotExist) {
			if err = p.copyHeld(ctx, leaf.Epoch.Number, raw, from); err != nil && i > 0 {
				return leaves[:i], nil
			}
		}
		if err != nil {
			return nil, fmt.Errorf("the entries of epoch %d: %w", leaf.Epoch.Number, err)
		}
	}
	return leaves, nil
}

// copyBuilds copies the files that belong to the leaves of builds. The peer says which build
// each span of leaves is about, and copyBuilds checks that against the leaves.
func (p *Publisher) copyBuilds(ctx context.Context, at position, spans []span, from peerLog) ([]LoggedBuild, error) {
	var builds []LoggedBuild
	var listed []LoggedBuild
	for i := range spans {
		if _, _, certified := spans[i].build(); !certified {
			continue
		}
		item := at.Logged + uint64(i)
		if len(listed) == 0 {
			call, cancel := context.WithTimeout(ctx, peerTimeout)
			var err error
			listed, err = p.config.Peers.LoggedBuilds(call, from.id, item, at.Logged+uint64(len(spans)))
			cancel()
			if err != nil {
				return nil, err
			}
		}
		if len(listed) == 0 || listed[0].Item != item {
			return nil, fmt.Errorf("the peer does not say which build leaf %d belongs to", spans[i].first)
		}
		if err := p.copyBuild(ctx, &listed[0], &spans[i], from); err != nil {
			return nil, fmt.Errorf("build %x: %w", listed[0].Build, err)
		}
		builds, listed = append(builds, listed[0]), listed[1:]
	}
	return builds, nil
}

// checkEpoch checks that raw holds exactly the Raft entries that e describes. e is the transparency log's leaf for an
// epoch, a stretch of entries that is published as one piece.
func checkEpoch(e *logleaves.Epoch, raw []byte) error {
	var entries logleaves.EpochEntries
	if err := wire.Decode(raw, &entries); err != nil {
		return err
	}
	return logleaves.CheckEntries(entries, e.First, e.Last, e.Entries, ID(e.Before), ID(e.Chain))
}

// copyBuild copies the files of a build from a peer.
func (p *Publisher) copyBuild(ctx context.Context, b *LoggedBuild, at *span, from peerLog) error {
	files, err := readBuild(b, at, func(path string, limit int64, check func([]byte) error) ([]byte, error) {
		raw, err := from.Read(ctx, path, limit)
		if err != nil {
			return nil, err
		}
		return raw, check(raw)
	})
	if err != nil {
		return err
	}
	return p.log().PutFiles(files)
}

// readBuild reads a build's transcript and, if the build delivered a result, its summary
// and manifest. It checks each against the build's leaves. read returns a file that check accepts.
func readBuild(b *LoggedBuild, at *span, read func(path string, limit int64, check func([]byte) error) ([]byte, error)) (files []tlog.File, err error) {
	take := func(path string, limit int64, check func([]byte) error) error {
		raw, err := read(path, limit, check)
		files = append(files, tlog.File{Path: path, Content: raw})
		return err
	}
	var t *build.Transcript
	err = take(logleaves.TranscriptPath(b.Place.Transcript), build.MaxTranscriptBytes, func(raw []byte) (err error) {
		if t, err = build.ReadTranscript(raw, b.Place.Transcript); err != nil {
			return err
		}
		if t.Build.ID != b.Build {
			return fmt.Errorf("the transcript belongs to build %x, want build %x", t.Build.ID, b.Build)
		}
		return checkPlace(b, at, t)
	})
	if err != nil || !b.Place.Summary {
		return files, err
	}
	if err := take(logleaves.SummaryPath(b.Build), attest.MaxBundleBytes, func(raw []byte) error { return checkSummary(b, at, raw) }); err != nil {
		return nil, err
	}
	content, _, _ := logleaves.DeliveredManifest(&t.Build)
	err = take(logleaves.ManifestPath(content), tlog.MaxFileBytes, func(raw []byte) error {
		if sha256.Sum256(raw) != content {
			return fmt.Errorf("the manifest does not match its expected digest %x", content)
		}
		return nil
	})
	return files, err
}

// checkPlace checks that a build's leaves are where the peer says.
func checkPlace(b *LoggedBuild, at *span, t *build.Transcript) error {
	of, delivered, _ := at.build()
	if b.Place.First != at.first || b.Place.Summary != delivered || len(b.Place.Attempts) != len(at.leaves)-1 {
		return fmt.Errorf("the build has %d leaves, starting at leaf %d, but the peer lists different leaves", len(at.leaves), at.first)
	}
	if of != nil && (ID(of.Build) != b.Build || ID(of.Transcript) != b.Place.Transcript) {
		return fmt.Errorf("leaf %d belongs to a different build, %s", at.first, of.Build)
	}
	for i, attempt := range b.Place.Attempts {
		if int64(attempt) >= int64(len(t.Build.Attempts)) || at.leaves[i].Record == nil || !bytes.Equal(at.leaves[i].Record.Signature, t.Build.Attempts[attempt].Opening.Signature) {
			return fmt.Errorf("leaf %d does not belong to attempt %d of the build", at.first+uint64(i), attempt)
		}
	}
	return nil
}

// checkSummary checks a build's summary, which is the cluster's signed statement of the verdict. The summary in the
// envelope must match the build's last leaf in the transparency log, and must name this build and its transcript.
func checkSummary(b *LoggedBuild, at *span, envelope []byte) error {
	statement, sig, err := attest.ReadEnvelope(envelope)
	if err != nil {
		return err
	}
	record := at.leaves[len(at.leaves)-1].Record
	if err := record.Check(statement); err != nil {
		return fmt.Errorf("reading the summary: %w", err)
	}
	s, err := attest.ParseSummary(statement)
	if err != nil {
		return fmt.Errorf("reading the summary: %w", err)
	}
	if !bytes.Equal(sig, record.Signature) || s.Build != b.Build || s.Transcript != b.Place.Transcript {
		return errors.New("the summary belongs to another build")
	}
	return nil
}
