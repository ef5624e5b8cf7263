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
	"gavel/sandbox"
)

// script is a runner whose commands are the numbers of its steps.
type script struct {
	sandbox.Runner
	steps []step

	mu            sync.Mutex
	running, most int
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
	s.most = max(s.most, s.running)
}

func (s *script) Run(_ context.Context, spec sandbox.Spec) (sandbox.Result, error) {
	s.count(1)
	defer s.count(-1)
	i, _ := strconv.Atoi(spec.Argv[0])
	time.Sleep(s.steps[i].takes)
	fmt.Fprintln(spec.Log, "printed by", i)
	return sandbox.Result{Status: s.steps[i].status}, errors.Join(s.steps[i].err, os.WriteFile(filepath.Join(spec.OutputDir, "out"), []byte(spec.Argv[0]), 0o644))
}

// play runs a shift of these steps, and returns all that can be seen of it and how many rows ran at once.
func play(t *testing.T, steps []step, atOnce int) (seen string, most int) {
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
	return fmt.Sprintf("%+v, %v\n%s", m, err, &log), runner.most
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
			got, most := play(t, steps, atOnce)
			if got != want {
				t.Fatalf("%d rows at once give %s\none after the other %s", atOnce, got, want)
			}
			if alone != 1 || most != min(atOnce, len(steps)) {
				t.Fatalf("of %d rows %d and %d ran at once, and 1 and %d may", len(steps), alone, most, atOnce)
			}
		}
	})
}
