package logpublisher

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"gavel/api/action"
	"gavel/cas"
	"gavel/internal/base/dataformat"
	"gavel/internal/base/retry"
	"gavel/internal/proof/logarchive"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/keys"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

// Blobs reads the actions and manifests from which statements are derived, with the rights
// of the requester.
type Blobs interface {
	Action(ctx context.Context, requester ID, d cas.Digest) (*action.Action, error)
	Manifest(ctx context.Context, requester ID, d cas.Digest) (*build.Manifest, error)
}

// endsReader is an optional interface of Blobs. It is needed to derive the summary of a shift in which an action
// failed.
type endsReader interface {
	// Ends reads the file with the exit statuses of a shift's actions, with the rights of the requester.
	Ends(ctx context.Context, requester ID, d cas.Digest) ([]byte, error)
}

// State is the replicated state of this node.
type State interface {
	Read(fn func(*raftfsm.State))
	Changed() <-chan struct{}
}

// Peers reaches the other coordinators.
type Peers interface {
	// Cosign asks for a coordinator's signature line under a checkpoint.
	Cosign(ctx context.Context, at ID, checkpoint []byte) (line []byte, err error)
	// ReadLog reads a file of a coordinator's log.
	ReadLog(ctx context.Context, at ID, path string, limit int64) ([]byte, error)
	// LoggedBuilds lists, in order, the builds in a coordinator's log whose item numbers are in the range [from, to). The
	// list may stop before the end of the range.
	LoggedBuilds(ctx context.Context, at ID, from, to uint64) ([]LoggedBuild, error)
}

// Config configures Open.
type Config struct {
	Genesis *raftfsm.Genesis
	Self    ID             // which coordinator this node is
	Dir     string         // the node's own directory, for evidence.db, tlog/ and tlog.journal
	Cluster []*keys.Signer // the cluster's keys, which sign checkpoints and summaries, each while it is in use
	Signer  *keys.Signer   // this coordinator's key, for cosignatures
	State   State
	Blobs   Blobs
	Peers   Peers
	// Witnesses are outside servers that cosign checkpoints in addition to the coordinators.
	Witnesses []*tlog.WitnessClient
	// Bucket stores old bundles, and may be nil. A bundle moves there once it was packed more than MoveAfter ago. If
	// MoveAfter is 0, no further bundles move.
	Bucket    logarchive.Bucket
	MoveAfter time.Duration
	Log       *slog.Logger
}

// Publisher writes this node's log.
type Publisher struct {
	config Config
	outbox *outbox
	tiles  *tlog.Log
	files  *tlog.Dir
	packer packer
	origin string
	grown  chan struct{} // buffered; signals that the log has leaves without a checkpoint
	wanted chan struct{} // ends linger
	shown  chan struct{} // buffered; signals a new checkpoint
	opened uint64        // number of leaves that the log had at the start
	rooted uint64        // number of leaves that trusted_root.json covers; only used by signCheckpoints

	membership membership
	completed  uint64        // held epochs before this one are whole; only used by publishEpochs
	goal       atomic.Uint64 // how many items there were when CaughtUp was first asked

	unsound atomic.Bool           // the published checkpoint is damaged
	remade  []string              // the damaged files that Open has made again; only used by Scrub
	stalled atomic.Pointer[stall] // nil unless the log waits for a blob

	listing   sync.Mutex // held while a status list is made, so that an older one never replaces it
	cosigning sync.Mutex // held while a checkpoint is cosigned, so that each is on disk before the next is signed
}

// LogDir returns the directory of the published log of a coordinator whose own directory is
// dir.
func LogDir(dir string) string { return dataformat.Log(dir) }

