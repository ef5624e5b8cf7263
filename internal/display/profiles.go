package display

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/sandbox"
)

// This file converts a worker's sandbox profiles to and from protocol messages, and explains in words why a pool leaves
// a worker out. Coordinators, workers and commands all use the same explanation. The rules are in raftfsm/build.

// SandboxOf returns the sandbox profiles and the release that a worker declares to the farm, given its runner's description
// and the program's version string.
func SandboxOf(d sandbox.Description, release string) build.Sandbox {
	release, _, _ = strings.Cut(release, ", go") // the version and the commit are enough
	release = strings.NewReplacer(", commit ", "+", " with changes", "-changed").Replace(release)
	s := build.Sandbox{Release: fmt.Sprintf("%.60s", release)}
	for _, p := range d.Profiles {
		s.Profiles = append(s.Profiles, build.Profile(p))
	}
	return s
}

// SandboxUnder returns s with the profiles that a worker may state under the given rules. Before build.RuleSecondProfile it
// leaves number 2 out. Those rules give a tie to the higher number, so an upgrade of the workers would change a pool.
func SandboxUnder(rules build.Rules, s build.Sandbox) build.Sandbox {
	if !rules.Has(build.RuleSecondProfile) {
		s.Profiles = slices.DeleteFunc(slices.Clone(s.Profiles), func(p build.Profile) bool { return p.Number == 2 })
	}
	return s
}

// ShowSandbox converts a worker's declared sandbox to a protocol message. It returns nil if s has no profiles.
func ShowSandbox(s build.Sandbox) *gavelv1.Sandbox {
	if len(s.Profiles) == 0 {
		return nil
	}
	m := &gavelv1.Sandbox{Release: s.Release}
	for _, p := range s.Profiles {
		m.Profiles = append(m.Profiles, p.String())
	}
	return m
}

// ReadSandbox converts a protocol message to a worker's declared sandbox. It skips profiles that it cannot parse.
func ReadSandbox(m *gavelv1.Sandbox) build.Sandbox {
	s := build.Sandbox{Release: m.GetRelease()}
	for _, text := range m.GetProfiles() {
		if p, _ := build.ParseProfile(text); p.Number > 0 {
			s.Profiles = append(s.Profiles, p)
		}
	}
	return s
}

// WhyLeftOut returns a message that explains which builds a worker does not get because it lacks the pool's sandbox
// profile p, and how to fix that. It returns "" if the worker provides p on all its platforms.
//
// The message may suggest another profile for the pool. It does so only if none of the pool's workers (the argument
// `members`) would lose work by it, because the farm refuses a change by which one would.
func WhyLeftOut(s build.Sandbox, platforms []string, pool string, lane build.Lane, p build.Profile, members iter.Seq[build.Offering]) string {
	switch {
	case s.GivesAll(p, platforms, lane):
		return ""
	case len(s.Profiles) == 0:
		return fmt.Sprintf("gets no builds from pool %s, because its release states no sandbox profile: upgrade it", pool)
	}
	builds, remedy, other := "builds", "run it as root", build.Profile{Number: p.Number, OneUser: !p.OneUser}
	if p.OneUser {
		remedy = "run it with the sandbox native, or with docker and the newest release"
	}
	if !slices.ContainsFunc(s.Profiles, func(own build.Profile) bool { return own.Number == p.Number }) {
		remedy, other = "install a release that gives it", s.Profiles[0]
	} else if lane == build.LaneHouse {
		builds = "builds with an image"
	}
	why := fmt.Sprintf("gets no %s from pool %s, which has the sandbox profile %v: %s", builds, pool, p, remedy)
	for m := range members {
		if m.GivesAll(p, m.Platforms, lane) && !m.GivesAll(other, m.Platforms, lane) {
			return why
		}
	}
	return fmt.Sprintf("%s, or the admin types gavel pool set %s --sandbox-profile %v", why, pool, other)
}
