package coordinator

import (
	"context"
	"path/filepath"
	"sync"
	"time"

	"gavel/coordinator/farmtasks"
	"gavel/coordinator/members"
	"gavel/coordinator/storage"
	"gavel/internal/base/retry"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// askRetentionEvery is how often a node that already knows the farm's retention periods asks its peers for them again.
// It also asks before each sweep. Nodes ask only while the farm's rules are older than build.RuleRetention.
const askRetentionEvery = 10 * time.Second

// retentionKeys returns the retention periods that this node's configuration requests.
func (c *Config) retentionKeys() (build.Periods, error) {
	return storage.ParseKeys(c.Retain, c.RetainProofs, c.RetainLogs, c.StoreLease)
}

// retentionFile returns the path of the node's copy of the farm's retention periods. The file is outside the store, so
// it survives the loss of the store.
func (c *Config) retentionFile() string { return filepath.Join(c.Dir, "retention") }

// retained returns the farm's retention periods. They can change while the node runs, so call retained at each use. It
// takes no lock.
func (s *stores) retained() storage.Periods { return s.keeper.Now() }

// mirroredRetained returns the retention period of the named mirrored store, such as "blobs" or "logs". It is used as
// mirror.Mirror.Retain.
func (s *stores) mirroredRetained(mirrored string) time.Duration {
	p := s.retained()
	switch mirrored {
	case "blobs", "names", "actions", "assets":
		return p.Blobs
	case "jobs":
		return p.Proofs
	case "logs":
		return p.Logs
	}
	return 0
}

// everyMember returns this node and its peers.
func (n *node) everyMember() []members.Member {
	self, others := n.links.Now()
	all := []members.Member{self}
	for _, p := range others {
		all = append(all, p.Member)
	}
	return all
}

// learnRetention proposes this node's retention settings if the farm does not have them yet, and updates
// stores.retained. Under rules older than build.RuleRetention it asks the peers instead, but only if ask is true. The
// node must have caught up since its start.
func (n *node) learnRetention(ctx context.Context, duties *farmtasks.Duties, ask bool) error {
	var agreed build.Retention
	var ruled bool
	read := func(s *raftfsm.State) { agreed, ruled = s.Retention(), s.Rules().Has(build.RuleRetention) }
	n.fsm.Read(read)
	if ruled {
		statement, err := n.stores.keeper.Follow(agreed)
		if statement == nil {
			return err
		}
		if err := duties.Retain(ctx, statement); err != nil {
			return err
		}
		n.fsm.Read(read)
		_, err = n.stores.keeper.Follow(agreed)
		return err
	}
	if !ask {
		return nil
	}
	var mu sync.Mutex
	var calls sync.WaitGroup
	records := map[build.ID][]byte{}
	for _, p := range n.links.Others() {
		calls.Go(func() {
			answer, _ := n.members.introduceTo(ctx, p) // a silent peer has no record
			mu.Lock()
			defer mu.Unlock()
			records[p.ID] = answer.GetRetention()
		})
	}
	calls.Wait()
	return n.stores.keeper.Hear(records)
}

// startRetentionLoop starts the loop that keeps stores.retained up to date and logs each change. It also sets
// n.currentRetention.
func (n *node) startRetentionLoop(duties *farmtasks.Duties) {
	n.currentRetention = func(ctx context.Context) error {
		if !n.catchUp.reached.Load() {
			return errBehind
		}
		n.followLeader(ctx)
		return n.learnRetention(ctx, duties, true)
	}
	n.addCandidateCopy("the farm's retention", n.currentRetention)
	n.startLoop(func(ctx context.Context) {
		trouble := n.warner("cannot agree on the farm's retention yet")
		var asked time.Time
		var logged storage.Periods
		for wait := membersPause; retry.Pause(ctx, wait); {
			if !n.catchUp.reached.Load() {
				continue
			}
			ask := !logged.Known || time.Since(asked) > askRetentionEvery
			wait = membersRest
			if ask {
				asked = time.Now()
			}
			err := n.learnRetention(ctx, duties, ask)
			if ctx.Err() == nil {
				trouble(err)
			}
			if now := n.stores.retained(); now != logged {
				logged = now
				n.stores.here.blobs.SetRecordUse(n.stores.recordUseInterval())
				n.log.Info("applies the farm's retention", "periods", now.Texts(), "all members have stated theirs", now.Known)
			}
		}
	})
}
