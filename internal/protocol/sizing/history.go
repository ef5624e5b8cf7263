package sizing

import (
	"slices"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Stopped is the status that the farm shows for a build that its rate pool stopped before its own timeout.
const Stopped = "stopped"

// runsCounted is how many of the newest runs an estimate follows.
const runsCounted = 3

// Key names what the builds of one history have in common: the command and its outputs. Sources, variables and the
// image may change.
func Key(a *action.Action) build.ID {
	h := wire.NewHasher("same-command").U64(uint64(len(a.OwnCommand())))
	for _, word := range slices.Concat(a.OwnCommand(), a.Outputs) {
		h = h.Text(word)
	}
	return h.Sum()
}

// Ran returns how long a build ran: the median of the times of the machines that got its result, the lower of two. It
// returns 0 if none has said it.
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

// Expect returns what earlier builds of a command, newest first, say about the next one on so many cores. It follows
// the newest run, and those before it that took about as long. A command that failed may have ended early, so it does
// not count.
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
