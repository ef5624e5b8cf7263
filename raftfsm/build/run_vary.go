package build

import (
	"fmt"
	"math/bits"
	"strings"

	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// Dimensions is a set of properties of a build's environment, such as its path or clock. In Terms it lists the
// properties that validators change in an extra run. In Findings it lists the properties that were changed, or that
// changed the result.
type Dimensions uint32

// These are the properties of the environment that can be varied. Their values are encoded, and must never change.
const (
	VaryPath      Dimensions = 1 << iota // the directory of the input tree
	VaryHostname                         // the host name
	VaryUID                              // user and group ids
	VaryUmask                            // the mask for the modes of new files
	VaryLocale                           // LC_ALL
	VaryTimeZone                         // TZ
	VaryClock                            // the time of day
	VaryCPUs                             // the number of CPUs
	VaryOrder                            // the order in which directories list their entries
	VaryAddresses                        // address space randomisation

	VaryAll = VaryAddresses<<1 - 1
)

// dimensionNames are the names that --vary takes, in the order of their bits.
var dimensionNames = []string{"path", "hostname", "uid", "umask", "locale", "timezone", "clock", "cpus", "order", "addresses"}

// Names lists the set's members in the order of their bits.
func (d Dimensions) Names() []string {
	names := make([]string, 0, bits.OnesCount32(uint32(d)))
	for i, n := range dimensionNames {
		if d&(1<<i) != 0 {
			names = append(names, n)
		}
	}
	return names
}

func (d Dimensions) String() string {
	if d == 0 {
		return "nothing"
	}
	return strings.Join(d.Names(), ", ")
}

// ParseDimensions parses a list of dimension names. The name "all" means every dimension.
func ParseDimensions(names []string) (Dimensions, error) {
	var d Dimensions
next:
	for _, name := range names {
		if name == "all" {
			d |= VaryAll
			continue
		}
		for i, n := range dimensionNames {
			if n == name {
				d |= 1 << i
				continue next
			}
		}
		return 0, fmt.Errorf("%q cannot be varied; want all, or some of %s", name, strings.Join(dimensionNames, ", "))
	}
	return d, nil
}

// Each calls f once for each dimension in the set.
func (d Dimensions) Each(f func(one Dimensions)) {
	for rest := d; rest != 0; rest &= rest - 1 {
		f(rest & -rest)
	}
}

// Finding is the outcome of a worker's extra run in a varied environment.
type Finding uint8

// These are the outcomes of running a build again in a varied environment.
const (
	FindNothing     Finding = 0 // it was not tried
	FindSame        Finding = 1 // the same result
	FindDepends     Finding = 2 // another result; each dimension in Broke alone changes it
	FindTogether    Finding = 3 // another result, but no dimension changes it alone
	FindUnstable    Finding = 4 // two builds in one environment differ, even with a fixed clock and without address randomisation
	FindUnfinished  Finding = 5 // another result; a limit was hit or the time was too short to find the cause
	maxFindingKnown         = FindUnfinished
)

var findingNames = []string{"not tried", "same", "depends", "depends on several together", "unstable", "unfinished"}

func (f Finding) String() string {
	if int(f) < len(findingNames) {
		return findingNames[f]
	}
	return fmt.Sprintf("finding-%d", uint8(f))
}

// Findings is a worker's report on its runs in a varied environment. It does not affect payments, so nobody gains from
// a false report.
type Findings struct {
	Finding Finding
	Tried   Dimensions // what was varied; a machine may not be able to vary everything
	Broke   Dimensions // the dimensions that change the result, for FindDepends
}

// Code encodes or decodes the value in its canonical form.
func (f *Findings) Code(c *wire.Coder) {
	c.U8((*uint8)(&f.Finding))
	f.codeDimensions(c)
}

func (f *Findings) codeDimensions(c *wire.Coder) {
	c.U32((*uint32)(&f.Tried))
	c.U32((*uint32)(&f.Broke))
	if c.Decoding() && c.Err() == nil {
		if why := f.malformed(); why != "" {
			c.Refuse("findings of varied builds: %s", why)
		}
	}
}

func (f *Findings) malformed() string {
	switch {
	case f.Finding > maxFindingKnown:
		return "an unknown finding"
	case f.Tried&^VaryAll != 0 || f.Broke&^f.Tried != 0:
		return "a dimension that was not tried"
	case (f.Finding == FindNothing) != (f.Tried == 0):
		return "a finding without a trial, or the reverse"
	case (f.Finding == FindDepends) != (f.Broke != 0):
		return "a dependence without a dimension, or the reverse"
	}
	return ""
}

// Blind mixes the findings into a commitment's nonce, so that the commitment covers them too. Without
// findings it returns nonce unchanged. Otherwise it returns
//
//	H("findings" ‖ nonce ‖ finding ‖ tried ‖ broke)
//
// So the coordinator that proposes the opening cannot change the findings.
func (f Findings) Blind(nonce ID) ID {
	if f == (Findings{}) {
		return nonce
	}
	return wire.NewHasher("findings").Fixed(nonce).U64(uint64(f.Finding)).U64(uint64(f.Tried)).U64(uint64(f.Broke)).Sum()
}

// VariedBuilds is the largest number of runs that a validator needs to find out whether a result depends on the
// environment. Its assignment may therefore take that many times the build's timeout.
//
// The validator makes one run in the normal environment and one in a varied environment. If the results differ, it
// makes two runs with a fixed clock and fixed memory addresses. It then makes one run for each of the ten properties
// that can be varied. If none of them explains the difference, it makes a last run in the normal environment.
const VariedBuilds = 5 + 10

// varies reports whether the worker in the given round and seat also runs the build in a varied environment. Validators
// do so if the terms ask for it. So do panel members, because they must not be able to tell that they are not
// validators.
func (b *Build) varies(round Round, seat uint32) bool {
	return b.Terms.Vary != 0 && round != RoundRecheck && seat != 0
}

// VariedBy returns the properties of the environment that an attempt's worker must vary in an extra run.
func (b *Build) VariedBy(a *Attempt) Dimensions {
	if !b.varies(a.Round, a.Seat) {
		return 0
	}
	return b.Terms.Vary
}

// seatRuns returns how many fees an attempt earns: two if its worker also runs the build in a varied environment, and
// otherwise one.
func (b *Build) seatRuns(round Round, seat uint32) escrow.Credits {
	if b.varies(round, seat) {
		return 2
	}
	return 1
}

// Reported returns what the worker of attempt a found when it ran the build again in a varied environment, such as with
// another time zone. The result is empty if the worker varied a property that it was not asked to vary.
func (b *Build) Reported(a *Attempt) Findings {
	if a.State != AttemptOpened || a.LackedBytes || a.Opening.Findings.Tried&^b.VariedBy(a) != 0 {
		return Findings{}
	}
	return a.Opening.Findings
}

// Varied returns the properties of the environment that at least one worker of the build has varied.
func (b *Build) Varied() (d Dimensions) {
	for i := range b.Attempts {
		d |= b.Reported(&b.Attempts[i]).Tried
	}
	return d
}

// Dependence is a property of the environment on which a build's result was found to depend.
type Dependence struct {
	Dimension Dimensions // one
	Found     uint32     // number of workers whose findings name it
	Tried     uint32     // number of workers that varied it
}

// Dependences lists the properties of the environment on which the build's result was found to depend, in the order of
// their bits.
func (b *Build) Dependences() []Dependence {
	var all []Dependence
	VaryAll.Each(func(one Dimensions) {
		d := Dependence{Dimension: one}
		for i := range b.Attempts {
			f := b.Reported(&b.Attempts[i])
			if f.Tried&one == 0 {
				continue
			}
			d.Tried++
			if f.Broke&one != 0 {
				d.Found++
			}
		}
		if d.Found > 0 {
			all = append(all, d)
		}
	})
	return all
}
