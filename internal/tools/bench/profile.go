package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"gavel/internal/tools/bench/load"
)

// profileCommand prints where the processor time of a busy private farm goes. All of the machine's time
// counts, so nothing else should run.
func profileCommand() runner {
	return func(ctx context.Context, f *farms) error {
		if _, err := exec.LookPath("perf"); err != nil {
			return fmt.Errorf("%w: apt-get install linux-perf", err)
		}
		address, err := f.start(ctx, "farm", privateFarm...)
		if err != nil {
			return err
		}
		record := filepath.Join(f.dir, "perf")
		both, busy := errgroup.WithContext(ctx)
		both.Go(func() error {
			return load.Run(busy, load.Options{Address: address, Rebuilds: 2, InFlight: 50, For: 30 * time.Second, Only: load.Throughput})
		})
		both.Go(func() error {
			pause(busy, 32*time.Second) // the load measures its limits for 27 s, and then keeps the farm busy for 33 s
			_, err := output(command(busy, "perf", "record", "-q", "-a", "-g", "-F", "499", "-o", record, "sleep", "10"))
			return err
		})
		if err := both.Wait(); err != nil {
			return err
		}
		samples, err := output(command(ctx, "perf", "script", "-i", record, "-F", "comm,ip,sym"))
		if err != nil {
			return err
		}
		counts, all := countCauses(samples)
		if all == 0 {
			return errors.New("perf recorded no samples")
		}
		for _, name := range slices.SortedFunc(maps.Keys(counts), func(a, b string) int { return cmp.Compare(counts[b], counts[a]) }) {
			fmt.Printf("%5.1f %%  %s\n", 100*float64(counts[name])/float64(all), name)
		}
		return nil
	}
}

// cause is a pattern and the name of what it matches. In a list, the first cause that fits counts.
type cause struct {
	pattern *regexp.Regexp
	name    string
}

// otherPrograms are matched against a program's name, and gavelFunctions against the stack of gavel itself.
var (
	otherPrograms = []cause{
		{regexp.MustCompile(`^swapper$`), "idle"},
		{regexp.MustCompile(`^(exe|\.gavel-init|gavel-spawner)$`), "sandboxes: their first process"},
		{regexp.MustCompile(`^bench$`), "the client"},
		{regexp.MustCompile(`^(kworker|rcu|ksoftirqd|kdamond|migration)`), "the kernel's own threads"},
		{regexp.MustCompile(``), "the commands, from fork to exit"},
	}
	gavelFunctions = []cause{
		{regexp.MustCompile(`gcBgMark|gcAssist|bgsweep|bgscavenge`), "collecting memory"},
		{regexp.MustCompile(`runtime\.(sysmon|schedule|findRunnable|mcall|park_m)`), "Go's scheduler"},
		{regexp.MustCompile(`sandbox/native`), "sandboxes: the worker's side"},
		{regexp.MustCompile(`gavel/worker`), "workers, otherwise"},
		{regexp.MustCompile(`gavel/cas`), "the blob store"},
		{regexp.MustCompile(`internal/(reapi|actioncache|direct|door)`), "the Remote Execution API and its cache"},
		{regexp.MustCompile(`gavel/raftfsm`), "the farm state, with its signatures"},
		{regexp.MustCompile(`bbolt|hashicorp/raft|coordinator/consensus`), "Raft and its disk"},
		{regexp.MustCompile(`coordinator/logpublisher`), "evidence"},
		{regexp.MustCompile(`gavel/coordinator`), "coordinators, otherwise"},
		{regexp.MustCompile(`grpc`), "gRPC"},
		{regexp.MustCompile(``), "gavel, otherwise"},
	}
)

// countCauses reads the output of perf script. A sample is the name of a program, then the functions
// that were running, then an empty line.
func countCauses(samples string) (counts map[string]int, all int) {
	counts = map[string]int{}
	for sample := range strings.SplitSeq(samples, "\n\n") {
		words := strings.Fields(sample)
		if len(words) == 0 {
			continue
		}
		causes, text := otherPrograms, words[0]
		if text == "gavel" {
			causes, text = gavelFunctions, sample
		}
		counts[causes[slices.IndexFunc(causes, func(c cause) bool { return c.pattern.MatchString(text) })].name]++
		all++
	}
	return counts, all
}
