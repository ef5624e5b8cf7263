package lineageindex

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
	"gavel/coordinator/logpublisher"
	"gavel/internal/base/retry"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/logleaves"
)

// Log is a coordinator's transparency log. logpublisher.Publisher implements it.
type Log interface {
	// Logged returns the number of items in the log.
	Logged() uint64
	LoggedBuilds(from, to uint64) ([]logpublisher.LoggedBuild, error)
	SettledBuild(id build.ID) (*build.Transcript, error)
	ReadFile(path string, limit int64) ([]byte, error)
}

// follow indexes all log items that are not indexed yet.
func (x *Index) follow(ctx context.Context, log Log, store cas.Opener) error {
	next, err := x.next()
	if err != nil {
		return err
	}
	for end := log.Logged(); next < end && err == nil; {
		next, err = x.addBatch(ctx, log, store, next, end)
	}
	return err
}

// addBatch indexes one batch, starting at the given item. It returns the next item to index.
func (x *Index) addBatch(ctx context.Context, log Log, store cas.Opener, next, end uint64) (_ uint64, err error) {
	x.writing.Lock()
	defer x.writing.Unlock()
	b := x.begin(store)
	for next < end && b.count < batchWrites {
		if next, err = b.addLogged(ctx, log, next, end); err != nil {
			return 0, err
		}
	}
	return next, b.commit(next)
}

// addLogged adds builds from the log items in [from, to) to the batch, and may stop early. It returns the next item to index.
func (b *batch) addLogged(ctx context.Context, log Log, from, to uint64) (next uint64, err error) {
	builds, err := log.LoggedBuilds(from, to)
	if err != nil || len(builds) == 0 {
		return to, err
	}
	for _, l := range builds {
		t, err := b.addFromLog(ctx, log, l.Item, l.Build)
		if err == nil {
			b.addWorkers(t)
			if t.Build.Contest != nil && t.Build.Verdict == build.Refuted {
				err = b.revive(ctx, log, t.Build.Contest.Build)
			}
		}
		if err = errors.Join(err, ctx.Err()); err != nil {
			return 0, fmt.Errorf("build %x: %w", l.Build, err)
		}
		next = l.Item + 1
		if b.count >= batchWrites {
			break
		}
	}
	return next, nil
}

func (b *batch) addFromLog(ctx context.Context, log Log, item uint64, id build.ID) (*build.Transcript, error) {
	t, err := log.SettledBuild(id)
	if t == nil || err != nil {
		return nil, cmp.Or(err, errors.New("its transcript is missing from the log"))
	}
	m, err := loggedManifest(log, &t.Build)
	if err != nil {
		return nil, err
	}
	return t, b.addBuild(ctx, item, t, m)
}

// loggedManifest returns the delivered result of a build, or nil if the log has none.
func loggedManifest(log Log, b *build.Build) (*build.Manifest, error) {
	content, _, delivered := logleaves.DeliveredManifest(b)
	if !delivered {
		return nil, nil
	}
	raw, err := log.ReadFile(logleaves.ManifestPath(content), build.MaxManifestBytes)
	if err != nil {
		return nil, unlessAbsent(err)
	}
	m := new(build.Manifest)
	return m, wire.Decode(raw, m)
}

func unlessAbsent(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// Run keeps the index up to date until ctx ends.
func (s *Server) Run(ctx context.Context) {
	for forgot := time.Now(); ; {
		err := s.Index.follow(ctx, s.Logged, s.Store)
		if err == nil && time.Since(forgot) > forgetPause {
			forgot, err = time.Now(), s.forgetHits()
		}
		if err != nil && ctx.Err() == nil {
			s.Farm.Log.Warn("the file index could not be updated; the coordinator will try again", "error", err)
			retry.Pause(ctx, time.Second) // pause even if queries are waiting for the index
		}
		retry.PauseOr(ctx, batchPause, s.wanted)
		if ctx.Err() != nil {
			return
		}
	}
}

// wake ends the pause of Run.
func (s *Server) wake() { retry.Wake(s.wanted) }

// awaitApplied waits until this coordinator has applied all Raft entries that were committed before the call.
func (q *question) awaitApplied() error {
	if err := q.followLeader(q.ctx); err != nil {
		return status.Errorf(codes.Unavailable, "%s could not catch up with the farm, so it may lack the newest builds: %s", q.Farm.Name, status.Convert(err).Message())
	}
	return nil
}

// catchUp waits until the index has every build that has settled in the farm.
func (q *question) catchUp() error {
	if err := q.awaitApplied(); err != nil {
		return err
	}
	return q.awaitIndex()
}

// indexed waits until the index has every build that has settled in this coordinator's farm state.
func (s *Server) indexed(ctx context.Context, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var items uint64
	awaited := map[build.ID]bool{}
	for first, waits := true, true; waits; first = false { // a settled build enters the log only once it is certified
		if !first && !retry.Pause(ctx, askPause) {
			return status.Errorf(codes.Unavailable, "the coordinators have not signed the newest builds yet: try again later")
		}
		s.Farm.FSM.Read(func(st *raftfsm.State) {
			uncertified := st.Uncertified()
			for i := 0; first && i < len(uncertified); i++ {
				awaited[uncertified[i]] = true
			}
			items, waits = st.Evidence().Items, slices.ContainsFunc(uncertified, func(id build.ID) bool { return awaited[id] })
		})
	}
	for {
		next, err := s.Index.next()
		if err != nil || next >= items {
			return s.publicError(err)
		}
		if s.Logged.Logged() >= items {
			s.wake()
		}
		if !retry.Pause(ctx, askPause) {
			return status.Errorf(codes.Unavailable, "%s has indexed %d of the log's %d items: try again later", s.Farm.Name, next, items)
		}
	}
}
