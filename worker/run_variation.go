package worker

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"gavel/api/action"
	"gavel/internal/base/retry"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/sandbox"
	"gavel/worker/engine"
)

// variationFields maps each aspect of the environment that can be varied to the name of the sandbox.Variation field
// that sets it.
var variationFields = map[build.Dimensions]string{
	build.VaryPath: "WorkRoot", build.VaryHostname: "Hostname", build.VaryUID: "UID", build.VaryUmask: "Umask", build.VaryLocale: "Locale",
	build.VaryTimeZone: "TimeZone", build.VaryClock: "Clock", build.VaryCPUs: "CPUs", build.VaryOrder: "ReverseOrder", build.VaryAddresses: "FixedAddresses",
}

// A validator chooses from these values when it runs a build in a varied environment, to find out what the result
// depends on. All values differ from those that builds normally get. The choice depends on the assignment, so
// validators usually differ from each other too.
var (
	variedUmasks = []uint32{0o077, 0o027, 0o002}
	// variedLocales need not be installed. If a locale is missing, programs use the plain C locale,
	// which is not UTF-8.
	variedLocales = []string{"et_EE.UTF-8", "tr_TR.UTF-8", "fr_CH.UTF-8"}
	// variedZones lie west of Greenwich. SOURCE_DATE_EPOCH is midnight UTC, so its date is different
	// in these zones. The zones are written as TZ rules, because zone names do not work in images
	// without zone data.
	variedZones = []string{"GVL+11:30", "GVM+9", "GVN+6:45"}
)

// Varied clocks are ahead of the real time. The times of inputs and of new files are then
// in the past, as programs expect. Year, month, day, weekday, hour, minute and second all
// change.
const (
	day        = 24 * 60 * 60
	clockAhead = 397*day + 5*3600 + 17*60 + 43
	// These constants set the time at which a build's simulated clock is stopped: noon (UTC) of the next day. Most things
	// that are valid today, such as certificates, are still valid then. All time zones in variedZones have the same date at
	// that time. So if a build sees another date, the cause is the clock and not the time zone.
	clockHeldAhead  = day
	clockHeldOffset = 12 * 3600
	clockHeldStep   = 60 * 60 // seconds for which the clock stands still

	// Varied user ids start at firstVariedUID. There are variedUIDs of them.
	variedUIDs     = 50_000
	firstVariedUID = 1_000
)

// environments makes the varied environments for one assignment. The values are
// derived from the assignment, so that a repeated build uses the same values. Only
// clocks depend on the current time.
type environments struct {
	seed     build.ID
	fixedCPU int // how many CPUs the fixed environment shows
	machine  int // how many CPUs the machine has
	now      int64
}

// variableDimensions returns those aspects of the environment in dims, such as the clock or the host name, that this
// machine can vary. The argument `cannot` names the fields of sandbox.Variation that the sandbox does not support.
func (e environments) variableDimensions(dims build.Dimensions, cannot []string) build.Dimensions {
	var able build.Dimensions
	dims.Each(func(one build.Dimensions) {
		if slices.Contains(cannot, variationFields[one]) || one == build.VaryCPUs && e.otherCPUs() == 0 {
			return
		}
		able |= one
	})
	return able
}

// otherCPUs returns a CPU count that differs from the one that builds normally see, for a run in a varied environment.
// It returns 0 if the machine offers no other count.
func (e environments) otherCPUs() int {
	switch {
	case e.fixedCPU > 1:
		return 1
	case e.machine > 1:
		return 2
	}
	return 0
}

// variedEnvironment returns the fixed (standard) build environment with the dimensions in dims changed.
func (e environments) variedEnvironment(dims build.Dimensions) sandbox.Variation {
	v := e.vary(sandbox.Variation{}, dims)
	if dims&build.VaryClock != 0 {
		v.Clock = &sandbox.Clock{StartSeconds: e.now + clockAhead}
	}
	v.FixedAddresses = dims&build.VaryAddresses != 0
	return v
}

// controlledEnvironment returns an environment with as little randomness as possible, in which the aspects that dims
// selects are varied. It stops the clock, and turns off address randomisation unless dims selects that. It does each
// only if the argument `able` says that the machine can.
func (e environments) controlledEnvironment(dims, able build.Dimensions) sandbox.Variation {
	v := e.vary(sandbox.Variation{}, dims)
	if able&build.VaryClock != 0 {
		start := e.now - e.now%day + clockHeldAhead + clockHeldOffset
		if dims&build.VaryClock != 0 {
			start += clockAhead
		}
		v.Clock = &sandbox.Clock{StartSeconds: start, StepSeconds: clockHeldStep}
	}
	v.FixedAddresses = able&build.VaryAddresses != 0 && dims&build.VaryAddresses == 0
	v.CopiedInputs = true // varying the user id or file order needs copied inputs; always copy, so that all builds are comparable
	return v
}

