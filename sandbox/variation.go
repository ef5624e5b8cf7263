package sandbox

import (
	"cmp"
	"path"
	"strings"

	"gavel/internal/base/lazyregexp"
)

// Variation lists the deliberate differences between one run and the fixed environment. A
// validator rebuilds with a variation to find out which properties of the environment
// affect a result. Zero fields keep the fixed environment.
type Variation struct {
	// WorkRoot is the path of the input tree: a clean absolute path below the constant
	// WorkRoot, such as "/build/v3/tree".
	WorkRoot string
	// Hostname has 1 to 63 characters of a-z, 0-9 and "-".
	Hostname string
	// UID is the command's user and group, 1 to 65534. This user also owns the inputs.
	UID int
	// Umask is the command's umask, up to 0o777.
	Umask uint32
	// Locale is the value of LC_ALL, and TimeZone is the value of TZ.
	Locale, TimeZone string
	// Clock is the time of day that the command sees. If it is nil, the command sees the machine's
	// clock.
	Clock *Clock
	// CPUs is how many CPUs the command sees and may use. 0 means Limits.CPUMillis rounded
	// up. Without such a limit, the Profile decides.
	CPUs int
	// ReverseOrder makes each directory of the input tree list its entries in the reverse
	// of the usual order. (A directory with one entry has only one order.)
	ReverseOrder bool
	// CopiedInputs copies the input tree instead of putting a writable layer over it. Setting UID or
	// ReverseOrder also causes a copy, and the copy itself could change the result. So to test UID or
	// ReverseOrder alone, set CopiedInputs in both of the compared runs.
	CopiedInputs bool
	// FixedAddresses turns address space randomisation off.
	FixedAddresses bool
}

// Clock is a simulated time of day for one sandbox. Programs see the simulated time in CLOCK_REALTIME, and in
// the timestamps of files written since the command started. The file system itself stores the real times, so
// the outputs' metadata has the real times too. Clocks that only measure durations are not changed.
type Clock struct {
	// StartSeconds is the time that the clock shows when the command starts, in
	// seconds since 1970.
	StartSeconds int64
	// StepSeconds is how far the clock advances at a time. With 60, the clock stands still for a
	// minute and then jumps, so that two runs read the same time. With 0, the clock runs continuously.
	StepSeconds int64
}

// These constants limit a Variation.
const (
	maxVariedPath  = 200          // leaves the command nearly all of PATH_MAX
	maxVariedValue = 100          // characters of a locale or time zone
	maxClock       = 1<<32 - 1    // the year 2106; file systems disagree on later times
	maxClockStep   = 24 * 60 * 60 // a day
)

var hostnames = lazyregexp.New(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)

// workRoots matches paths that need no quoting in any mount options.
var workRoots = lazyregexp.New(`^/build(/[A-Za-z0-9_.-]+)+$`)

// Varies reports whether v differs from the fixed environment.
func (v Variation) Varies() bool { return v != Variation{} }

// withDefaults returns v with each zero field set to its default from the fixed environment. Clock, CPUs
// and the boolean fields are left as they are.
func (v Variation) withDefaults() Variation {
	text := func(s *string, d string) {
		if *s == "" {
			*s = d
		}
	}
	text(&v.WorkRoot, WorkRoot)
	text(&v.Hostname, Hostname)
	text(&v.Locale, locale)
	text(&v.TimeZone, timeZone)
	if v.UID == 0 {
		v.UID = UID
	}
	if v.Umask == 0 {
		v.Umask = Umask
	}
	return v
}

// Surroundings returns the environment that a runner gives the command: s.Variation, with each zero field set
// to its default. If CPUs is still 0 in the result, the command may use all CPUs.
func (s Spec) Surroundings() Variation {
	v := s.Variation.withDefaults()
	if v.CPUs == 0 && s.cpuMillis() > 0 {
		v.CPUs = int((s.cpuMillis() + 999) / 1000)
	}
	return v
}

// FileEpoch returns InputEpoch, or SourceDateEpoch if that is 0.
func (s Spec) FileEpoch() int64 { return cmp.Or(s.InputEpoch, s.SourceDateEpoch) }

// Dir returns the absolute path of the directory in which s's command starts.
func (s Spec) Dir() string { return path.Join(s.Surroundings().WorkRoot, s.WorkDir) }

func (v Variation) validate() error {
	if v.WorkRoot != "" && (len(v.WorkRoot) > maxVariedPath || path.Clean(v.WorkRoot) != v.WorkRoot || !workRoots.MatchString(v.WorkRoot)) {
		return refuse("the variation's path %q must be a clean path below %s that contains only letters, digits, \"_\", \".\" and \"-\"", v.WorkRoot, WorkRoot)
	}
	if v.Hostname != "" && !hostnames.MatchString(v.Hostname) {
		return refuse("the variation's host name %q must be 1 to 63 characters from a-z, 0-9 and \"-\"", v.Hostname)
	}
	for _, f := range []struct{ name, value string }{{"locale", v.Locale}, {"time zone", v.TimeZone}} {
		if len(f.value) > maxVariedValue || strings.ContainsRune(f.value, 0) {
			return refuse("the variation's %s %q is too long or has a NUL byte", f.name, f.value)
		}
	}
	if c := v.Clock; c != nil && (c.StartSeconds < 0 || c.StartSeconds > maxClock || c.StepSeconds < 0 || c.StepSeconds > maxClockStep) {
		return refuse("the variation's clock starts at Unix time %d (want 0 to %d) and steps by %d seconds (want 0 to %d)", c.StartSeconds, int64(maxClock), c.StepSeconds, maxClockStep)
	}
	for _, f := range []struct {
		name       string
		value, max int64
	}{{"user", int64(v.UID), UID}, {"umask", int64(v.Umask), 0o777}, {"number of CPUs", int64(v.CPUs), maxCPUMillis / 1000}} {
		if f.value < 0 || f.value > f.max {
			return refuse("the variation's %s is %d; want 0 to %d", f.name, f.value, f.max)
		}
	}
	return nil
}

// VariesInputs reports whether s.Variation forces every kind of runner to copy the input tree. Another user id, a
// reversed order of directory entries, and Variation.CopiedInputs each force a copy.
func (s Spec) VariesInputs() bool {
	v := s.Surroundings()
	return v.UID != UID || v.ReverseOrder || v.CopiedInputs
}
