package build

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"gavel/raftfsm/wire"
)

// All runs of a build have the same sandbox profile (RuleOneProfile). docs/spec/PROTOCOL.md, 8.7, has the reasons.

// Profile identifies the behaviour of a sandbox, as far as a build can observe it. Builds under older rules have the
// zero Profile, which every worker supports.
type Profile struct {
	Number  uint32 // of the sandbox's behaviour, from 1
	OneUser bool   // all files of an image belong to the command's user
}

const oneUserSuffix = "-one-user"

// String returns a text such as "1" or "2-one-user", and "" for the zero Profile.
func (p Profile) String() string {
	if p.Number == 0 {
		return ""
	}
	if p.OneUser {
		return fmt.Sprint(p.Number, oneUserSuffix)
	}
	return fmt.Sprint(p.Number)
}

// ParseProfile parses the output of Profile.String.
func ParseProfile(text string) (Profile, error) {
	digits, oneUser := strings.CutSuffix(text, oneUserSuffix)
	n, _ := strconv.ParseUint(digits, 10, 32) // the comparison below finds every error
	if p := (Profile{uint32(n), oneUser}); p.String() == text {
		return p, nil
	}
	return Profile{}, fmt.Errorf("sandbox profile %.40q: want 1 or 2, or 1-one-user or 2-one-user for workers without root", text)
}

func (p *Profile) codeFields(c *wire.Coder) { c.U32(&p.Number); c.Bool(&p.OneUser) }

// Code encodes or decodes a profile in its canonical form. It refuses the zero Profile.
func (p *Profile) Code(c *wire.Coder) {
	p.codeFields(c)
	if c.Err() == nil && p.Number == 0 {
		c.Refuse("sandbox profiles are numbered from 1")
	}
}

// Like reports whether ordinary builds on a platform get the same results under both profiles. The difference in file
// owners (OneUser) matters only for a build in an image.
func (p Profile) Like(other Profile, platform string) bool {
	return p.Number == other.Number && (platform == PlatformHost || p.OneUser == other.OneUser)
}

// These constants limit the size of a Sandbox, because the farm state stores one for each worker.
const (
	maxProfiles     = 16
	maxReleaseBytes = 128
)

// Sandbox is a worker's description of its own sandbox: the supported profiles, the release and the available
// resources. It is part of the registration, so each new worker process replaces it.
type Sandbox struct {
	Profiles []Profile // that the worker gives; empty for a release that states none
	Release  string    // only for people
	Room     Room
}

// Code encodes or decodes the value in its canonical form.
func (s *Sandbox) Code(c *wire.Coder) { s.code(c, true) }

func (s *Sandbox) code(c *wire.Coder, withProcessors bool) {
	wire.Records(c, &s.Profiles, maxProfiles)
	c.String(&s.Release, maxReleaseBytes)
	if c.Err() == nil && (len(s.Profiles) == 0 || !ValidReason(s.Release)) {
		c.Refuse("a worker must state at least one sandbox profile, and a release without control characters")
	}
	s.Room.code(c, withProcessors)
}

// Gives reports whether the worker's sandbox behaves as profile p requires, for a build on the given platform. The
// argument `lane` says which type of pool the build is in.
//
// In a private pool, a profile with the same effect on that platform suffices. A worker that reports no profiles counts
// there as supporting profile 1.
//
// In a pool with stake, the worker must have reported exactly p. That holds even for a build without an image, because
// a build can see the owner of /tmp and the order of its inputs.
func (s Sandbox) Gives(p Profile, platform string, lane Lane) bool {
	if len(s.Profiles) == 0 && lane == LaneHouse {
		return p.Number <= 1
	}
	return p.Number == 0 || slices.ContainsFunc(s.Profiles, func(own Profile) bool { return own == p || lane == LaneHouse && own.Like(p, platform) })
}

// GivesAll reports whether the worker may run builds with sandbox profile p on all of the given platforms (see Gives).
func (s Sandbox) GivesAll(p Profile, platforms []string, lane Lane) bool {
	return !slices.ContainsFunc(platforms, func(platform string) bool { return !s.Gives(p, platform, lane) })
}

// Offering is a worker's sandbox, with the platforms that the worker offers.
type Offering struct {
	Sandbox
	Platforms []string
}

