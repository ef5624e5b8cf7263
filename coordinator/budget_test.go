package coordinator

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	"gavel/cas"
	"gavel/coordinator/storage"
	"gavel/internal/testkit/longtest"
	"gavel/raftfsm/build"
)

// The index was deleted, and the time at which it had been complete stayed. So a full store evicted its evidence.
func TestAFullStoreEvictsNothingUntilANewIndexHasCaughtUp(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := newCluster(t, 2)
	config := c.configs[0]
	config.StoreSize, config.Mirror = "32MiB", true
	c.configs[1].Mirror, c.configs[1].Store = true, config.Store+"-2"
	known := filepath.Join(config.Dir, knownName)
	check(t, os.MkdirAll(config.Dir, 0o700))
	check(t, os.WriteFile(known, nil, 0o600))
	n, err := start(t.Context(), config, c.in.orMachine(), new(findings))
	check(t, err)
	defer func() { check(t, n.stop()) }()
	if exists(known) {
		t.Error("a crash during the rebuild would leave the old time")
	}
	content := make([]byte, 30<<20)
	d, s := cas.Of(content), n.stores
	check(t, s.here.blobs.Put(cas.Routine(t.Context(), cas.LastUses{d.String(): time.Now().Add(-24 * time.Hour)}), d, bytes.NewReader(content)))
	if _, err := s.evictor.Collect(t.Context(), true); err != nil || !s.here.blobs.Has(d) {
		t.Fatalf("the blob is evicted before the node has caught up: %v", err)
	}
	c.start(1)
	eventually(t, "the blob is evicted", func() bool {
		_, err := s.evictor.Collect(t.Context(), true)
		return err == nil && !s.here.blobs.Has(d)
	})
}

// During an upgrade no log went for room, so new logs were dropped in spite of "retain_logs".
func TestLogsFollowTheOwnKeyWhileTheRetentionIsUnknown(t *testing.T) {
	for key, want := range map[string]bool{"": true, "forever": true, "30d": false} {
		n := &node{config: Config{RetainLogs: key}}
		s := &stores{dir: t.TempDir(), keeper: storage.NewKeeper(build.ID{}, build.Periods{}, nil)}
		check(t, n.openBudget(s))
		if got := s.budget.Config().KeepsLogs(); got != want {
			t.Errorf("with the key %q logs stay: %v", key, got)
		}
		if !n.config.keepsLogs(storage.Periods{Known: true}) {
			t.Errorf("the key %q overrides the farm's", key)
		}
	}
}