// Open opens the outbox and the log, and writes the files beside the log that never
// change. The caller must pass every applied entry to Take, from the first on.
func Open(c Config) (_ *Publisher, err error) {
	p := &Publisher{config: c, origin: tlog.Origin(c.Genesis.Digest()), grown: make(chan struct{}, 1), shown: make(chan struct{}, 1), wanted: make(chan struct{})}
	p.membership.known = logleaves.Founders(c.Genesis)
	p.packer.bundles, p.packer.writing = logarchive.Open(LogDir(c.Dir), c.Bucket), make(chan struct{}, 1)
	p.files = tlog.NewDir(LogDir(c.Dir), p.packer.bundles)
	if err := p.openLog(); errors.Is(err, tlog.ErrDamaged) {
		return nil, fmt.Errorf("%w (the file sealed must agree with the last files below tile/)", err)
	} else if err != nil {
		return nil, err
	}
	if err := p.log().PutFile(logleaves.GenesisPath, wire.Encode(c.Genesis)); err != nil {
		return nil, err
	}
	if p.outbox, err = openOutbox(filepath.Join(c.Dir, "evidence.db"), c.Genesis.ClusterKey); err != nil {
		return nil, err
	}
	at := p.outbox.position()
	if at.Leaves > p.log().Size() {
		return nil, errors.Join(fmt.Errorf("%w: %s has %d leaves, but evidence.db counts %d", tlog.ErrDamaged, LogDir(c.Dir), p.log().Size(), at.Leaves), p.outbox.close())
	}
	// A node that joined has no key that was replaced before. It copies what those keys signed.
	if _, err := p.clusterSigner(at.Key); err != nil && build.MemberIndex(c.Genesis.Coordinators, c.Self) >= 0 {
		return nil, errors.Join(fmt.Errorf("opening the log: %w", err), p.outbox.close())
	}
	if err := p.putTrustedRoot(min(at.Leaves, p.log().Published().Size)); err != nil {
		return nil, errors.Join(fmt.Errorf("opening the log: %w", err), p.outbox.close())
	}
	p.opened = p.log().Size()
	p.log().UseJournal()
	return p, nil
}

func (p *Publisher) log() *tlog.Log { return p.tiles }

// reopen opens the log again if the error says that a write to it has failed.
func (p *Publisher) reopen(err error) {
	if !errors.Is(err, tlog.ErrReopen) {
		return
	}
	if err := p.log().Reopen(); err != nil {
		p.config.Log.Error("opening the log again", "error", err)
	}
}

// Take stores the log items that one applied Raft entry has produced. It must be called in entry order, with the state
// locked. It returns at once unless the disk is far behind.
func (p *Publisher) Take(a raftfsm.Applied) { p.outbox.take(a) }

// Durable returns once everything up to the entry at index is on disk. Raft may delete an
// entry only after that.
func (p *Publisher) Durable(index uint64) error { return p.outbox.durable(index) }

// Close writes what is queued and closes the files.
func (p *Publisher) Close() error {
	if err := p.log().Flush(); err != nil {
		p.config.Log.Warn("the transparency log's journal stays, and the next start replays it", "error", err)
	}
	return p.outbox.close()
}

// Run publishes until ctx ends.
func (p *Publisher) Run(ctx context.Context) {
	var loops sync.WaitGroup
	loops.Go(func() { p.logItems(ctx) })
	loops.Go(func() { p.publishEpochs(ctx) })
	loops.Go(func() { p.signCheckpoints(ctx) })
	loops.Go(func() { p.publishStatusLists(ctx) })
	loops.Go(func() { p.packHistory(ctx) })
	loops.Wait()
}

// logItems appends the items of the outbox to the log, in order, until ctx ends.
func (p *Publisher) logItems(ctx context.Context) {
	for {
		n, onlyBrief, err := p.logBatch(ctx)
		p.noteStall(err)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			p.config.Log.Warn("logging waits", "error", err)
			p.reopen(err)
			if !retry.Pause(ctx, retryPause) {
				return
			}
		case n == 0:
			select {
			case <-p.outbox.news:
			case <-ctx.Done():
				return
			}
		case onlyBrief:
			p.linger(ctx)
		}
	}
}

// linger waits briefly for more builds, because an append and its checkpoint cost the same for one build as for many.
// It returns early if somebody waits for the log.
func (p *Publisher) linger(ctx context.Context) { retry.PauseOr(ctx, briefPause, p.wanted) }

// hurry ends the pause in linger, if there is one. Code that waits for the log calls it each time it polls.
func (p *Publisher) hurry() { retry.Wake(p.wanted) }

