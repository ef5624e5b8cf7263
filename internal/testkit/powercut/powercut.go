// Package powercut shows what a power cut would leave. Disk is a file system in memory for an engine, with a cut before
// any write. Tree does the same for real files, whose syncs WatchSyncs reports. Neither fails a write. Both hold every
// cut in memory, so they suit only little data.
package powercut

import (
	"math/rand/v2"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// Cut is what a power cut has left.
type Cut struct {
	FS        *vfs.MemFS
	Confirmed int // how often Confirm was called before
}

// Disk takes two cuts before each call that changes it: one loses all that was not synced, and one a random half.
type Disk struct {
	vfs.FS
	memory *vfs.MemFS

	mu        sync.Mutex // guards what follows
	random    *rand.Rand
	confirmed int
	cuts      []Cut
}

// New returns an empty disk.
func New(seed uint64) *Disk {
	d := &Disk{memory: vfs.NewCrashableMem(), random: rand.New(rand.NewPCG(seed, 0))}
	d.FS = errorfs.Wrap(d.memory, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite && op.Kind != errorfs.OpFileClose {
			d.cut()
		}
		return nil
	}))
	return d
}

func (d *Disk) cut() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, percent := range []int{0, 50} {
		d.cuts = append(d.cuts, Cut{d.memory.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: d.random}), d.confirmed})
	}
}

// Confirm counts something that the code under test has called durable.
func (d *Disk) Confirm() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.confirmed++
}

// Cuts returns all cuts, with those of this moment.
func (d *Disk) Cuts() []Cut {
	d.cut()
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.cuts
}
