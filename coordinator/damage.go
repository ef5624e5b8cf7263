package coordinator

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"gavel/coordinator/boltcheck"
	"gavel/coordinator/consensus"
	"gavel/coordinator/logpublisher"
	"gavel/coordinator/selfcheck"
	"gavel/internal/base/dataformat"
	"gavel/internal/base/durable"
	"gavel/internal/base/retry"
	"gavel/internal/node/diskbudget"
	"gavel/internal/store/kv"
	"gavel/raftfsm"
)

// A node sets a damaged file aside only after a peer has said that its own data is whole. Otherwise the node does not
// start, and changes nothing. So a farm whose coordinators are all damaged keeps all that it has.

const (
	// asideName is the directory for damaged files, in the node's directory and in its store.
	asideName = diskbudget.DamagedDir
	// incompleteName is an empty marker file in the directory for damaged files. It exists until the peers' copies of those
	// files have arrived.
	incompleteName = "incomplete"
	// replacedName is the directory in which a store without a size limit keeps its most recent damaged database.
	replacedName  = "replaced"
	restoreAdvice = "restore a backup with `gavel restore`"
)

// losses records which data a running node may be missing because of damage. Reading its fields never waits for a disk.
type losses struct {
	store   atomic.Bool // a damaged engine is set aside
	records atomic.Bool // the transparency log or the archive is being copied
	answers atomic.Bool // a damaged answers.db is set aside
}

// damaged reports whether the node's store, transparency log or archive may be incomplete, so that peers cannot rely on
// it as a source of copies.
func (n *node) damaged() bool {
	return n.losses.store.Load() || n.losses.records.Load() || n.stores.here.db.Damage() != nil
}

// damages describes the damage that is not repaired yet.
func (n *node) damages() []string {
	all := n.scrubber.faults()
	if d := n.stores.here.db.Damage(); d != nil {
		all = append(all, fmt.Sprintf("%v. It waits for a coordinator with a whole store; if there is none, %s", d, restoreAdvice))
	}
	if n.losses.store.Load() {
		all = append(all, fmt.Sprintf("its store was damaged, and it copies the others'. The directory %s stays until all of them run and are whole. If another store was damaged too, it stays until you delete it", filepath.Join(n.stores.dir, asideName)))
	}
	if n.losses.records.Load() {
		all = append(all, "it copies the transparency log and the archive of builds from the others")
	}
	if n.losses.answers.Load() {
		all = append(all, fmt.Sprintf("its record of cache hits was damaged, so gavel confirm cannot list earlier ones. Delete %s to end this message", n.config.damagedPath(n.config.answersFile())))
	}
	if n.members.raft.Load().Health().Owing {
		all = append(all, "it has dropped a part of Raft's log, and waits for the leader to send it again")
	}
	return all
}

// noteDamage counts and logs damage.
func (n *node) noteDamage(damage error) {
	n.found.damaged.Add(1)
	n.log.Error("this coordinator has found damage", "what", damage)
}

func hasWholePeer(s selfcheck.Survey) bool { return s.Whole > 0 }

// awaitPeers waits until there are enough healthy peers to repair the given damage. The callback `enough` decides that
// from the peers' answers. If the node has no peers, or the wait exceeds peersTimeout, awaitPeers returns an error,
// and the node must not start.
func (n *node) awaitPeers(ctx context.Context, damage error, enough func(selfcheck.Survey) bool) error {
	n.noteDamage(damage)
	if !n.hasOtherMember() {
		return fmt.Errorf("%w. No other coordinator has a copy, and nothing was changed: %s", damage, restoreAdvice)
	}
	n.starting.setStep("it has found damage, and waits for the other coordinators")
	for began := time.Now(); !enough(selfcheck.Ask(ctx, n.links.Set)); {
		if !retry.Pause(ctx, membersPause) || time.Since(began) > peersTimeout {
			return fmt.Errorf("%w. Too few other coordinators run and are whole, and nothing was changed: start them first, or %s", damage, restoreAdvice)
		}
	}
	return nil
}

// markIncomplete writes the marker file that says that dir is incomplete. Call it before damaged files are moved aside.
func markIncomplete(dir string) error {
	aside := filepath.Join(dir, asideName)
	return errors.Join(os.MkdirAll(aside, 0o700), durable.File{}.Write(filepath.Join(aside, incompleteName), nil), durable.SyncDir(dir))
}

// setAsideDamaged waits for a healthy peer, and then moves the given files out of the way. It does nothing if damage is nil.
// copyRecords later copies their contents from the peers.
func (n *node) setAsideDamaged(ctx context.Context, damage error, paths ...string) error {
	if damage == nil {
		return nil
	}
	if err := n.awaitPeers(ctx, damage, hasWholePeer); err != nil {
		return err
	}
	return n.config.setAside(paths...)
}

// checkFiles checks the node's bbolt files before they are opened.
func (n *node) checkFiles(ctx context.Context) error {
	c := &n.config
	n.starting.setStep("it checks its files")
	if damage := boltcheck.File(c.lineageFile(), false); damage != nil {
		n.noteDamage(damage)
		if err := os.Remove(c.lineageFile()); err != nil {
			return err
		}
	}
	logged := exists(filepath.Join(logpublisher.LogDir(c.Dir), "sealed"))
	if err := n.setAsideDamaged(ctx, boltcheck.File(c.archiveFile(), logged), c.archiveFile()); err != nil {
		return err
	}
	if err := n.setAsideDamaged(ctx, boltcheck.File(c.outboxFile(), logged), c.evidenceFiles()...); err != nil {
		return err
	}
	damage := boltcheck.File(c.answersFile(), false)
	if damage != nil && !n.hasOtherMember() {
		n.noteDamage(damage)
		return fmt.Errorf("%w. Nothing was changed: delete that file to start without it. `gavel confirm` then cannot list earlier cache hits", damage)
	}
	if err := n.setAsideDamaged(ctx, damage, c.answersFile()); err != nil {
		return err
	}
	damage = boltcheck.File(filepath.Join(c.raftDir(), "raft.db"), n.in.OpenDisk == nil && exists(filepath.Join(c.raftDir(), "snapshots")))
	if damage == nil {
		return nil
	}
	var last selfcheck.Survey
	if err := n.awaitPeers(ctx, damage, func(s selfcheck.Survey) bool { last = s; return s.Terms == s.Others }); err != nil {
		return err
	}
	if last.Others < 2 {
		return fmt.Errorf("%w. The other coordinator is no majority, and nothing was changed: run `gavel cluster recover` there", damage)
	}
	return consensus.ReplaceLog(c.raftDir(), last.Term)
}

