package build

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"gavel/raftfsm/wire"
)

// All runs of a build have the same sandbox profile (RuleOneProfile). docs/spec/PROTOCOL.md, 8.7, has the reasons.

// Profile is what a build can see of its sandbox. Builds under older rules have the zero Profile, which every worker gives.
type Profile struct {
	Number  uint32 // of the sandbox's behaviour, from 1
	OneUser bool   // all files of an image belong to the command's user
}

const oneUserSuffix = "-one-user"

// String returns "1" or "1-one-user", and "" for the zero Profile.
func (p Profile) String() string {
	if p.Number == 0 {
		return ""
	}
	if p.OneUser {
		return fmt.Sprint(p.Number, oneUserSuffix)
	}
	return fmt.Sprint(p.Number)
}

// ParseProfile reads what String writes.
func ParseProfile(text string) (Profile, error) {
	digits, oneUser := strings.CutSuffix(text, oneUserSuffix)
	n, _ := strconv.ParseUint(digits, 10, 32) // the comparison below finds every error
	if p := (Profile{uint32(n), oneUser}); p.String() == text {
		return p, nil
	}
	return Profile{}, fmt.Errorf("sandbox profile %.40q: want 1, or 1-one-user for workers without root", text)
}

func (p *Profile) codeFields(c *wire.Coder) { c.U32(&p.Number); c.Bool(&p.OneUser) }

// Code is the canonical encoding. The zero Profile has none.
func (p *Profile) Code(c *wire.Coder) {
	p.codeFields(c)
	if c.Err() == nil && p.Number == 0 {
		c.Refuse("sandbox profiles are numbered from 1")
	}
}

// Like reports whether two profiles give ordinary builds on a platform the same results. Owners count only in an image.
func (p Profile) Like(other Profile, platform string) bool {
	return p.Number == other.Number && (platform == PlatformHost || p.OneUser == other.OneUser)
}

// Limits of a Sandbox. Each worker's is in the farm state.
const (
	maxProfiles     = 16
	maxReleaseBytes = 128
)

// Sandbox is what a worker states about its program. It is part of the registration, so each process replaces it.
type Sandbox struct {
	Profiles []Profile // that the worker gives; empty for a release that states none
	Release  string    // only for people
	Room     Room
}

// Code is the canonical encoding.
func (s *Sandbox) Code(c *wire.Coder) {
	wire.Records(c, &s.Profiles, maxProfiles)
	c.String(&s.Release, maxReleaseBytes)
	if c.Err() == nil && (len(s.Profiles) == 0 || !ValidReason(s.Release)) {
		c.Refuse("a worker must state at least one sandbox profile, and a release without control characters")
	}
	s.Room.Code(c)
}

// Gives reports whether the worker may run builds of a profile on a platform, in a pool of the lane. A worker that
// states nothing gives number 1 in a private pool, and nothing where it could lose stake. There it needs the very
// profile also without an image, because a build sees the owner of /tmp and the order of its inputs.
func (s Sandbox) Gives(p Profile, platform string, lane Lane) bool {
	if len(s.Profiles) == 0 && lane == LaneHouse {
		return p.Number <= 1
	}
	return p.Number == 0 || slices.ContainsFunc(s.Profiles, func(own Profile) bool { return own == p || lane == LaneHouse && own.Like(p, platform) })
}

// GivesAll is Gives for each of the platforms.
func (s Sandbox) GivesAll(p Profile, platforms []string, lane Lane) bool {
	return !slices.ContainsFunc(platforms, func(platform string) bool { return !s.Gives(p, platform, lane) })
}

// Offering is a worker's sandbox, with the platforms that the worker offers.
type Offering struct {
	Sandbox
	Platforms []string
}

// CommonProfile returns the stated profile under which the fewest workers of a pool lose work, or number 1 if they
// state none. A tie goes to the higher number, and then to the profile with owners. A private pool also gives work to workers
// without a statement, so it then takes what they most likely do.
func CommonProfile(workers []Offering, lane Lane) Profile {
	best, most, seen := Profile{Number: 1}, -1, map[Profile]bool{}
	for _, w := range workers {
		for _, p := range w.Profiles {
			if seen[p] {
				continue
			}
			givers := len(slices.DeleteFunc(slices.Clone(workers), func(o Offering) bool { return !o.GivesAll(p, o.Platforms, lane) }))
			if order := cmp.Or(cmp.Compare(givers, most), cmp.Compare(p.Number, best.Number)); order > 0 || order == 0 && !p.OneUser {
				best, most = p, givers
			}
			seen[p] = true
		}
	}
	if lane == LaneHouse && most >= 0 && slices.ContainsFunc(workers, func(o Offering) bool { return len(o.Profiles) == 0 }) {
		best.OneUser = mostlyOneUser(workers, func(o Offering) Sandbox { return o.Sandbox })
	}
	return best
}

// mostlyOneUser reports whether at least half of the workers with a statement prefer one user. That is the best guess of
// what the pool's machines did under older rules, and of what those without a statement still do.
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

// gives says that a worker gives a profile on a platform.
func (e *Env) gives(w *Worker, p Profile, platform string) bool {
	return p.Number == 0 || e.Sandbox(w.ID).Gives(p, platform, e.Pool.Lane)
}

// mayBeLeased says that a worker takes work, and gives the pool's profile on all that it offers.
func (e *Env) mayBeLeased(w *Worker) bool {
	return e.takesWork(w) && (e.Profile.Number == 0 || e.Sandbox(w.ID).GivesAll(e.Profile, w.Platforms, e.Pool.Lane))
}

// profileHint ends a refusal for too few workers, if some were left out for their sandbox.
func (e *Env) profileHint(p Profile, platform string, leftOut []*Worker) string {
	if len(leftOut) == 0 {
		return ""
	}
	other, remedy := Profile{p.Number, true}, "Upgrade them (gavel worker list says what each one lacks)"
	if slices.ContainsFunc(leftOut, func(w *Worker) bool { return e.gives(w, other, platform) }) {
		remedy = fmt.Sprintf("Run them as root, or the admin types gavel pool set %s --sandbox-profile %v", e.Pool.Name, other)
	}
	return fmt.Sprintf(". Workers that do not give the pool's sandbox profile %v do not count: there are %d, such as %s. %s", p, len(leftOut), leftOut[0].Name, remedy)
}

// contestProfile is the profile of a challenge's panel. A build under older rules had number 1, with or without
// owners. Its panel must still agree on one, so it takes the one that most workers give by themselves.
func (e *Env) contestProfile(m *Claim) Profile {
	if m.Profile.Number == 0 && e.Rules.Has(RuleOneProfile) {
		return Profile{1, mostlyOneUser(e.Workers(), func(w *Worker) Sandbox { return e.Sandbox(w.ID) })}
	}
	return m.Profile
}
