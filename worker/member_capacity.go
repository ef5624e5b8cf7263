package worker

import (
	"cmp"
	"fmt"
	"math/bits"
	"runtime"

	"gavel/internal/base/hostos"
	"gavel/raftfsm/build"
	"gavel/sandbox"
	"gavel/worker/machineload"
)

// machineSize returns the processors, in thousandths, and the memory that the worker's builds can have. The memory is 0
// if it is unknown.
func (c *Config) machineSize() (cpuMillis, memoryBytes int64) {
	cpuMillis, memoryBytes = c.measureMachine()
	return cpuMillis, cmp.Or(c.MemoryBytes, memoryBytes)
}

// MemoryWarning says that this machine is too small for default builds in a pool with prices, or returns "".
func (c *Config) MemoryWarning() string {
	_, memory := c.machineSize()
	usual := sandbox.DefaultLimits.MemoryBytes
	if memory == 0 || memory >= usual {
		return ""
	}
	warning := fmt.Sprintf("this worker has %d MiB of memory, but a default build declares %d MiB. Pools with prices give such builds to larger machines, if they have enough of them", memory>>20, usual>>20)
	if c.MemoryBytes == 0 && memory > usual/4*3 {
		warning += ". A machine that is sold with 2 GiB has a little less: choose the next size"
	}
	return warning
}

// ownMemoryBytes is the part of a machine's memory that the worker keeps from a command which is too large for the machine.
const ownMemoryBytes = 128 << 20

// machineBytesFor returns where this machine must stop a command whose memory limit exceeds it, or else 0. If the machine
// ran out first, the kernel might kill the worker in place of the command.
func (c *Config) machineBytesFor(limit int64) int64 {
	_, machine := c.measureMachine()
	return stopBytes(limit, max(machine, c.MemoryBytes))
}

func stopBytes(limit, machine int64) int64 {
	if limit <= machine {
		return 0
	}
	return max(machine-ownMemoryBytes, machine/2)
}

// measureMachine is like machineSize, but ignores the memory that the configuration states.
func (c *Config) measureMachine() (cpuMillis, memoryBytes int64) {
	cpuMillis = min(int64(runtime.NumCPU())*1000, build.MaxCPUMillis) // NumCPU follows the affinity
	memoryBytes, _ = machineload.Machine{}.TotalBytes()
	if c.Sandbox != SandboxDocker { // an engine runs the builds in control groups of its own
		groupMillis, groupBytes := machineload.Machine{}.GroupLimits()
		cpuMillis = min(cpuMillis, groupMillis)
		memoryBytes = min(memoryBytes, groupBytes)
	}
	return cpuMillis, memoryBytes
}

// measureRoom updates the largest inputs, image, memory and processors that the worker can accept for one build. After a
// change, the worker registers again.
func (w *worker) measureRoom() {
	c := &w.config
	cpuMillis, memory := c.machineSize()
	free := int64(build.MaxRoomBytes)
	if total, left, _ := hostos.Room(c.Dir); total > 0 && w.inputs != nil {
		free = int64(left) + w.inputs.Bytes() - diskSpareBytes // cached trees make way
	}
	inputs := free / 2 // each input is there as a blob and in a tree
	if w.maxCopy > 0 {
		inputs = min(inputs, w.maxCopy/2) // a copy also takes whole pages and entries, which a build's terms do not count
	}
	was, limit := w.room(), min(c.CacheBytes, build.MaxRoomBytes)
	now := build.Room{
		InputBytes:  roomWithin(limit, inputs, was.InputBytes),
		ImageBytes:  roomWithin(min(c.ImageBytes, build.MaxRoomBytes), w.images.room(), was.ImageBytes),
		MemoryBytes: uint64(min(cmp.Or(memory, build.MaxRoomBytes), build.MaxRoomBytes)),
		CPUMillis:   uint32(cpuMillis),
	}
	if now == was {
		return
	}
	switch {
	case now.InputBytes < uint64(limit) && inputs < free/2:
		w.log.Warn("its sandbox copies inputs to memory, so it gets only smaller builds; memory_bytes sets the room", "input_bytes", now.InputBytes)
	case now.InputBytes < uint64(limit):
		w.log.Warn("its disk has less room than its caches may take, so it gets only smaller builds", "input_bytes", now.InputBytes, "cache_bytes", c.CacheBytes)
	default:
		w.log.Info("pools with prices give it only builds that fit; store_size and memory_bytes set its room", "input_bytes", now.InputBytes, "image_bytes", now.ImageBytes, "memory_bytes", now.MemoryBytes, "cpu_millis", now.CPUMillis)
	}
	w.measured.Store(&now)
	w.nudge()
}

// room returns the largest build sizes that the worker accepts, as last measured. It returns the zero Room before the
// first measurement.
func (w *worker) room() build.Room { return *cmp.Or(w.measured.Load(), &build.Room{}) }

// roomToState returns the room in the form that the farm's rules accept.
func (w *worker) roomToState() build.Room {
	room := w.room()
	if !w.rules().Has(build.RuleMachineSizes) {
		room.CPUMillis = 0
	}
	return room
}

// roomWithin returns the cache size that the worker announces to the farm. That is the cache's limit, if the available
// disk space is at least as large. Otherwise it is that space, rounded down to a power of two.
//
// The argument `last` is the size that was announced before. The size grows beyond that only if it would also grow with
// a fifth less disk space. This avoids frequent changes, each of which adds an entry to the farm's log.
func roomWithin(limit, disk int64, last uint64) uint64 {
	within := func(disk int64) uint64 {
		if disk >= limit {
			return uint64(limit)
		}
		return 1 << (bits.Len64(uint64(max(1, disk))) - 1)
	}
	if now := within(disk); last == 0 || now <= last {
		return now
	}
	return max(last, within(disk/5*4))
}