// copyRecords copies the archive and waits for the transparency log, if one of them was set aside.
func (n *node) copyRecords() {
	c := &n.config
	mark, answers, copyArchive := c.damagedPath(incompleteName), c.damagedPath(c.answersFile()), n.archiveCopier()
	n.losses.records.Store(exists(mark))
	n.losses.answers.Store(exists(answers))
	n.startLoop(func(ctx context.Context) {
		for (n.losses.records.Load() || n.losses.answers.Load()) && retry.Pause(ctx, membersRest) {
			n.losses.answers.Store(exists(answers))
			if !n.losses.records.Load() || !n.catchUp.reached.Load() {
				continue
			}
			var items uint64
			n.fsm.Read(func(s *raftfsm.State) { items = s.Evidence().Items })
			_ = n.evidence.CaughtUp() // makes the log ask for them; it would also wait for the end of the epoch
			if copyArchive(ctx) == nil && n.evidence.Logged() >= items {
				_ = os.Remove(mark) // or the next round does
			}
			n.losses.records.Store(exists(mark))
		}
	})
}

// openEngine opens a store's key-value database, the engine. If the database is damaged, openEngine replaces it with an
// empty one, which repairStore fills from the peers.
func (n *node) openEngine(ctx context.Context, store string) (db *kv.DB, err error) {
	dir, aside := dataformat.Engine(store), filepath.Join(store, asideName)
	n.starting.setStep("it checks its store")
	defer func() { n.found.opened.Store(db) }()
	damage := n.found.engine.Swap(nil)
	if !exists(dir) && exists(dataformat.Files(store, "kept")) && !exists(filepath.Join(aside, incompleteName)) {
		damage = &kv.Damage{Path: dir, Why: errors.New("it is missing")}
	}
	if damage == nil {
		if db, err = kv.Open(dir, kv.Options{Log: n.log, Synced: n.in.Synced}); !errors.As(err, &damage) {
			return db, err
		}
	}
	if err := n.awaitPeers(ctx, damage, hasWholePeer); err != nil {
		return nil, err
	}
	if err = markIncomplete(store); err == nil && exists(dir) {
		err = errors.Join(os.Rename(dir, filepath.Join(aside, fmt.Sprint("engine-", time.Now().UnixMilli()))), durable.SyncDir(aside))
	}
	if err != nil {
		return nil, fmt.Errorf("%w; setting it aside: %w", damage, err)
	}
	return kv.Open(dir, kv.Options{Log: n.log, Synced: n.in.Synced})
}

// repairStore starts the loop that repairs the store. While a damaged database is set aside, the loop copies the peers'
// stores. If the database in use turns out to be damaged, the loop restarts the node. Call repairStore before the node
// serves.
func (n *node) repairStore() {
	s, aside := n.stores, filepath.Join(n.stores.dir, asideName)
	n.losses.store.Store(exists(aside))
	if exists(filepath.Join(aside, incompleteName)) {
		s.mirror.Emptied()
	}
	n.startLoop(func(ctx context.Context) {
		trouble, noted := n.warner("the store is not copied from the other coordinators yet"), false
		var next time.Time
		for retry.Pause(ctx, membersRest) {
			if damage := s.here.db.Damage(); damage != nil && hasWholePeer(selfcheck.Ask(ctx, n.links.Set)) {
				select {
				case n.failed <- damage:
				case <-ctx.Done():
				}
				return
			} else if damage != nil && !noted {
				n.noteDamage(damage)
				noted = true
			}
			if began := time.Now(); n.losses.store.Load() && began.After(next) {
				trouble(n.refill(ctx, aside))
				n.losses.store.Store(exists(aside))
				next = time.Now().Add(refillRests * time.Since(began))
			}
		}
	})
}

// refill copies the peers' stores once, to replace what was in a damaged database. That database has been moved to the
// directory `aside`.
//
// If all peers are undamaged and have been copied, refill deletes the damaged database, because every confirmed write
// also went to another member. But if this node's store has no size limit, refill keeps the database. The peers may
// have evicted blobs that this node would have kept.
func (n *node) refill(ctx context.Context, aside string) error {
	s := n.stores
	peers := selfcheck.Ask(ctx, n.links.Set)
	all, err := s.mirror.Refill(ctx)
	if err != nil {
		return err
	}
	if err := os.RemoveAll(filepath.Join(aside, incompleteName)); err != nil || !all || peers.Others == 0 || peers.Whole < peers.Others {
		return err
	}
	if s.budget.Config().Bytes > 0 {
		n.log.Info("the store is whole again")
		return os.RemoveAll(aside)
	}
	kept := filepath.Join(s.dir, replacedName)
	n.log.Info("the store has all that the others have. You may delete its damaged engine", "dir", kept)
	return errors.Join(os.RemoveAll(kept), os.Rename(aside, kept))
}
