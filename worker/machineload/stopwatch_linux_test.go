package machineload

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// onOneProcessor starts a script. All such scripts share one processor.
func onOneProcessor(t *testing.T, script string) *exec.Cmd {
	c, started := exec.CommandContext(t.Context(), "sh", "-c", script), make(chan error)
	go func() {
		runtime.LockOSThread() // without an end, so that the thread ends with the goroutine
		var all, one unix.CPUSet
		err := unix.SchedGetaffinity(0, &all)
		for i := 0; err == nil && one.Count() == 0; i++ {
			if all.IsSet(i) {
				one.Set(i)
				err = unix.SchedSetaffinity(0, &one)
			}
		}
		if err == nil {
			err = c.Start()
		}
		started <- err
	}()
	if err := <-started; err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Wait() }) // it was killed, or has been waited for
	return c
}

// A library was billed 1,056 core-seconds for 115 of work, because waiting for a processor counted.
func TestStopwatchCountsWorkAndSleepButNoWaiting(t *testing.T) {
	const sleep = 200 * time.Millisecond
	for range 5 {
		onOneProcessor(t, "while :; do :; done")
	}
	w, begun := &Stopwatch{Cores: 1}, time.Now()
	c := onOneProcessor(t, `sleep 0.2; for n in 1 2; do sh -c 'i=0; while [ $i -lt 40000 ]; do i=$((i+1)); done'; done`)
	w.Start(c.Process.Pid)
	if err := c.Wait(); err != nil {
		t.Fatal(err)
	}
	ran, used, waited := time.Since(begun), c.ProcessState.UserTime()+c.ProcessState.SystemTime(), w.Waited()
	got, wait := w.Stop(ran, used), ran-used-sleep
	// A look can err by its interval, and a starved sleep is ready to run before it ends.
	if got < used+sleep/2 || got > used+sleep+wait/2 || waited < wait/4 {
		t.Errorf("%v count and %v of waiting were seen, of %v with %v of processor time and %v of sleep", got, waited, ran, used, sleep)
	}
}

func TestStopwatchArithmetic(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct {
		cores      float64
		ready      []int // at the start, and after each second
		used, want time.Duration
	}{
		"alone":                       {1, []int{1, 1, 1, 1, 1}, 4 * s, 4 * s},
		"a quarter of a processor":    {1, []int{1, 1, 1, 1, 1}, s, s},
		"asleep":                      {1, []int{1, 0, 0, 0, 0}, s / 100, 4 * s},
		"asleep after waiting":        {1, []int{1, 1, 1, 0, 0}, s, 3 * s},
		"one thread of four cores":    {4, []int{1, 1, 1, 1, 1}, 2 * s, 2 * s},
		"eight threads of two cores":  {2, []int{8, 8, 8, 8, 8}, 4 * s, 2 * s},
		"held to half a core":         {0.5, []int{1, 1, 1, 1, 1}, 2 * s, 4 * s},
		"more cores than it declares": {1, []int{2, 2, 2, 2, 2}, 8 * s, 8 * s},
		"no look":                     {1, []int{1}, s, 4 * s},
	} {
		begun := time.Now()
		w := &Stopwatch{Cores: c.cores, begun: begun, last: begun, ready: c.ready[0]}
		for i, ready := range c.ready[1:] {
			w.endInterval(begun.Add(time.Duration(i+1)*s), ready)
		}
		if got := w.Stop(4*s, c.used); got != c.want {
			t.Errorf("%s: %v count, want %v", name, got, c.want)
		}
	}
}

// A process chooses its name.
func FuzzStat(f *testing.F) {
	f.Add("a) S 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 (")
	dir := f.TempDir()
	f.Fuzz(func(t *testing.T, name string) {
		for text, sound := range map[string]bool{name: false, "7 (" + name + ") R 1 7 7 0 -1 0 0 0 0 0 1 2 30 40 20 0 5 0\n": true} {
			if err := os.WriteFile(filepath.Join(dir, "stat"), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			if got := statOf(dir); sound && got != (stat{true, 5, 3 * tick, 70 * tick}) {
				t.Errorf("%q: %+v", text, got)
			}
		}
	})
}
