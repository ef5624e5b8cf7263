package worker

import (
	"fmt"
	"os"
	"runtime"
)

// crowding returns the function for engine.Shift.Crowded. It is nil if the machine's load does not apply to this process.
func crowding(m machine) func() bool {
	if _, err := m.Idle(); err != nil {
		return nil
	}
	return func() bool {
		raw, err := os.ReadFile("/proc/loadavg")
		return err == nil && crowded(string(raw), runtime.NumCPU())
	}
}

// crowded reports whether more than two threads for each processor run or wait for one now, as when several workers
// share a machine. See proc_loadavg(5).
func crowded(loadavg string, processors int) bool {
	var average string
	var runnable int
	_, err := fmt.Sscanf(loadavg, "%s %s %s %d/", &average, &average, &average, &runnable)
	return err == nil && runnable > 2*processors
}