// CommonProfile returns the sandbox behaviour (the profile) that the most of the given workers support. It chooses
// among the profiles that the workers report, and returns profile 1 if they report none. A tie goes to the higher
// profile number, and then to the profile without OneUser.
//
// A private pool also gives work to workers that report no profile. If the list has such workers, the result's OneUser
// is set to how they most likely behave.
func CommonProfile(workers []Offering, lane Lane) Profile {
	return CommonProfilePreferring(0, workers, lane)
}

// CommonProfilePreferring is like CommonProfile, but a tie goes first to the given profile number. 0 prefers none.
func CommonProfilePreferring(number uint32, workers []Offering, lane Lane) Profile {
	rank := func(p Profile) uint64 {
		if p.Number == number {
			return math.MaxUint64
		}
		return uint64(p.Number)
	}
	best, maximum, seen := Profile{Number: 1}, -1, map[Profile]bool{}
	for _, w := range workers {
		for _, p := range w.Profiles {
			if seen[p] {
				continue
			}
			givers := len(slices.DeleteFunc(slices.Clone(workers), func(o Offering) bool { return !o.GivesAll(p, o.Platforms, lane) }))
			if order := cmp.Or(cmp.Compare(givers, maximum), cmp.Compare(rank(p), rank(best))); order > 0 || order == 0 && !p.OneUser {
				best, maximum = p, givers
			}
			seen[p] = true
		}
	}
	if lane == LaneHouse && maximum >= 0 && slices.ContainsFunc(workers, func(o Offering) bool { return len(o.Profiles) == 0 }) {
		best.OneUser = mostlyOneUser(workers, func(o Offering) Sandbox { return o.Sandbox })
	}
	return best
}

// mostlyOneUser guesses whether a pool's sandboxes make all files of an image belong to one user (Profile.OneUser). The
// guess is true if at least half of the workers that report sandbox profiles prefer such a profile. It is needed where
// nothing was reported: for builds under older rules, and for workers that report no profile.
func mostlyOneUser[W any](workers []W, stated func(W) Sandbox) bool {
	lead, some := 0, false
	for _, w := range workers {
		if own := stated(w).Profiles; len(own) > 0 {
			lead, some = lead-1, true
			if own[0].OneUser {
				lead += 2
			}
		}
	}
	return some && lead >= 0
}

// supportsProfile reports whether a worker supports sandbox profile p on a platform.
func (e *Env) supportsProfile(w *Worker, p Profile, platform string) bool {
	return p.Number == 0 || e.Sandbox(w.ID).Gives(p, platform, e.Pool.Lane)
}

// mayBeLeased reports whether a worker accepts work, and supports the pool's sandbox profile on all platforms that it
// offers.
func (e *Env) mayBeLeased(w *Worker) bool {
	return e.takesWork(w) && (e.Profile.Number == 0 || e.Sandbox(w.ID).GivesAll(e.Profile, w.Platforms, e.Pool.Lane))
}

// profileHint returns text to append to a refusal for too few workers, if some workers were left out because they lack
// the sandbox profile. Otherwise it returns "".
func (e *Env) profileHint(p Profile, platform string, leftOut []*Worker) string {
	if len(leftOut) == 0 {
		return ""
	}
	other, remedy := Profile{p.Number, true}, "Upgrade them (gavel worker list says what each one lacks)"
	if slices.ContainsFunc(leftOut, func(w *Worker) bool { return e.supportsProfile(w, other, platform) }) {
		remedy = fmt.Sprintf("Run them as root, or the admin types gavel pool set %s --sandbox-profile %v", e.Pool.Name, other)
	}
	return fmt.Sprintf(". Workers that do not give the pool's sandbox profile %v do not count: there are %d, such as %s. %s", p, len(leftOut), leftOut[0].Name, remedy)
}

// contestProfile returns the sandbox behaviour (the profile) with which a panel must rebuild a challenged result.
// Normally that is the profile of the challenged build.
//
// A build under older rules has recorded none. It ran with profile 1, but the value of Profile.OneUser is unknown. All
// panel members must use the same value, so contestProfile picks the one that most workers prefer.
func (e *Env) contestProfile(m *Claim) Profile {
	if m.Profile.Number == 0 && e.Rules.Has(RuleOneProfile) {
		return Profile{1, mostlyOneUser(e.Workers(), func(w *Worker) Sandbox { return e.Sandbox(w.ID) })}
	}
	return m.Profile
}
