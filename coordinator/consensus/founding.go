package consensus

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"gavel/internal/base/retry"
)

// A node must not lose its votes and the entries that it confirmed, because others have counted them.
// A node with an empty directory is either new or has lost everything, and only its peers can tell the
// two cases apart. A new cluster therefore starts in three stages. Before the last stage no member
// votes, is counted or follows a leader:
//
//	blank    the node has no data, and asks every peer for its stage
//	pledged  every peer has answered, and none has taken part in an election, so there is no
//	         cluster yet. This stage is on disk, and the node never returns to blank
//	founded  every peer has pledged too
//
// So the first election happens after the last pledge. If a peer of a blank node has taken
// part in an election, the blank node has lost its disk. This is detected as long as one
// other node still has its disk. The stages cost no extra time, because the key generation
// needs every coordinator anyway.
const (
	stageFounded = 0 // also the value read if no stage is stored, as in clusters of earlier releases
	stageBlank   = 1
	stagePledged = 2
)

// foundingKey is the key of the stage in the stable store.
var foundingKey = []byte("GavelFounding")

// ErrForgotten means that this node has taken part in the cluster and has lost its
// directory or the log in it.
var ErrForgotten = errors.New("this coordinator has taken part in the cluster before, but its Raft log is missing. The coordinator does not start, because it " +
	"could vote a second time, and commands that the farm has acknowledged would be lost. The other coordinators go on " +
	"without it. To replace it, see \"A coordinator lost its disk\" in docs/guides/operating/TROUBLE.md")

// errFounding is the answer to raft's messages before the cluster is founded.
var errFounding = errors.New("the cluster is not founded yet, because some members have not started")

// founding takes a node through the stages in which a new cluster starts: stageBlank, stagePledged and stageFounded.
// Only one goroutine at a time may call the methods ask and advance.
type founding struct {
	config *Config
	self   Peer
	peers  []Peer // the others
	bolt   raft.StableStore
	log    hclog.Logger
	stage  atomic.Uint64
	said   string // the last logged list of missing members

	mu    sync.Mutex
	heard map[string]uint64 // the highest answer of each peer, by name; guarded by mu
}

func newFounding(c *Config, bolt raft.StableStore) (*founding, error) {
	f := &founding{config: c, bolt: bolt, log: c.Log, heard: make(map[string]uint64)}
	for _, p := range c.Peers {
		if p.Name == c.Name {
			f.self = p
		} else {
			f.peers = append(f.peers, p)
		}
	}
	stage, err := bolt.GetUint64(foundingKey)
	if err != nil && !errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return nil, fmt.Errorf("reading the cluster's founding stage: %w", err)
	}
	f.stage.Store(stage)
	return f, nil
}

// enterBlank starts the founding of the cluster on a node without data, by entering the first stage, stageBlank. A node
// without peers skips all stages and counts as founded at once, because no other node can depend on votes that it may
// have forgotten.
func (f *founding) enterBlank() error {
	if len(f.peers) == 0 {
		return nil
	}
	return f.enter(stageBlank)
}

// enter moves this node to the given stage of founding the cluster. It writes the stage to disk before any peer can see
// it.
func (f *founding) enter(stage uint64) error {
	if err := f.bolt.SetUint64(foundingKey, stage); err != nil {
		return fmt.Errorf("writing the cluster's founding stage: %w", err)
	}
	f.stage.Store(stage)
	return nil
}

func (f *founding) done() bool { return f.stage.Load() == stageFounded }

// These values tell a peer how far a node has got in founding the cluster (see stageBlank). They are sent in the term
// field of a pre-vote response. answerBlank means that the node has no data. answerPledged means that it has agreed to
// found a new cluster. Any higher value is raft's current term, and shows that an election has taken place.
const (
	answerBlank   = 0
	answerPledged = 1
)

