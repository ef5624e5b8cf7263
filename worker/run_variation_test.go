package worker

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/sandbox"
)

// dependent is a build whose result depends on some dimensions, as if it printed them. A
// clock is read in seconds, addresses are random unless they are fixed, and noise differs
// every time.
func dependent(dims build.Dimensions, noise bool, now *int64) func(sandbox.Variation) (build.ID, error) {
	return func(v sandbox.Variation) (build.ID, error) {
		*now++ // a build takes a second
		var out strings.Builder
		has := func(one build.Dimensions) bool { return dims&one != 0 }
		if has(build.VaryPath) {
			fmt.Fprintln(&out, v.WorkRoot)
		}
		if has(build.VaryHostname) {
			fmt.Fprintln(&out, v.Hostname)
		}
		if has(build.VaryUID) {
			fmt.Fprintln(&out, v.UID)
		}
		if has(build.VaryUmask) {
			fmt.Fprintln(&out, v.Umask)
		}
		if has(build.VaryLocale) {
			fmt.Fprintln(&out, v.Locale)
		}
		if has(build.VaryTimeZone) {
			fmt.Fprintln(&out, v.TimeZone)
		}
		if has(build.VaryCPUs) {
			fmt.Fprintln(&out, v.CPUs)
		}
		if has(build.VaryOrder) {
			fmt.Fprintln(&out, v.ReverseOrder)
		}
		if has(build.VaryClock) {
			at := *now
			if v.Clock != nil {
				at = v.Clock.StartSeconds
			}
			fmt.Fprintln(&out, at)
		}
		if has(build.VaryAddresses) && !v.FixedAddresses {
			fmt.Fprintln(&out, rand.Uint64())
		}
		if noise {
			fmt.Fprintln(&out, rand.Uint64())
		}
		return wire.NewHasher("result").Text(out.String()).Sum(), nil
	}
}

func fourCPUs(now int64) environments {
	return environments{seed: id("seed"), fixedCPU: 4, machine: 4, now: now}
}

// The search names exactly the dimensions on which a result depends.
func TestSearchNamesExactlyWhatMatters(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		depends := build.Dimensions(rapid.Uint32Range(0, uint32(build.VaryAll)).Draw(t, "depends"))
		tried := build.Dimensions(rapid.Uint32Range(1, uint32(build.VaryAll)).Draw(t, "tried"))
		now := time.Now().Unix()
		builds := 0
		run := dependent(depends, false, &now)
		fixed, _ := run(sandbox.Variation{})
		s := search{environments: fourCPUs(now), tried: tried, able: build.VaryAll, fixed: fixed,
			build: func(v sandbox.Variation) (build.ID, error) { builds++; return run(v) }}
		f, err := s.run()
		if err != nil {
			t.Fatal(err)
		}
		moving := depends & (build.VaryClock | build.VaryAddresses)
		want := build.Findings{Finding: build.FindDepends, Tried: tried, Broke: depends & tried}
		switch {
		case want.Broke == 0 && moving != 0:
			want.Finding = build.FindUnstable // by something that was not to be varied
		case want.Broke == 0:
			want.Finding = build.FindSame
		}
		if f != want {
			t.Fatalf("depends on %v, tried %v: found %+v, want %+v", depends, tried, f, want)
		}
		if builds >= build.VariedBuilds {
			t.Fatalf("%d builds beside the fixed one", builds)
		}
		if f.Finding == build.FindSame && builds != 1 {
			t.Fatalf("%d builds where one showed that nothing matters", builds)
		}
	})
}

// A test with a certificate that expires next week was once reported to depend on no single
// dimension, because the clock that stood still showed next month.
func TestCertificateThatExpires(t *testing.T) {
	for _, days := range []int64{2, 7, 29, 31, 90, 365} {
		now := time.Now().Unix()
		expires := now + days*day
		run := func(v sandbox.Variation) (build.ID, error) {
			at := now
			if v.Clock != nil {
				at = v.Clock.StartSeconds
			}
			return wire.NewHasher("result").Text(fmt.Sprint(at < expires)).Sum(), nil
		}
		fixed, _ := run(sandbox.Variation{})
		for _, tried := range []build.Dimensions{build.VaryClock, build.VaryAll} {
			s := search{environments: fourCPUs(now), tried: tried, able: build.VaryAll, fixed: fixed, build: run}
			if f, err := s.run(); err != nil || f.Finding != build.FindDepends || f.Broke != build.VaryClock {
				t.Errorf("expires in %d days, %v varied: %+v, %v", days, tried, f, err)
			}
		}
	}
}

// Bazel never ends under a clock that stands still, so the date in its result was not found.
func TestADateIsFoundWithoutStoppingTheClock(t *testing.T) {
	now := time.Now().Unix()
	for name, c := range map[string]struct {
		result func(c *sandbox.Clock, builds int) any
		want   build.Finding
	}{
		"a date":                  {func(c *sandbox.Clock, _ int) any { return c != nil && c.StartSeconds > now+day }, build.FindDepends},
		"a failure under tracing": {func(c *sandbox.Clock, _ int) any { return c != nil }, build.FindUnfinished},
		"a failure by chance":     {func(_ *sandbox.Clock, builds int) any { return builds == 2 }, build.FindUnfinished},
	} {
		builds := 0
		s := search{environments: fourCPUs(now), tried: build.VaryClock, able: build.VaryAll, build: func(v sandbox.Variation) (build.ID, error) {
			builds++
			if v.Clock != nil && v.Clock.StepSeconds > 0 {
				return build.ID{}, errLimit
			}
			return wire.NewHasher("result").Text(fmt.Sprint(c.result(v.Clock, builds))).Sum(), nil
		}}
		s.fixed, _ = s.build(sandbox.Variation{})
		if f, err := s.run(); err != nil || f.Finding != c.want {
			t.Errorf("%s: %+v, %v", name, f, err)
		}
	}
}

