// Package machineload reads how busy this machine is, from the kernel's reports on memory and processors. It does not decide
// whether there is enough of either. If it cannot read a value, it returns an error and never a guess.
package machineload

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"time"
)

// tick is the unit of /proc/stat, USER_HZ, which is 100 on every architecture that Go
// runs on with Linux (proc_stat(5), time(7)).
const tick = 10 * time.Millisecond

// Machine is the machine that this process runs on. Only Linux is supported.
type Machine struct{}

// FreeBytes returns the kernel's estimate of the memory that new processes can have without
// swapping (MemAvailable, proc_meminfo(5)), or less if the control groups of this process
// allow less.
func (Machine) FreeBytes() (int64, error) {
	raw, err := os.ReadFile("/proc/meminfo")
	if err != nil {
		return 0, fmt.Errorf("reading the free memory: %w", err)
	}
	free, err := freeBytes(raw)
	if err != nil {
		return 0, err
	}
	return min(free, cgroupMemoryLeft(cgroupRoot, ownGroups())), nil
}

const cgroupRoot = "/sys/fs/cgroup"

// ownGroups returns the content of /proc/self/cgroup, or "" for a kernel without groups.
func ownGroups() string {
	groups, _ := os.ReadFile("/proc/self/cgroup")
	return string(groups)
}

// GroupLimits returns the processors, in thousandths, and the memory that the control groups of this process allow, as
// in a container. A value is math.MaxInt64 if no group limits it.
func (Machine) GroupLimits() (cpuMillis, memoryBytes int64) {
	groups := ownGroups()
	return cgroupCPUMillis(cgroupRoot, groups), cgroupMemory(cgroupRoot, groups)
}

// TotalBytes returns the memory that the machine has.
func (Machine) TotalBytes() (int64, error) {
	raw, err := os.ReadFile("/proc/meminfo")
	if err != nil {
		return 0, fmt.Errorf("reading the memory size: %w", err)
	}
	return bytesOf(raw, "MemTotal")
}

// Idle returns how long all processors together have been idle since the machine started,
// to some hundredths of a second. If this process may use only some of the processors, the
// error wraps ErrShared.
func (Machine) Idle() (time.Duration, error) {
	raw, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0, fmt.Errorf("reading the idle time: %w", err)
	}
	if all, own := bytes.Count(raw, []byte("\ncpu")), runtime.NumCPU(); all != own {
		return 0, fmt.Errorf("only %d of the machine's %d processors are available: %w", own, all, ErrShared)
	}
	return idle(raw)
}

// ErrShared is wrapped if this process may not use all processors of the machine.
var ErrShared = errors.New("the machine's idle time does not apply to a process that is limited to some of the processors")

func freeBytes(meminfo []byte) (int64, error) { return bytesOf(meminfo, "MemAvailable") }

func bytesOf(meminfo []byte, name string) (int64, error) {
	for line := range bytes.Lines(meminfo) {
		if f := bytes.Fields(line); len(f) == 3 && string(f[0]) == name+":" && string(f[2]) == "kB" {
			kilobytes, err := strconv.ParseInt(string(f[1]), 10, 53)
			return kilobytes << 10, err
		}
	}
	return 0, errors.New("/proc/meminfo has no " + name)
}

// idle returns the total idle time in the content of /proc/stat. That is the sum of the idle and iowait fields of the
// first line.
func idle(stat []byte) (time.Duration, error) {
	line, _, _ := bytes.Cut(stat, []byte("\n"))
	f := bytes.Fields(line)
	if len(f) < 6 || string(f[0]) != "cpu" {
		return 0, errors.New("/proc/stat does not begin with a valid cpu line")
	}
	var sum int64
	for _, field := range f[4:6] {
		ticks, err := strconv.ParseInt(string(field), 10, 53)
		if err != nil {
			return 0, fmt.Errorf("reading the idle time: %w", err)
		}
		sum += ticks
	}
	return time.Duration(sum) * tick, nil
}
