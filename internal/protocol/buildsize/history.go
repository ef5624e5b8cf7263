package buildsize

import (
	"slices"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Stopped is the status of a build that was ended before its own timeout, because it ran far longer than declared. Only
// a pool that pays by time stops builds in this way.
const Stopped = "stopped"

// runsCounted is the maximum number of recent runs on which an estimate is based.
const runsCounted = 3

// Key returns the key under which an action's run times are looked up: a hash of its command and its output paths.
// Changes of sources, variables or the image do not change the key.
func Key(a *action.Action) build.ID {
	h := wire.NewHasher("same-command").U64(uint64(len(a.OwnCommand())))
	for _, word := range slices.Concat(a.OwnCommand(), a.Outputs) {
		h = h.Text(word)
	}
	return h.Sum()
}

// Ran returns a build's run time in milliseconds: the lower median of the times reported by the machines that got its
// result. It returns 0 if no machine reported a time.
func Ran(b *gavelv1.Build) int64 {
	var times []int64
	for _, a := range b.GetAttempts() {
		if a.Agreed && a.WorkedMillis > 0 {
			times = append(times, a.WorkedMillis)
		}
	}
	return Median(times)
}

// Median returns the middle value, the lower of two, or 0 if there is none.
func Median(values []int64) int64 {
	if len(values) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(values))[(len(values)-1)/2]
}

// Expect estimates the run time of a command from its earlier builds, which must be ordered newest first. It takes the
// median of the newest successful run and of earlier ones that took about as long. It ignores failed commands, which
// may have ended early.
//
// The estimate is marked as a guess if that newest run declared a number of cores other than cpuMillis (in
// thousandths). If an even newer run was stopped or timed out, the estimate is instead a guess that is based on that
// run's time limit.
func Expect(earlier []*gavelv1.Build, cpuMillis uint32) (e Estimate, known bool) {
	var times []int64
	for _, b := range earlier {
		ran := Ran(b)
		switch {
		case b.Status == Stopped && len(times) == 0:
			return Estimate{Millis: After(b.LimitMillis).Millis, Guess: true}, true
		case b.Status == build.StatusTimeout.String() && len(times) == 0:
			return Estimate{Millis: b.LimitMillis, Guess: true}, true
		case ran == 0 || b.Status != build.StatusExited.String() || b.ExitCode != 0 || len(times) == runsCounted:
		case len(times) == 0:
			times, e.Guess = append(times, ran), b.Size != nil && b.Size.CpuMillis != cpuMillis
		case 2*ran <= 3*times[0] && 2*times[0] <= 3*ran:
			times = append(times, ran)
		}
	}
	e.Millis = Median(times)
	return e, len(times) > 0
}
