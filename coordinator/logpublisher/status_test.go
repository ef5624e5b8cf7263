package logpublisher

import (
	"testing"

	"gavel/verify/logleaves"
)

// A client saves the status list as soon as a checkpoint covers its build, even the farm's first.
func TestAStatusListComesBeforeTheFirstCheckpoint(t *testing.T) {
	f := newFarm(t)
	w := f.world
	n := f.open(0, t.TempDir()) // it does not run, so nothing else makes a list
	defer func() { check(t, n.Close()) }()
	applied := 0
	for len(w.Applied[applied].Items) == 0 {
		applied++
	}
	n.apply(w, 0, applied+1)
	f.start(1, t.TempDir()).apply(w, 0, applied+1)
	check(t, n.outbox.durable(w.Entries[applied].Index))
	_, _, err := n.logBatch(t.Context())
	check(t, err)
	check(t, n.checkpoint(t.Context()))
	if _, err := n.ReadFile(logleaves.StatusPath, logleaves.MaxStatusBytes); err != nil || n.log().Published().Size == 0 {
		t.Errorf("with a checkpoint of %d leaves: %v", n.log().Published().Size, err)
	}
}
