package bazelcall

import (
	"context"
	"path"
	"slices"

	"gavel/api/client"
	"gavel/internal/base/printable"
	"gavel/internal/display/words"
)

// This file decides which outputs Bazel must make again after a red gate, and how often. It neither runs Bazel nor
// checks a result itself. Each output has a limited number of tries, so the loop always ends.

const (
	// maxRepairs limits how often Bazel is run again to replace outputs that the gate (the check after the build) did not
	// accept. One repair may not suffice, because it can reveal an older input of the repaired file.
	maxRepairs = 6
	// maxRebuilds limits how often a step with too few validators is built again. A forger may be drawn several times
	// before it is suspended.
	maxRebuilds = 3
)

// RepairLoop runs the gate, and lets Bazel replace the outputs that the gate cannot confirm.
type RepairLoop struct {
	// Judge runs the gate, Repeat runs Bazel, and Say prints a line of progress.
	Judge  func(context.Context) (*client.Confirmed, error)
	Repeat func(context.Context, Again) (Repeated, error)
	Say    func(format string, args ...any)

	// asked and rebuilt count, for each output, how often it was deleted so that Bazel makes it again. asked counts the
	// runs that use the farm's cache, and rebuilt the runs that skip it.
	asked, rebuilt map[string]int
}

// Run returns the gate's last findings, or else the exit status of a Bazel that has failed during a repair. keptTests are the log
// directories of the tests whose results Bazel has kept.
func (r *RepairLoop) Run(ctx context.Context, keptTests []string) (_ *client.Confirmed, status int, _ error) {
	r.asked = map[string]int{}
	r.rebuilt = map[string]int{}
	var again Again
	for _, dir := range keptTests { // the farm's cache answers, and so the tests get evidence under this id
		again.Delete = append(again.Delete, path.Join(dir, "test.cache_status"), path.Join(dir, "test.log"))
	}
	for repairs := 0; ; repairs++ {
		if status, err := r.repair(ctx, again); err != nil || status != 0 {
			return nil, status, err
		}
		found, err := r.Judge(ctx)
		if err != nil || found.Holds(true) || repairs == maxRepairs {
			return found, 0, err
		}
		again = r.nextRepair(found.Shipped)
		if len(again.Delete) == 0 {
			return found, 0, nil
		}
	}
}

func (r *RepairLoop) repair(ctx context.Context, again Again) (status int, _ error) {
	if len(again.Delete) == 0 {
		return 0, nil
	}
	done, err := r.Repeat(ctx, again)
	if n := len(done.Readers); n > 0 {
		r.Say("%s ran again, because the repair has changed an input: %s", words.Count(n, "test"), words.Paths(done.Readers))
	}
	return done.Status, err
}

// nextRepair chooses the outputs that Bazel must make again, because the check could not confirm them.
//
// An output that Bazel did not get from this farm is first requested from the farm's cache. If it is still unconfirmed,
// it is built once without the cache, which may have answered with an unverified upload. An output whose build had too
// few validators is built without the cache, up to maxRebuilds times.
func (r *RepairLoop) nextRepair(s *client.Shipped) Again {
	if ask := triedFewerThan(s.Ask, r.asked, 1); len(ask) > 0 {
		r.Say("Bazel runs again, to ask the farm for %s that the gate cannot confirm yet, such as %s", words.Count(len(ask), "output"), printable.Text(ask[0]))
		return Again{Delete: ask}
	}
	rebuild := slices.Concat(triedFewerThan(s.Rebuild, r.rebuilt, maxRebuilds), triedFewerThan(s.Ask, r.rebuilt, 1))
	if len(rebuild) > 0 {
		r.Say("Bazel runs again without the farm's cache, to get better evidence for %s, such as %s", words.Count(len(rebuild), "output"), printable.Text(rebuild[0]))
	}
	return Again{Delete: rebuild, SkipCache: true}
}

// triedFewerThan returns the outputs whose count in times is below limit, and increments the count of each output that
// it returns.
func triedFewerThan(outputs []string, times map[string]int, limit int) (chosen []string) {
	for _, name := range outputs {
		if times[name] < limit {
			times[name]++
			chosen = append(chosen, name)
		}
	}
	return chosen
}
