//go:build linux

package sim

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/pprof"
	"slices"
	"testing"
	"time"

	"gavel/internal/testkit/longtest"
)

var (
	loadAccounts = flag.Int("load-accounts", 2, "accounts, each with 10 workers and 5 actions a second; from 10 on, a tenth of them is compared")
	loadFor      = flag.Duration("load-for", burstEvery, "simulated time")
	loadAlone    = flag.Int("load-alone", 2, "single builds among 100 actions")
	loadProfiles = flag.String("load-profiles", "", "a directory for profiles of each farm: its processor time, and its heap after each minute")
	loadReport   = flag.String("load-report", "", "simulate one farm in this process, and write its report to this file")
)

const (
	// maxCost is the aim for an action's processor time, as a ratio to that at a tenth of the load.
	maxCost = 1.3
	// filled is when the tables have filled that keep something for a time: requests and ended operations. The heap
	// may grow by maxGrowth afterwards, because settled builds and the caches are bounded by number and fill later.
	filled    = 6 * time.Minute
	maxGrowth = 1.1
)

// TestLoad puts a small farm under load, and `make sim-load` a company's and a tenth of it. Each has a process of
// its own, whose processor time and heap are then the farm's.
func TestLoad(t *testing.T) {
	longtest.Long(t)
	if *loadReport != "" {
		simulateLoad(t)
		return
	}
	whole := loaded(t, *loadAccounts)
	if *loadAccounts < 10 {
		return
	}
	ratio := float64(cost(whole)) / float64(cost(loaded(t, *loadAccounts/10)))
	t.Logf("an action costs %.2f times as much as at a tenth of the load", ratio)
	if ratio > maxCost {
		t.Errorf("the aim is %v", maxCost)
	}
	if i := slices.IndexFunc(whole.Samples, func(s Sample) bool { return s.At >= filled }); i >= 0 {
		growth := float64(whole.Samples[len(whole.Samples)-1].HeapBytes) / float64(whole.Samples[i].HeapBytes)
		t.Logf("the heap ends at %.2f times its size after %v", growth, filled)
		if growth > maxGrowth {
			t.Errorf("the aim is %v", maxGrowth)
		}
	}
}

func simulateLoad(t *testing.T) {
	seed := longtest.Seed(t)
	inBubble(t, func(t *testing.T, dir string) {
		r, err := Load(LoadOptions{Seed: seed, Dir: dir, Accounts: *loadAccounts, Alone: *loadAlone, For: *loadFor, Sampled: func(s Sample) {
			if s.At%time.Minute == 0 {
				fmt.Printf("%7v: %6d actions, heap %4d MB, %5d goroutines, %v of processor time\n", s.At, s.Actions, s.HeapBytes/1e6, s.Goroutines, s.Processor.Round(time.Second))
				profileHeap(t, s.At)
			}
		}})
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range r.Findings {
			t.Error(f)
		}
		raw, err := json.Marshal(r)
		if err == nil {
			err = os.WriteFile(*loadReport, raw, 0o600)
		}
		if err != nil {
			t.Error(err)
		}
	})
}

func profileHeap(t *testing.T, at time.Duration) {
	if *loadProfiles == "" {
		return
	}
	var raw bytes.Buffer
	name := filepath.Join(*loadProfiles, fmt.Sprintf("heap-%d-%02d.pprof", *loadAccounts, at/time.Minute))
	if err := errors.Join(pprof.WriteHeapProfile(&raw), os.WriteFile(name, raw.Bytes(), 0o600)); err != nil {
		t.Error(err)
	}
}

// cost is the processor time of one action.
func cost(r *LoadReport) time.Duration {
	first := r.Samples[0]
	return (r.End.Processor - first.Processor) / time.Duration(r.End.Actions-first.Actions)
}

// loaded has another process simulate a farm, and prints its report.
func loaded(t *testing.T, accounts int) *LoadReport {
	file := filepath.Join(t.TempDir(), "report")
	c := exec.CommandContext(t.Context(), os.Args[0], "-test.run", "^TestLoad$", "-test.timeout", "0", "-load-report", file,
		"-load-accounts", fmt.Sprint(accounts), "-load-for", loadFor.String(), "-load-alone", fmt.Sprint(*loadAlone))
	if *loadProfiles != "" {
		c.Args = append(c.Args, "-load-profiles", *loadProfiles, "-test.cpuprofile", filepath.Join(*loadProfiles, fmt.Sprintf("load-%d.pprof", accounts)))
	}
	c.Env = append(os.Environ(), fmt.Sprintf("GAVEL_TEST_SEED=%d", longtest.Seed(t)))
	c.Stdout, c.Stderr = t.Output(), t.Output()
	if err := c.Run(); err != nil {
		t.Fatal(err)
	}
	r := new(LoadReport)
	raw, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(raw, r)
	}
	if err != nil {
		t.Fatal(err)
	}
	first, end := r.Samples[0], r.End
	actions, builds := end.Actions-first.Actions, end.Builds-first.Builds
	t.Logf("%d workers, %d accounts: %d actions in %d builds; the slowest answer took %v; the last snapshot has %d kB",
		accounts*workersEach, accounts, actions, builds, r.Slowest.Round(time.Millisecond), r.SnapshotBytes/1000)
	each := func(sum int) float64 { return float64(sum) / float64(actions) }
	t.Logf("an action: %v of processor time, %.2f commands in %.2f entries with %.0f bytes, %.0f bytes of transcripts, %.0f bytes on the network",
		cost(r).Round(10*time.Microsecond), each(end.Commands-first.Commands), each(end.Entries-first.Entries), each(end.EntryBytes-first.EntryBytes),
		each(end.TranscriptBytes-first.TranscriptBytes), each(end.NetworkBytes-first.NetworkBytes))
	t.Logf("an action leaves %.0f bytes and %.1f inodes", each(r.DiskBytes), each(r.Inodes))
	if *loadAlone <= burstActions/10 && builds > actions/2 {
		t.Error("short actions have not shared shifts")
	}
	return r
}
