package machineload

import (
	"bytes"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"
)

// These constants bound the interval at which a Stopwatch samples a command. Within the bounds, the interval is an
// eighth of the command's age. A sample reads about 20 small files.
const (
	lookLeast = 25 * time.Millisecond
	maxLook   = 250 * time.Millisecond
)

// Stopwatch measures how long a command has waited for processors that other processes were using. It periodically
// samples how many of the command's threads are runnable. While some are, the command would need only its processor
// time, divided among those threads up to its number of cores. The rest of that period counts as waiting. If no thread
// is runnable, the command is sleeping and not waiting.
//
// It reads /proc/PID/stat and /proc/PID/task/TID/children, which need no privilege and no cgroup. If they are missing,
// no time counts as waiting. cpu.pressure is not used because it needs cgroups v2. /proc/PID/schedstat is not used
// because its delay is lost when a thread ends, while a parent inherits its children's processor time.
type Stopwatch struct {
	Cores float64 // that the command may use; above 0

	mu      sync.Mutex // guards all that follows
	timer   *time.Timer
	stopped bool
	begun   time.Time
	last    time.Time     // of the last look
	ready   int           // threads at the last look
	busy    time.Duration // between looks that both found a ready thread
	offered float64       // the processor time that the command could have used in busy, in nanoseconds
	used    time.Duration // the command's processor time, at least
	// own maps the PID of each process that was ever sampled to its processor time. Ended processes stay in the map,
	// because the time of a process is lost if its parent does not wait for it. The field `seen` is the sum of these times.
	own  map[string]time.Duration
	seen time.Duration
}

// Start begins to watch the descendants of a sandbox's first process.
func (w *Stopwatch) Start(first int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.begun = time.Now()
	w.last, w.ready, w.own = w.begun, 1, map[string]time.Duration{}
	w.timer = time.AfterFunc(lookLeast, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		if !w.stopped {
			w.sample(strconv.Itoa(first))
			w.timer.Reset(min(max(time.Since(w.begun)/8, lookLeast), maxLook))
		}
	})
}

// Waited returns how long the command has waited so far.
func (w *Stopwatch) Waited() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.waited()
}

// Stop ends the measurement, and returns the command's run time without waiting. ran is the wall-clock run time, and
// used is the processor time that the sandbox reports, or 0. The result is at least the processor time divided by the
// number of cores.
func (w *Stopwatch) Stop(ran, used time.Duration) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stopped = true
	if w.timer != nil {
		w.timer.Stop()
	}
	if w.last != w.begun && used > 0 { // or else the processor time since the last look is unknown
		w.endInterval(w.begun.Add(ran), w.ready)
	}
	w.used = max(w.used, used)
	return max(ran-w.waited(), time.Duration(float64(w.used)/w.Cores))
}

func (w *Stopwatch) waited() time.Duration {
	if w.offered == 0 {
		return 0
	}
	return time.Duration(float64(w.busy) * max(0, 1-float64(w.used)/w.offered))
}

// endInterval adds the time since the last sample to the totals. ready is the current number of runnable threads.
func (w *Stopwatch) endInterval(now time.Time, ready int) {
	if d := now.Sub(w.last); d > 0 && min(ready, w.ready) > 0 {
		w.busy += d
		w.offered += float64(d) * min(float64(ready+w.ready)/2, w.Cores)
	}
	w.last, w.ready = now, ready
}

// sample reads the processor time and the runnable threads of the command's processes. It visits parents first, so it may
// miss the time of a child that ends meanwhile, but never counts it twice.
func (w *Stopwatch) sample(first string) {
	now, ready, all, found := time.Now(), 0, time.Duration(0), false
	for queue := []string{first}; len(queue) > 0; queue = queue[1:] {
		pid := queue[0]
		process := statOf("/proc/" + pid)
		if pid != first {
			found = true
			own := max(w.own[pid], process.own)
			all, w.seen, w.own[pid] = all+process.own+process.children, w.seen+own-w.own[pid], own
		}
		threads := []string{pid}
		if process.threads > 1 {
			threads = namesIn("/proc/" + pid + "/task")
		}
		for _, id := range threads {
			dir, thread := "/proc/"+pid+"/task/"+id, process
			if id != pid && pid != first {
				thread = statOf(dir)
			}
			if thread.ready && pid != first {
				ready++
			}
			children, _ := os.ReadFile(dir + "/children") // a thread that has ended has none
			queue = append(queue, strings.Fields(string(children))...)
		}
	}
	w.used = max(w.used, all, w.seen)
	if found { // or else the command has ended, or has yet to start
		w.endInterval(now, ready)
	}
}

func namesIn(dir string) (names []string) {
	entries, _ := os.ReadDir(dir) // entries that were read before an error count
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

// stat contains the fields of /proc/PID/stat that are needed for a process or thread.
type stat struct {
	ready         bool
	threads       int64
	own, children time.Duration // processor time, of the children that it has waited for
}

// statOf reads the stat file in a /proc directory. It returns zeros for a process that has ended.
func statOf(dir string) stat {
	raw, _ := os.ReadFile(dir + "/stat")
	f := bytes.Fields(raw[bytes.LastIndexByte(raw, ')')+1:]) // the name before it may hold anything
	if len(f) < 18 {
		return stat{}
	}
	field := func(number int) int64 {
		n, _ := strconv.ParseInt(string(f[number-3]), 10, 64) // 0 if it is no number
		return n
	}
	return stat{f[0][0] == 'R', field(20), time.Duration(field(14)+field(15)) * tick, time.Duration(field(16)+field(17)) * tick}
}
