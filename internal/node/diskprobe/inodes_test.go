//go:build linux

package diskprobe

import (
	"strings"
	"testing"

	"gavel/internal/testkit/faults"
	"gavel/internal/testkit/machineneeds"
)

func TestADiskWithoutInodesIsFull(t *testing.T) {
	machineneeds.Root(t)
	if err := (&Probe{Dir: faults.DiskWithInodes(t, 0), Spare: WorkerSpare}).Check(); err != nil {
		t.Errorf("a disk that reports no inodes: %v", err)
	}
	dir := faults.DiskWithInodes(t, 800)
	for _, c := range []struct {
		free  int64
		spare uint64
		full  bool
	}{{100, WorkerSpare, false}, {99, WorkerSpare, true}, {1, 0, false}, {0, 0, true}} {
		faults.LeaveInodes(t, dir, c.free)
		err := (&Probe{Dir: dir, Spare: c.spare}).Check()
		if (err != nil) != c.full || c.full && !strings.Contains(err.Error(), " inodes") {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
