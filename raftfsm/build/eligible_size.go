package build

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"strings"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/escrow"
)

// A build that declares more processors or memory than a slot has goes to machines that are large enough
// (RuleMachineSizes). docs/spec/PROTOCOL.md, 8.10, has the reasons.

// These are the size of a slot. They equal what an action without limits declares. A build that needs no more fits
// into any free slot, because counting the default limits would leave most machines idle.
const (
	slotCPUMillis   = 1000
	slotMemoryBytes = 2 << 30
)

// Need is the processors and memory that a build needs beyond a slot. A field is 0 if a slot has enough of it.
type Need struct{ CPUMillis, MemoryBytes uint64 }

// Need returns what a build of size s needs beyond a slot.
func (s Size) Need() (n Need) {
	if s.CPUMillis > slotCPUMillis {
		n.CPUMillis = uint64(s.CPUMillis)
	}
	if s.MemoryBytes > slotMemoryBytes {
		n.MemoryBytes = s.MemoryBytes
	}
	return n
}

// needOf returns the Need of terms, or the zero Need before RuleMachineSizes.
func needOf(rules Rules, t *Terms) Need {
	if !rules.Has(RuleMachineSizes) {
		return Need{}
	}
	return t.Size.Need()
}

// String describes the need for a message, such as "4 processors and 6144 MiB of memory".
func (n Need) String() string {
	var parts []string
	if n.CPUMillis == 1000 {
		parts = append(parts, "1 processor")
	} else if n.CPUMillis > 0 {
		parts = append(parts, processorsText(n.CPUMillis)+" processors")
	}
	if n.MemoryBytes > 0 {
		parts = append(parts, fmt.Sprintf("%d MiB of memory", n.MemoryBytes>>20))
	}
	return strings.Join(parts, " and ")
}

func processorsText(millis uint64) string {
	return strings.TrimSuffix(strings.TrimRight(fmt.Sprintf("%d.%03d", millis/1000, millis%1000), "0"), ".")
}

// Holds reports whether a machine is large enough for a need. A size that its worker has not stated is enough for all.
func (r Room) Holds(n Need) bool {
	return (r.CPUMillis == 0 || n.CPUMillis <= uint64(r.CPUMillis)) && (r.MemoryBytes == 0 || n.MemoryBytes <= r.MemoryBytes)
}

// holdsNeed reports whether a worker's machine is large enough for the build.
func (b *Build) holdsNeed(e *Env, worker ID) bool {
	n := needOf(b.Rules, &b.Terms)
	return n == Need{} || e.Sandbox(worker).Room.Holds(n)
}

// withinSize narrows f to the machines that are large enough for the build, as withinClasses narrows it to classes of
// tools. Colluders can claim any size, so those machines must be large enough as a class. If they are not, ok is false.
func (e *Env) withinSize(rules Rules, t *Terms, n Need, f Field, stake stakeOf, by margin) (narrowed Field, ok bool) {
	small := func(i int) bool { return !e.Sandbox(f.Eligible[i].Worker).Room.Holds(n) }
	if n == (Need{}) || !slices.ContainsFunc(f.Eligible, func(c Candidate) bool { return !e.Sandbox(c.Worker).Room.Holds(n) }) {
		return e.withinClasses(rules, t, f, stake, by), true
	}
	f.Classes = e.classesOf(rules, t.Platform, f.Eligible)
	return e.largeClasses(rules, t, f, stake, by, small)
}

// anyStake supposes that a worker has the stake for every build.
func anyStake(*Worker) escrow.Credits { return escrow.MaxCredits }

// tooLargeAtAnyStake returns the refusal of a build for which too few of the members are large enough, however much stake
// they have. A rate pool's stake grows with the size, so such a build often lacks the stake too, but more stake would not help.
func (e *Env) tooLargeAtAnyStake(rules Rules, t *Terms, members []*Worker, by margin) (refusal Outcome, tooLarge bool) {
	need := needOf(rules, t)
	if need == (Need{}) || e.house() {
		return Outcome{}, false
	}
	f, out := e.stakedField(rules, t, members, anyStake, by)
	if out.Code != Done {
		return Outcome{}, false
	}
	if _, ok := e.withinSize(rules, t, need, f, anyStake, by); ok {
		return Outcome{}, false
	}
	return e.sizeRefusal(rules, t, f, anyStake, by), true
}

// sizeRefusal refuses a build for which too few of the eligible workers f are large enough. It names the largest size
// that would work.
func (e *Env) sizeRefusal(rules Rules, t *Terms, f Field, stake stakeOf, by margin) Outcome {
	asked := needOf(rules, t)
	works := func(n Need) bool {
		_, ok := e.withinSize(rules, t, n, f, stake, by)
		return ok
	}
	var large []*Worker
	var processors, memories []uint64
	for _, c := range f.Eligible {
		room := e.Sandbox(c.Worker).Room
		processors = append(processors, min(asked.CPUMillis, cmp.Or(uint64(room.CPUMillis), asked.CPUMillis)))
		memories = append(memories, min(asked.MemoryBytes, cmp.Or(room.MemoryBytes, asked.MemoryBytes)))
		if room.Holds(asked) {
			large = append(large, e.Peek(c.Worker))
		}
	}
	var maximum Need
	maximum.CPUMillis = largestThat(processors, func(millis uint64) bool { return works(Need{CPUMillis: millis}) })
	maximum.MemoryBytes = largestThat(memories, func(bytes uint64) bool { return works(Need{maximum.CPUMillis, bytes}) })
	var flags []string
	if maximum.CPUMillis < asked.CPUMillis {
		flags = append(flags, "--cpus "+processorsText(max(maximum.CPUMillis, slotCPUMillis)))
	}
	if maximum.MemoryBytes < asked.MemoryBytes {
		flags = append(flags, fmt.Sprintf("--memory %dMiB", max(maximum.MemoryBytes, slotMemoryBytes)>>20))
	}
	return Refuse(CodeTooFew, "too few machines of pool %q have %s: those of %d of its %d %ss do, and up to %d of these may collude. The largest size that works is %s",
		e.Pool.Name, asked, e.fieldOf(large).Domains, f.Domains, e.Pool.Domain, auction.Colluders(uint64(e.Params.GammaPPM), f.Domains-1), strings.Join(flags, " "))
}

// largestThat returns the largest of the values that works, or 0. A value works if a larger one does.
func largestThat(values []uint64, works func(uint64) bool) uint64 {
	slices.Sort(values)
	values = slices.Compact(values)
	if failing := sort.Search(len(values), func(i int) bool { return !works(values[i]) }); failing > 0 {
		return values[failing-1]
	}
	return 0
}
