package coordinator

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"gavel/cas"
	"gavel/cas/disk"
	"gavel/internal/base/dataformat"
	"gavel/internal/node/daemon"
	"gavel/internal/store/kv"
	"gavel/internal/testkit/longtest"
)

var keptBlob = []byte("a blob that every store has")

// withKept opens the kept blobs of a stopped node.
func withKept(t *testing.T, c *Config, use func(*disk.Store)) {
	db, err := kv.Open(dataformat.Engine(c.StoreDir()), kv.Options{})
	check(t, err)
	kept, err := disk.OpenIn(db, kv.KeptBlobs, dataformat.Files(c.StoreDir(), "kept"), disk.Options{})
	check(t, err)
	use(kept)
	check(t, errors.Join(kept.Close(), db.Close()))
}

// filledCluster has three stores with keptBlob in a table. flip damages such a table.
func filledCluster(t *testing.T) (c *cluster, flip func(node int) (table string)) {
	c = newCluster(t, 3)
	c.own(c.configs[0].Store)
	for i := range c.configs {
		c.own(c.configs[i].StoreDir())
		withKept(t, &c.configs[i], func(s *disk.Store) { check(t, s.Put(t.Context(), cas.Of(keptBlob), bytes.NewReader(keptBlob))) })
	}
	return c, func(node int) string {
		tables, _ := filepath.Glob(filepath.Join(dataformat.Engine(c.configs[node].StoreDir()), "*.sst"))
		f, err := os.OpenFile(tables[0], os.O_WRONLY, 0)
		check(t, err)
		_, err = f.WriteAt([]byte("rot"), 10)
		check(t, errors.Join(err, f.Close()))
		return tables[0]
	}
}

func TestAnEngineThatRotsWhileItRunsIsCopiedAgain(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c, flip := filledCluster(t)
	started := make(chan bool, 2)
	c.configs[0].Host.Tell = func(_ daemon.Condition, sentence string) {
		if sentence == "it has started" {
			started <- true
		}
	}
	c.start(0) // its scrub waits for the others
	<-started
	flip(0)
	c.start(1)
	c.start(2)
	eventually(t, "it has started again", func() bool { return len(started) > 0 })
	eventually(t, "it has the copy", func() bool { return !exists(filepath.Join(c.configs[0].StoreDir(), asideName)) })
	if kept, _ := filepath.Glob(filepath.Join(c.configs[0].StoreDir(), replacedName, "engine-*")); len(kept) != 1 {
		t.Errorf("a store without a size has kept the engines %q, want one", kept)
	}
	c.stops[0]()
	withKept(t, &c.configs[0], func(s *disk.Store) {
		if _, err := cas.ReadAll(t.Context(), s, cas.Of(keptBlob)); err != nil {
			t.Error(err)
		}
	})
}

func TestIfAllAreDamagedNoneChangesAnything(t *testing.T) {
	t.Parallel()
	c, flip := filledCluster(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second) // in place of peersTimeout
	defer cancel()
	var all sync.WaitGroup
	for i, config := range c.configs {
		table := flip(i)
		all.Go(func() {
			if err := Run(ctx, config, Surroundings{}); err == nil || !strings.Contains(err.Error(), table) || !strings.Contains(err.Error(), "gavel restore") || !exists(table) {
				t.Errorf("node %d ends with %v", i, err)
			}
		})
	}
	all.Wait()
}

func TestALoneNodeSaysToDeleteItsDamagedAnswers(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1).configs[0]
	check(t, os.MkdirAll(c.Dir, 0o700))
	check(t, os.WriteFile(c.answersFile(), bytes.Repeat([]byte("rot"), 9000), 0o600))
	if err := Run(t.Context(), c, Surroundings{}); err == nil || !strings.Contains(err.Error(), c.answersFile()) || !strings.Contains(err.Error(), "delete that file") || !exists(c.answersFile()) {
		t.Errorf("the node ends with %v", err)
	}
}

func TestTwoDamagedEnginesAreCopiedAndStay(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c, flip := filledCluster(t)
	flip(0)
	flip(1)
	for i := range c.configs {
		c.start(i)
	}
	for i := range 2 {
		c.ready(i)
		aside := filepath.Join(c.configs[i].StoreDir(), asideName)
		eventually(t, "it has the copy", func() bool { return !exists(filepath.Join(aside, incompleteName)) })
	}
	for i := range 2 {
		c.stops[i]()
		if tables, _ := filepath.Glob(filepath.Join(c.configs[i].StoreDir(), asideName, "*", "*.sst")); len(tables) == 0 {
			t.Errorf("node %d has deleted its damaged engine", i)
		}
		withKept(t, &c.configs[i], func(s *disk.Store) {
			if !s.Has(cas.Of(keptBlob)) {
				t.Errorf("node %d lacks the blob", i)
			}
		})
	}
}
