package engine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"gavel/api/action"
	"gavel/cas"
	"gavel/internal/testkit/samplebuilds"
	"gavel/raftfsm/build"
	"gavel/sandbox"
)

// script is a runner whose commands are the numbers of its steps.
type script struct {
	sandbox.Runner
	steps   []step
	limited bool // a step ends at its time limit

	mu               sync.Mutex
	running, maximum int
}

type step struct {
	takes  time.Duration
	status sandbox.Status
	err    error
}

func (s *script) count(more int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running += more
	s.maximum = max(s.maximum, s.running)
}

func (s *script) Run(_ context.Context, spec sandbox.Spec) (sandbox.Result, error) {
	s.count(1)
	defer s.count(-1)
	i, _ := strconv.Atoi(spec.Argv[0])
	if maximum := time.Duration(spec.Limits.TimeMillis) * time.Millisecond; s.limited && s.steps[i].takes > maximum {
		time.Sleep(maximum)
		return sandbox.Result{Status: sandbox.Timeout}, nil
	}
	time.Sleep(s.steps[i].takes)
	fmt.Fprintln(spec.Log, "printed by", i)
	return sandbox.Result{Status: s.steps[i].status}, errors.Join(s.steps[i].err, os.WriteFile(filepath.Join(spec.OutputDir, "out"), []byte(spec.Argv[0]), 0o644))
}

// play runs a shift of these steps, and returns all that can be seen of it and how many rows ran at once.
func play(t *testing.T, steps []step, atOnce int) (seen string, maximum int) {
	runner, inputs := &script{steps: steps}, t.TempDir()
	var log bytes.Buffer
	var checkout sync.WaitGroup
	asked := 0
	s := Shift{Runner: runner, OutputDir: t.TempDir(), Log: &log, AtOnce: atOnce, Inputs: func(_ context.Context, row int) (string, func(), error) {
		if row != asked {
			t.Errorf("the inputs of row %d are asked for in place %d", row, asked)
		}
		asked++
		checkout.Add(1)
		return inputs, checkout.Done, nil
	}}
	for i := range steps {
		s.Rows = append(s.Rows, &action.Action{Root: sandbox.HostRoot, Argv: []string{strconv.Itoa(i)}, Outputs: []string{"out"}, TimeoutMillis: 1000})
	}
	m, err := s.Run(t.Context())
	checkout.Wait()
	return fmt.Sprintf("%+v, %v\n%s", m, err, &log), runner.maximum
}

// Workers with different numbers of processors must agree, also on the row that has ended a shift.
func TestRowsAtOnceChangeNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		random := rand.New(rand.NewPCG(1, 2))
		for range 40 {
			steps, atOnce := make([]step, 1+random.IntN(12)), 2+random.IntN(4)
			for i := range steps {
				steps[i] = step{takes: time.Duration(1+random.IntN(50)) * time.Millisecond, status: sandbox.Exited}
				switch random.IntN(20) {
				case 0:
					steps[i].status = sandbox.Timeout
				case 1:
					steps[i].status = sandbox.OOM
				case 2:
					steps[i].err = sandbox.ErrUnavailable
				}
			}
			want, alone := play(t, steps, 0)
			got, maximum := play(t, steps, atOnce)
			if got != want {
				t.Fatalf("%d rows at once give %s\none after the other %s", atOnce, got, want)
			}
			if alone != 1 || maximum != min(atOnce, len(steps)) {
				t.Fatalf("of %d rows %d and %d ran at once, and 1 and %d may", len(steps), alone, maximum, atOnce)
			}
		}
	})
}

// Each case has the seconds that the rows would take, and how each stands in the result: ran, timeout, or memory.
func TestLimitsOfAShift(t *testing.T) {
	const oom = -1
	for name, c := range map[string]struct {
		seconds     []int
		limit, lost int
		leaveOut    bool
		ended       map[int]EndedRow
		want        string // "" if the shift ends with a limit
		logged      int    // the last row in the log
		took        int
	}{
		"a slow row ends a shift":      {seconds: []int{1, 99, 1}, limit: 30, logged: 1, took: 11},
		"a slow row is left out":       {seconds: []int{1, 99, oom, 1}, limit: 20, leaveOut: true, want: "rtmr", logged: 3, took: 12},
		"a builder stops at the half":  {seconds: []int{8, 8, 8, 8}, limit: 30, leaveOut: true, want: "rrtt", logged: 1, took: 16},
		"slow rows end at the limit":   {seconds: []int{1, 99, 99, 99, 1}, limit: 25, leaveOut: true, want: "rtttt", logged: 3, took: 25},
		"a validator has all the time": {seconds: []int{9, 9, 9}, limit: 30, want: "rrr", logged: 2, took: 27},
		"the time ends within a row":   {seconds: []int{9, 9, 9, 9, 9}, limit: 30, logged: 3, took: 30},
		"the time ends between two":    {seconds: []int{5, 5, 5}, limit: 10, logged: 2, took: 10},
		"lost time does not count":     {seconds: []int{9, 9, 9, 9}, limit: 30, lost: 2, want: "rrrr", logged: 3, took: 36},
		"a validator leaves a row out": {seconds: []int{1, 99, 1}, limit: 30, ended: map[int]EndedRow{1: {Result: &build.Manifest{Status: build.StatusTimeout}}}, want: "rtr", logged: 2, took: 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			var log bytes.Buffer
			begun := time.Now()
			s := Shift{OutputDir: t.TempDir(), Log: &log, Limit: time.Duration(c.limit) * time.Second, LeaveOut: c.leaveOut, Ended: c.ended}
			s.Inputs = func(context.Context, int) (string, func(), error) { return t.TempDir(), func() {}, nil }
			if c.lost > 0 {
				s.Lost = func() time.Duration { return time.Since(begun) / time.Duration(c.lost) }
			}
			runner := &script{limited: true}
			for i, n := range c.seconds {
				one := step{takes: time.Duration(max(0, n)) * time.Second, status: sandbox.Exited}
				if n == oom {
					one.status = sandbox.OOM
				}
				runner.steps = append(runner.steps, one)
				s.Rows = append(s.Rows, &action.Action{Root: sandbox.HostRoot, Argv: []string{strconv.Itoa(i)}, Outputs: []string{"out"}, TimeoutMillis: 600_000})
			}
			s.Runner = runner
			m, err := s.Run(t.Context())
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			got := ""
			if !m.Status.ResourceLimit() {
				results, err := action.Split(m, len(s.Rows), func(cas.Digest) ([]byte, error) { return os.ReadFile(filepath.Join(s.OutputDir, action.EndsFile)) })
				if err != nil {
					t.Fatalf("%s: %v", name, err)
				}
				for _, r := range results {
					got += map[build.Status]string{build.StatusExited: "r", build.StatusTimeout: "t", build.StatusOOM: "m"}[r.Status]
				}
			}
			if _, last := samplebuilds.ReadRowLogs(log.Bytes()); got != c.want || last != c.logged || time.Since(begun) != time.Duration(c.took)*time.Second {
				t.Errorf("%s: %q after %v, with row %d last in the log; want %q after %d s with row %d", name, got, time.Since(begun), last, c.want, c.took, c.logged)
			}
		})
	}
}
