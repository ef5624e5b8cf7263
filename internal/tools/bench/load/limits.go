package load

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// bareSandbox is the least isolation that a command can ask for.
var bareSandbox = []string{"bwrap", "--unshare-all", "--ro-bind", "/", "/", "--tmpfs", "/tmp", "--proc", "/proc", "--dev", "/dev", "/bin/true"}

// starts is how fast a program starts again and again.
type starts struct {
	second    float64       // starts a second, all processors busy
	processor time.Duration // processor time of one
	median    time.Duration // of one, one after the other
}

// start measures a program that ends at once.
func start(ctx context.Context, span time.Duration, argv ...string) (s starts, err error) {
	once := func() error {
		if out, err := exec.CommandContext(ctx, argv[0], argv[1:]...).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", argv[0], err, out)
		}
		return nil
	}
	var took []time.Duration
	for begun := time.Now(); time.Since(begun) < span/3; {
		one := time.Now()
		if err := once(); err != nil {
			return s, err
		}
		took = append(took, time.Since(one))
	}
	s.median = middle(took)
	before, err := children()
	if err != nil {
		return s, err
	}
	var count atomic.Int64
	var failed error
	var mu sync.Mutex
	var workers sync.WaitGroup
	begun := time.Now()
	for range runtime.NumCPU() {
		workers.Go(func() {
			for time.Since(begun) < span {
				if err := once(); err != nil {
					mu.Lock()
					failed = errors.Join(failed, err)
					mu.Unlock()
					return
				}
				count.Add(1)
			}
		})
	}
	workers.Wait()
	after, err := children()
	if err = errors.Join(failed, err); err != nil {
		return s, err
	}
	s.second = float64(count.Load()) / time.Since(begun).Seconds()
	s.processor = (after - before) / time.Duration(count.Load())
	return s, nil
}

func middle(of []time.Duration) time.Duration {
	slices.Sort(of)
	return of[len(of)/2]
}

func children() (time.Duration, error) { return usage(unix.RUSAGE_CHILDREN) }

func usage(who int) (time.Duration, error) {
	var u unix.Rusage
	err := unix.Getrusage(who, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano()), err
}

// ProcessorTime returns the processor time of a process and of all below it.
func ProcessorTime(pid int) (time.Duration, error) { return family(pid, "") }

// family returns the processor time of a process, of all below it, and of those that they have
// waited for. If a command is named, only the process's own children that run it count, with their
// families.
func family(pid int, command string) (time.Duration, error) {
	const ticks = time.Second / 100 // as /proc counts on every kernel
	below := map[int][]int{}
	spent := map[int]time.Duration{}
	stats, err := filepath.Glob("/proc/[0-9]*/stat")
	if err != nil {
		return 0, err
	}
	for _, path := range stats {
		raw, err := os.ReadFile(path)
		if err != nil {
			continue // it has ended
		}
		id, _, _ := strings.Cut(string(raw), " ")
		f := strings.Fields(string(raw[strings.LastIndexByte(string(raw), ')')+1:]))
		if len(f) < 15 {
			continue
		}
		own, _ := strconv.Atoi(id)
		parent, _ := strconv.Atoi(f[1])
		below[parent] = append(below[parent], own)
		for _, n := range f[11:15] { // utime, stime, cutime, cstime
			t, _ := strconv.Atoi(n)
			spent[own] += time.Duration(t) * ticks
		}
	}
	if _, there := spent[pid]; !there {
		return 0, fmt.Errorf("there is no process %d", pid)
	}
	first := []int{pid}
	if command != "" {
		first = slices.DeleteFunc(slices.Clone(below[pid]), func(child int) bool {
			args, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", child))
			return err != nil || !strings.Contains(string(args), "\x00"+command+"\x00")
		})
		if len(first) == 0 {
			return 0, fmt.Errorf("process %d has no child that runs %s", pid, command)
		}
	}
	var total time.Duration
	for level := first; len(level) > 0; level = level[1:] {
		total += spent[level[0]]
		level = append(level, below[level[0]]...)
	}
	return total, nil
}
