package logpublisher

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"gavel/cas"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// lossy has no manifest until they are stored again.
type lossy struct {
	Blobs
	stored atomic.Bool
}

func (l *lossy) Manifest(ctx context.Context, requester ID, d cas.Digest) (*build.Manifest, error) {
	if !l.stored.Load() {
		return nil, cas.NotFound(d)
	}
	return l.Blobs.Manifest(ctx, requester, d)
}

// The survivor of a recovery lacked a blob that only the lost coordinators had. Its log waited for ever, and
// gavel cluster status showed no fault.
func TestALogThatWaitsForALostBlobSaysSo(t *testing.T) {
	f := newFarm(t)
	n, store := f.open(0, t.TempDir()), &lossy{Blobs: f.blobs}
	n.config.Blobs = store
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { n.logItems(ctx) })
	defer func() { cancel(); running.Wait(); check(t, n.Close()) }()
	for i := 0; n.stalled.Load() == nil; i++ {
		n.apply(f.world, i, i+1)
		var items uint64
		n.fsm.Read(func(s *raftfsm.State) { items = s.Evidence().Items })
		eventually(t, "the log goes on or waits", func() bool { return n.Logged() == items || n.stalled.Load() != nil })
	}

	// The loop owns n.stalled, so the clock is moved in another publisher.
	s, other := *n.stalled.Load(), &Publisher{config: n.config}
	other.noteStall(s.lost)
	if len(other.Faults()) > 0 {
		t.Errorf("peers may still bring the blob, and the node says %q", other.Faults())
	}
	s.since = s.since.Add(-lostTimeout)
	other.stalled.Store(&s)
	other.noteStall(s.lost)
	said := strings.Join(other.Faults(), "")
	for _, want := range []string{"lacks the manifest of the result of build", `Ask the account "`, "gavel submit", "gavel restore"} {
		if !strings.Contains(said, want) {
			t.Errorf("%q is not in %q", want, said)
		}
	}

	store.stored.Store(true)
	eventually(t, "the log has the build, and no fault", func() bool {
		at, err := n.outbox.place(s.lost.build)
		return err == nil && at != nil && at.Summary && n.stalled.Load() == nil
	})
}