// logBatch appends the next items of the outbox to the transparency log, and returns how many it appended. onlyBrief is
// true if no item is left waiting, and each appended item was a very short build or a shift (one build of many short
// actions). The caller may then pause for longer; see briefPause. After a crash the same leaves are appended again,
// which changes nothing.
func (p *Publisher) logBatch(ctx context.Context) (items int, onlyBrief bool, err error) {
	onlyBrief = true
	at := p.outbox.position()
	to := at
	var leaves [][]byte
	var builds []LoggedBuild
	var beside []tlog.File
	besideBytes := 0
	for items < maxBatchItems && besideBytes < maxBatchFileBytes && to.Logged < at.Items {
		item, err := p.outbox.item(to.Logged)
		if err != nil {
			return 0, false, err
		}
		if item == nil && items == 0 {
			// This node was away when the item came, and later got a snapshot instead.
			return 1, false, p.catchUp(ctx, at)
		}
		if item == nil {
			break
		}
		d, err := p.derive(ctx, item, to.Key)
		if (errors.Is(err, cas.ErrNotFound) || errors.Is(err, errNoCopy)) && items == 0 {
			// This node joined later, or its store was lost: a sweep never deletes blobs
			// that leaves are derived from. Peers that have logged the item have its leaves.
			if missed := p.catchUp(ctx, at); missed != nil {
				return 0, false, fmt.Errorf("item %d: %w", to.Logged, errors.Join(err, missed))
			}
			return 1, false, nil
		}
		if err != nil && items == 0 {
			return 0, false, fmt.Errorf("item %d: %w", to.Logged, err)
		}
		if err != nil {
			break // append the items before it first, then try this one again
		}
		beside = append(beside, d.files...)
		for _, f := range d.files {
			besideBytes += len(f.Content)
		}
		if d.place != nil {
			d.place.First = to.Leaves
			builds = append(builds, LoggedBuild{to.Logged, d.build, *d.place})
		}
		leaves = append(leaves, d.leaves...)
		to.Logged, to.Leaves, to.Key = to.Logged+1, to.Leaves+uint64(len(d.leaves)), d.keyAfter(to.Key)
		items++
		onlyBrief = onlyBrief && d.brief
	}
	if items == 0 {
		return 0, false, nil
	}
	if err := p.log().AppendWithFiles(at.Leaves, leaves, beside); err != nil {
		return 0, false, err
	}
	return items, onlyBrief && to.Logged == at.Items, p.advance(to, at.Leaves, leaves, builds)
}

// advance records the log's new position, and requests a new checkpoint.
func (p *Publisher) advance(to position, first uint64, leaves [][]byte, builds []LoggedBuild) error {
	defer retry.Wake(p.grown) // also if only the commit has failed
	return p.outbox.recordLogged(to, first, leaves, builds)
}

var errNoCopy = errors.New("this node has no copy of the cluster's current key")

// clusterSigner returns this node's copy of the cluster's key with this public part.
func (p *Publisher) clusterSigner(pkix []byte) (*keys.Signer, error) {
	for _, s := range p.config.Cluster {
		if bytes.Equal(s.Public, pkix) {
			return s, nil
		}
	}
	return nil, fmt.Errorf("the cluster's key has changed to %s, but %w; in the node's configuration, set cluster_key or next_cluster_key to the path of that key's file", keys.Fingerprint(keys.ID(pkix)), errNoCopy)
}

// transcriptBytes returns a transcript from this node's outbox or from a peer. It checks
// the digest.
func (p *Publisher) transcriptBytes(ctx context.Context, digest ID) ([]byte, error) {
	raw, err := p.outbox.transcript(digest)
	if err != nil || len(raw) > 0 {
		return raw, err
	}
	return p.readPeers(ctx, logleaves.TranscriptPath(digest), build.MaxTranscriptBytes, func(raw []byte) error {
		_, err := build.ReadTranscript(raw, digest)
		return err
	})
}

// readPeers asks one peer after the other for a file of the log, until one returns a file
// that check accepts.
func (p *Publisher) readPeers(ctx context.Context, path string, limit int64, check func([]byte) error) ([]byte, error) {
	errs := []error{fmt.Errorf("this node does not have %s, and no peer sent it", path)}
	for _, m := range p.peers() {
		call, cancel := context.WithTimeout(ctx, peerTimeout)
		raw, err := p.config.Peers.ReadLog(call, m.ID, path, limit)
		cancel()
		if err == nil {
			err = check(raw)
		}
		if err == nil {
			return raw, nil
		}
		errs = append(errs, fmt.Errorf("%s: %w", m.Name, err))
	}
	return nil, errors.Join(errs...)
}