// vary returns v with the aspects of the environment that dims selects, such as the host name or the umask, set to
// unusual values. It leaves the clock and address randomisation to the callers.
func (e environments) vary(v sandbox.Variation, dims build.Dimensions) sandbox.Variation {
	name := hex.EncodeToString(e.seed[:4])
	pick := func(at, n int) int { return int(e.seed[at]) % n }
	if dims&build.VaryPath != 0 {
		v.WorkRoot = sandbox.WorkRoot + "/v" + name + "/tree"
	}
	if dims&build.VaryHostname != 0 {
		v.Hostname = "host-" + name
	}
	if dims&build.VaryUID != 0 {
		v.UID = firstVariedUID + (int(e.seed[5])<<8|int(e.seed[6]))%variedUIDs
	}
	if dims&build.VaryUmask != 0 {
		v.Umask = variedUmasks[pick(7, len(variedUmasks))]
	}
	if dims&build.VaryLocale != 0 {
		v.Locale = variedLocales[pick(8, len(variedLocales))]
	}
	if dims&build.VaryTimeZone != 0 {
		v.TimeZone = variedZones[pick(9, len(variedZones))]
	}
	if dims&build.VaryCPUs != 0 {
		v.CPUs = e.otherCPUs()
	}
	v.ReverseOrder = dims&build.VaryOrder != 0
	return v
}

// errLimit is returned if a varied build hit a limit, or if no time is left for another build. The
// build's outcome is then unknown.
var errLimit = errors.New("a rebuild with a changed environment hit a time or resource limit")

// explore runs a build once more in a varied environment. If the result differs from `fixed`, the result in the usual
// environment, explore finds out which aspects of the environment are the cause.
func (s *sandboxRunner) explore(ctx context.Context, j *Job, a *action.Action, spec sandbox.Spec, fixed *build.Manifest) (build.Findings, error) {
	if fixed.Status != build.StatusExited || fixed.ExitCode != 0 {
		return build.Findings{}, nil // a failed build has no outputs to compare
	}
	// This timeout is shorter than the assignment's time limit, so the worker always has time to commit to the
	// result from the fixed environment.
	ctx, cancel := context.WithTimeoutCause(ctx, time.Duration(build.VariedBuilds-1)*j.allowance.narrow(spec.Limits).Timeout(), errLimit)
	defer cancel()
	e := environments{
		seed: wire.NewHasher("environment").Fixed(j.Build).Fixed(j.Lease).Sum(), machine: runtime.NumCPU(), now: time.Now().Unix(),
	}
	if e.fixedCPU = spec.Surroundings().CPUs; e.fixedCPU == 0 {
		e.fixedCPU = e.machine
	}
	able := e.variableDimensions(build.VaryAll, s.runner.Describe().CannotVary)
	summary := fixed.Summarise()
	search := search{environments: e, tried: j.Vary & able, able: able, fixed: summary.Digest(),
		build: func(v sandbox.Variation) (build.ID, error) { return s.rebuild(ctx, j, a, spec, v) }}
	f, err := search.run()
	if err != nil && (ctx.Err() == nil || errors.Is(context.Cause(ctx), errLimit)) {
		// The build in the fixed environment has succeeded. A failure here only leaves the variation report
		// incomplete.
		s.log.Warn("varying the environment failed", "build", full(j.Build), "lease", short(j.Lease), "why", err)
		f, err = build.Findings{Finding: build.FindUnfinished, Tried: search.tried}, nil
	}
	if err == nil && f.Finding > build.FindSame {
		s.log.Info("the result depends on the environment", "build", full(j.Build), "lease", short(j.Lease), "finding", f.Finding, "on", f.Broke)
	}
	return f, err
}