// stageAsTerm tells a peer how far this node has got in founding the cluster. The stage is encoded as a number for the
// term field of a Raft message. Once the cluster is founded, the number is at least the real Raft term, so stageAsTerm
// then waits for raft to start.
func (f *founding) stageAsTerm(term func() uint64) uint64 {
	switch f.stage.Load() {
	case stageBlank:
		return answerBlank
	case stagePledged:
		return answerPledged
	}
	return max(answerPledged, term())
}

// isQuestion reports whether m asks for this node's stage. Such a question is a pre-vote request for
// term 0, in which no node can be elected. A node of any release replies with its current term and
// changes no state.
func isQuestion(m *raft.RequestPreVoteRequest) bool { return m.Term == 0 }

// ask asks every peer once. It returns when all have answered or askTimeout is over. Later
// answers are still recorded.
func (f *founding) ask(ctx context.Context, t transport) {
	asked := make(chan struct{}, len(f.peers))
	for _, p := range f.peers {
		go func() {
			h := header()
			h.ID, h.Addr = []byte(f.self.Name), []byte(f.self.RaftAddr)
			var resp raft.RequestPreVoteResponse
			err := t.RequestPreVote(raft.ServerID(p.Name), raft.ServerAddress(p.RaftAddr), &raft.RequestPreVoteRequest{RPCHeader: h}, &resp)
			if err == nil {
				f.hear(p.Name, resp.Term)
			}
			asked <- struct{}{}
		}()
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	for range f.peers {
		select {
		case <-asked:
		case <-ctx.Done():
			return
		}
	}
}

func (f *founding) hear(peer string, term uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.heard[peer] = max(f.heard[peer], term)
}

// advance moves to the next stage of founding the cluster, if the peers' answers allow it. It uses every answer that
// has arrived since this node started, however old. The answers serve to detect that this node has lost votes or
// entries, and any such loss happened before the node started.
func (f *founding) advance() error {
	missing := f.missing()
	blank, led := 0, ""
	f.mu.Lock()
	for name, term := range f.heard {
		switch {
		case term == answerBlank:
			blank++
		case term > answerPledged:
			led = name
		}
	}
	f.mu.Unlock()
	if f.stage.Load() == stageBlank {
		if led != "" {
			return fmt.Errorf("%w (%s has already taken part in an election)", ErrForgotten, led)
		}
		if len(missing) > 0 {
			f.logMissing(missing)
			return nil
		}
		if err := f.enter(stagePledged); err != nil {
			return err
		}
		f.log.Info("every member is there, and there is no cluster yet")
	}
	// A peer takes part in an election only after all members have pledged. So one such peer is enough to show
	// that the cluster is founded.
	if f.stage.Load() == stagePledged && (led != "" || len(missing) == 0 && blank == 0) {
		if err := f.enter(stageFounded); err != nil {
			return err
		}
		f.log.Info("the cluster is founded")
	}
	return nil
}

// missing returns the peers that have not answered yet, in the order of the configuration.
// It returns none once the cluster is founded.
func (f *founding) missing() (names []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, p := range f.peers {
		if _, known := f.heard[p.Name]; !known && !f.done() {
			names = append(names, p.Name)
		}
	}
	return names
}

// logMissing logs the missing members when they change.
func (f *founding) logMissing(missing []string) {
	if names := strings.Join(missing, ", "); names != f.said {
		f.said = names
		f.log.Info("the cluster is founded when every member is there", "missing", names)
	}
}

// pollOnce asks each peer once how far it has got in founding the cluster. It is called before raft runs. If this node
// has lost its disk, the answers usually show that already here.
func (f *founding) pollOnce(t transport) error {
	if f.done() {
		return nil
	}
	f.ask(context.Background(), t)
	return f.advance()
}

// run polls the peers until the cluster is founded, ctx ends, or the answers show that this node has
// lost its disk.
func (f *founding) run(ctx context.Context, t transport) error {
	backoff := retry.Backoff{First: askFirst, Most: maxAsk}
	for !f.done() {
		f.ask(ctx, t)
		if err := f.advance(); err != nil || f.done() {
			return err
		}
		if !backoff.Pause(ctx) {
			return nil
		}
	}
	return nil
}
