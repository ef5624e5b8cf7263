package worker

import (
	"strings"
	"testing"

	"gavel/sandbox"
)

func TestRoomFollowsTheDiskWithoutFlapping(t *testing.T) {
	var last uint64
	for _, c := range []struct {
		disk int64
		want uint64
	}{{5000, 1000}, {1000, 1000}, {999, 512}, {1001, 512}, {1250, 1000}, {300, 256}, {255, 128}, {257, 128}, {320, 256}, {-5, 1}} {
		if last = roomWithin(1000, c.disk, last); last != c.want {
			t.Errorf("with a disk of %d the room is %d, want %d", c.disk, last, c.want)
		}
	}
}

// A worker with a small cache won builds that it had to give up, and was fined for each.
func TestNoBidForInputsThatDoNotFit(t *testing.T) {
	b := newBench(t, func(c *Config) { c.CacheBytes = 8 << 20 })
	b.w.measureRoom()
	for size, bids := range map[uint64]bool{8 << 20: true, 8<<20 + 1: false} {
		why, err := b.w.bidder.decide(call{asked: auction("a"), platform: "host", inputBytes: size, slots: 1, reserve: 1 << 40, timeoutMillis: 1000}, new(bidRecord))
		if err != nil || bids != (why == "") || !bids && !strings.Contains(why, "do not fit") {
			t.Errorf("for %d bytes: %q, %v", size, why, err)
		}
	}
}

// copyingRunner is a sandbox before Linux 6.6.
type copyingRunner struct{ sandbox.Runner }

func (copyingRunner) Describe() sandbox.Description { return sandbox.Description{CopiesInputs: true} }

func TestRoomForCopiedInputsFollowsMemory(t *testing.T) {
	b := newBench(t, func(c *Config) { c.CacheBytes, c.MemoryBytes = 64<<20, 16<<20 })
	for runner, want := range map[sandbox.Runner]uint64{b.runner: 64 << 20, copyingRunner{b.runner}: 8 << 20} {
		w := &worker{config: b.config, runner: runner, log: b.w.log}
		if err := w.connect(b.cluster, b.stateDB, nil, b.farm, nil, b.w.executor.attester, nil); err != nil {
			t.Fatal(err)
		}
		w.measureRoom()
		if got := w.room().InputBytes; got != want {
			t.Errorf("%T has room for %d bytes, want %d", runner, got, want)
		}
	}
}

// engineDisk is a sandbox whose engine keeps images on a disk of its own.
type engineDisk struct {
	imageTaker
	free  int64
	known bool
}

func (d *engineDisk) ImageRoom() (int64, bool) { return d.free, d.known }

func TestRoomForImagesFollowsTheEnginesDisk(t *testing.T) {
	b := newBench(t, func(c *Config) { c.ImageBytes = 3 << 30 })
	for disk, want := range map[*engineDisk]uint64{{}: 3 << 30, {free: 9 << 30, known: true}: 3 << 30, {free: 300 << 20, known: true}: 256 << 20} {
		w := &worker{config: b.config, images: &imageFetcher{taker: disk}, log: b.w.log}
		w.measureRoom()
		if got := w.room().ImageBytes; got != want {
			t.Errorf("with %+v the room is %d, want %d", disk, got, want)
		}
	}
}

func TestAWorkerBelowTheDefaultMemoryIsWarned(t *testing.T) {
	for memory, warned := range map[int64]bool{1 << 30: true, 2<<30 - 1<<20: true, 2 << 30: false} {
		if got := (&Config{MemoryBytes: memory}).MemoryWarning(); (got != "") != warned {
			t.Errorf("%d bytes: the warning is %q", memory, got)
		}
	}
}