// rebuild runs a job's command in another environment and returns its result's digest.
func (s *sandboxRunner) rebuild(ctx context.Context, j *Job, a *action.Action, spec sandbox.Spec, v sandbox.Variation) (build.ID, error) {
	spec.Variation, spec.OutputDir, spec.Log = v, filepath.Join(j.Dir, variedName), nil
	if spec.VariesInputs() {
		if _, err := s.copyBytes(ctx, a); err != nil {
			return build.ID{}, err
		}
	}
	defer os.RemoveAll(spec.OutputDir) // if this fails, the outputs are deleted with the job's directory
	var res sandbox.Result
	wait := retryFirst
	for n := 1; ; n++ {
		err := engine.ClearDir(spec.OutputDir)
		if err == nil {
			res, err = engine.Run(ctx, s.runner, spec)
		}
		if err == nil {
			break
		}
		if n == runTries || errors.Is(err, errUnfit) || !retry.Pause(ctx, wait) {
			return build.ID{}, fmt.Errorf("varying the environment: %w", err)
		}
		wait *= 4
	}
	m, _, err := engine.Manifest(ctx, res, spec.OutputDir, engine.Compared(a))
	if err != nil {
		return build.ID{}, err
	}
	if m.Status.ResourceLimit() {
		return build.ID{}, errLimit
	}
	summary := m.Summarise()
	return summary.Digest(), nil
}

// search finds out which aspects of the environment, such as the clock or the host name, change a build's result. The
// code calls these aspects dimensions.
type search struct {
	environments
	tried, able build.Dimensions
	fixed       build.ID // result in the fixed environment
	build       func(sandbox.Variation) (build.ID, error)
}

// run finds out which aspects of the environment (dimensions), such as the clock or the host name, change a build's
// result. It needs one build if none does, and otherwise at most build.VariedBuilds − 1. It names a dimension only if
// changing that dimension alone changed the result.
//
// The compared builds run with a stopped clock and without address randomisation, where the machine allows that (see
// controlledEnvironment). Before and after the comparison, a build with no dimension changed confirms that the result
// is stable under these conditions.
func (s *search) run() (build.Findings, error) {
	f := build.Findings{Tried: s.tried}
	if s.tried == 0 {
		return f, nil
	}
	err := s.find(&f)
	if errors.Is(err, errLimit) {
		f.Finding, f.Broke, err = build.FindUnfinished, 0, nil
	}
	return f, err
}

func (s *search) find(f *build.Findings) error {
	varied, err := s.build(s.variedEnvironment(s.tried))
	if err != nil {
		return err
	}
	if varied == s.fixed {
		f.Finding = build.FindSame
		return nil
	}
	if dated, err := s.dependsOnDate(); err != nil {
		return err
	} else if dated {
		f.Finding, f.Broke = build.FindDepends, build.VaryClock
		return nil
	}
	still, err := s.build(s.controlledEnvironment(0, s.able))
	if err != nil {
		return err
	}
	steady := func() bool {
		var again build.ID
		if again, err = s.build(s.controlledEnvironment(0, s.able)); err == nil && again != still {
			f.Finding, f.Broke = build.FindUnstable, 0
		}
		return err == nil && again == still
	}
	if !steady() {
		return err
	}
	s.tried.Each(func(one build.Dimensions) {
		if err != nil {
			return
		}
		var alone build.ID
		if alone, err = s.build(s.controlledEnvironment(one, s.able)); err == nil && alone != still {
			f.Broke |= one
		}
	})
	if err != nil {
		return err
	}
	if f.Broke != 0 {
		// A result that depends on the current time differs in every build. All dimensions
		// would seem to matter, so the unchanged environment is checked once more.
		if steady() {
			f.Finding = build.FindDepends
		}
		return err
	}
	again, err := s.build(sandbox.Variation{})
	if err != nil {
		return err
	}
	// If the fixed environment gives another result now, the difference comes from
	// something that changes by itself, such as a clock that was not varied.
	f.Finding = build.FindTogether
	if again != s.fixed {
		f.Finding = build.FindUnstable
	}
	return nil
}

// dependsOnDate reports whether the date changes a build's result. It runs the build with a simulated clock twice: set
// to today, and set ahead. The answer is true if only the first run gives the usual result.
//
// It returns false at once unless the clock is the only part of the environment that is varied. The simulated clock is
// never stopped, because some programs, such as Bazel, wait until the clock has moved.
func (s *search) dependsOnDate() (bool, error) {
	if s.tried != build.VaryClock {
		return false, nil
	}
	today, err := s.build(sandbox.Variation{Clock: &sandbox.Clock{StartSeconds: s.now}})
	if err != nil || today != s.fixed {
		return false, err
	}
	ahead, err := s.build(s.variedEnvironment(s.tried))
	return ahead != s.fixed, err
}