func TestSearchOfWhatCannotBeNamed(t *testing.T) {
	now := time.Now().Unix()
	run := dependent(0, true, &now)
	fixed, _ := run(sandbox.Variation{})
	s := search{environments: fourCPUs(now), tried: build.VaryAll, able: build.VaryAll, fixed: fixed, build: run}
	if f, err := s.run(); err != nil || f.Finding != build.FindUnstable || f.Broke != 0 {
		t.Errorf("noise: %+v, %v", f, err)
	}
	// Only both at once change it.
	s.build = func(v sandbox.Variation) (build.ID, error) {
		return wire.NewHasher("result").Text(fmt.Sprint(v.Hostname != "" && v.UID != 0)).Sum(), nil
	}
	s.fixed, _ = s.build(sandbox.Variation{})
	if f, err := s.run(); err != nil || f.Finding != build.FindTogether || f.Broke != 0 {
		t.Errorf("two together: %+v, %v", f, err)
	}
	n := 0
	s.build = func(v sandbox.Variation) (build.ID, error) {
		if n++; n == 5 { // in the middle of the search
			return build.ID{}, errLimit
		}
		return dependent(build.VaryAll, false, &now)(v)
	}
	if f, err := s.run(); err != nil || f.Finding != build.FindUnfinished || f.Broke != 0 {
		t.Errorf("a limit: %+v, %v", f, err)
	}
	broken := errors.New("the engine is gone")
	s.build = func(sandbox.Variation) (build.ID, error) { return build.ID{}, broken }
	if _, err := s.run(); !errors.Is(err, broken) {
		t.Errorf("a broken sandbox: %v", err)
	}
	s.tried = 0
	if f, err := s.run(); err != nil || f != (build.Findings{}) {
		t.Errorf("nothing that this machine can vary: %+v, %v", f, err)
	}
}

// Every environment is one that sandboxes take, departs in what it should and in
// nothing else.
func TestEnvironmentsAreTaken(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		dims := build.Dimensions(rapid.Uint32Range(0, uint32(build.VaryAll)).Draw(t, "dimensions"))
		e := environments{seed: id(rapid.String().Draw(t, "seed")), fixedCPU: 1, machine: 2, now: 1_800_000_000 + rapid.Int64Range(0, 1<<28).Draw(t, "now")}
		for _, v := range []sandbox.Variation{e.variedEnvironment(dims), e.controlledEnvironment(dims, build.VaryAll)} {
			s := sandbox.Spec{Root: sandbox.HostRoot, Argv: []string{"true"}, InputDir: "/in", OutputDir: "/out", Variation: v}
			if err := s.Validate(); err != nil {
				t.Fatalf("%v: %v", dims, err)
			}
		}
		fixed := sandbox.Spec{}.Surroundings()
		v := e.variedEnvironment(dims)
		got := sandbox.Spec{Variation: v}.Surroundings()
		for one, departs := range map[build.Dimensions]bool{
			build.VaryPath: got.WorkRoot != fixed.WorkRoot, build.VaryHostname: got.Hostname != fixed.Hostname, build.VaryUID: got.UID != fixed.UID,
			build.VaryUmask: got.Umask != fixed.Umask, build.VaryLocale: got.Locale != fixed.Locale, build.VaryTimeZone: got.TimeZone != fixed.TimeZone,
			build.VaryClock: got.Clock != nil, build.VaryCPUs: got.CPUs == 2, build.VaryOrder: got.ReverseOrder, build.VaryAddresses: got.FixedAddresses,
		} {
			if departs != (dims&one != 0) {
				t.Fatalf("%v of %v departs: %v", one, dims, departs)
			}
		}
	})
}

func TestWhatAMachineCanVary(t *testing.T) {
	single := environments{fixedCPU: 1, machine: 1}
	if got := single.variableDimensions(build.VaryAll, []string{"Clock"}); got != build.VaryAll&^(build.VaryCPUs|build.VaryClock) {
		t.Errorf("one CPU and no clock of its own: %v", got)
	}
	if got := fourCPUs(0).variableDimensions(build.VaryPath|build.VaryCPUs, nil); got != build.VaryPath|build.VaryCPUs {
		t.Errorf("four CPUs: %v", got)
	}
	for one := range variationFields {
		if got := fourCPUs(0).variableDimensions(build.VaryAll, []string{variationFields[one]}); got != build.VaryAll&^one {
			t.Errorf("without %s: %v", variationFields[one], got)
		}
	}
	if len(variationFields) != len(build.VaryAll.Names()) {
		t.Errorf("%d of %d dimensions have a field", len(variationFields), len(build.VaryAll.Names()))
	}
}
