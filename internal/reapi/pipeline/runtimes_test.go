package pipeline_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"testing"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/reapi/pipeline"
	"gavel/raftfsm/escrow"
)

// ciJob builds 30 actions of one kind that take 1 to 30 s, all with a new input. It returns how often each action was
// started, and the sum of the declared times.
func (r *rig) ciJob(input string) (starts map[string]int, declaredMillis int64) {
	before, starts := len(r.farm.Builds()), map[string]int{}
	var all []job
	for seconds := range 30 {
		all = append(all, job{Name: fmt.Sprint("action", seconds+1), Takes: time.Duration(seconds+1) * time.Second, Input: input})
	}
	r.right(r.run(all[0])) // a short one comes first, so its kind seems to fit into a shift
	r.right(r.beginAll(all[1:])...)
	for _, b := range r.farm.Builds()[before:] {
		declaredMillis += b.Terms.Size.Millis
		for _, name := range b.Jobs {
			starts[name]++
		}
	}
	return starts, declaredMillis
}

// Each CI job starts its own proxy. That proxy once declared a second for every action, so the pool stopped the long
// ones, and the job paid for them twice.
func TestANewPipelineStartsNoActionMoreOftenThanAnOldOne(t *testing.T) {
	second := func(between func(*rig)) (starts map[string]int, declaredMillis int64) {
		onFarm(t, atARate, func(r *rig) {
			r.ciJob("first")
			between(r)
			starts, declaredMillis = r.ciJob("second")
		})
		return starts, declaredMillis
	}
	old, oldMillis := second(func(*rig) {})
	fresh, freshMillis := second((*rig).restart)
	if !maps.Equal(old, fresh) || oldMillis != freshMillis || slices.Max(slices.Collect(maps.Values(old))) != 1 {
		t.Errorf("the old pipeline starts %v and declares %d ms, the new one %v and %d ms", old, oldMillis, fresh, freshMillis)
	}
	lost, _ := second(func(r *rig) { r.config.RunTimes = nil; r.restart() })
	if maps.Equal(lost, old) {
		t.Error("no action starts twice without the times, so this test shows nothing")
	}
}

// brokenTimes answers a recall with recall, and takes no report.
type brokenTimes struct {
	recall func(context.Context) ([]*gavelv1.RunTime, error)
}

func (b brokenTimes) Recall(ctx context.Context) ([]*gavelv1.RunTime, error) { return b.recall(ctx) }
func (brokenTimes) Report(context.Context, []*gavelv1.RunTime) error {
	return errors.New("the farm keeps no times")
}

func TestLostOrWrongRunTimesStopNoAction(t *testing.T) {
	overwrite := func(micros int64) func(context.Context, pipeline.RunTimes) ([]*gavelv1.RunTime, error) {
		return func(ctx context.Context, real pipeline.RunTimes) ([]*gavelv1.RunTime, error) {
			times, err := real.Recall(ctx)
			for _, t := range times {
				t.MeanMicros, t.SpreadMicros, t.WorstMicros, t.InShiftMicros, t.Runs = micros, micros, micros, micros, math.MaxUint32
			}
			return append(times, &gavelv1.RunTime{Id: []byte("short")}), err
		}
	}
	for name, recall := range map[string]func(context.Context, pipeline.RunTimes) ([]*gavelv1.RunTime, error){
		"no answer": func(ctx context.Context, _ pipeline.RunTimes) ([]*gavelv1.RunTime, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		},
		"negative": overwrite(math.MinInt64),
		"huge":     overwrite(math.MaxInt64),
	} {
		t.Run(name, func(t *testing.T) {
			onFarm(t, atARate, func(r *rig) {
				r.right(r.run(job{Name: "link", Takes: 12 * time.Second}))
				real := r.config.RunTimes
				r.config.RunTimes = brokenTimes{func(ctx context.Context) ([]*gavelv1.RunTime, error) { return recall(ctx, real) }}
				r.restart()
				r.right(r.run(job{Name: "link", Takes: 12 * time.Second, Input: "edited"}))
			})
		})
	}
}

// No command clears the coordinators' times. So a wrong one must not keep an action above the order's cap for ever.
func TestARecalledTimeAboveTheCapRefusesNoAction(t *testing.T) {
	onFarm(t, atARate, func(r *rig) {
		r.right(r.run(job{Name: "generate", Takes: 5 * time.Minute}))
		r.config.Order.Caps.Price = new(escrow.One) // a credit buys 50 s
		r.restart()
		r.right(r.run(job{Name: "of the same kind", Takes: time.Second}))
	})
}
