package pipeline_test

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/internal/reapi/pipeline"
	"gavel/internal/testkit/fakefarm"
)

type (
	job      = fakefarm.Job
	settings = fakefarm.Settings
)

// short and long are times of actions that do and do not share shifts, and later is when all is over.
const short, long, later = 5 * time.Millisecond, time.Minute, time.Hour

// rig is a pipeline on a fake farm, in fake time. synctest fails a test that leaves a goroutine.
type rig struct {
	*testing.T
	farm   *fakefarm.Farm
	config pipeline.Config // of the next start
	*pipeline.Pipeline

	life  context.Context // of the calls
	end   context.CancelFunc
	calls sync.WaitGroup
}

// onFarm runs a test on a farm with some settings changed, under an order with some fields changed.
func onFarm(t *testing.T, set func(*settings, *pipeline.Order), test func(*rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{T: t, farm: fakefarm.New(t)}
		r.config = r.farm.Config()
		if set != nil {
			r.farm.Set(func(s *settings) { set(s, &r.config.Order) })
		}
		r.start()
		defer r.stop()
		test(r)
	})
}

func (r *rig) start() {
	var err error
	r.life, r.end = context.WithCancel(r.Context())
	if r.Pipeline, err = pipeline.New(r.life, r.config); err != nil {
		r.Fatal(err)
	}
}

// stop ends the calls and the pipeline as a server does. That must take no time.
func (r *rig) stop() {
	begun := time.Now()
	r.end()
	r.calls.Wait()
	r.Close()
	if time.Since(begun) > 0 {
		r.Errorf("it took %v to stop", time.Since(begun))
	}
}

func (r *rig) restart() { r.stop(); r.start() }

// call is an action under way.
type call struct {
	job    job
	cancel context.CancelCauseFunc
	done   chan struct{}

	pipeline.Answer
	err  error
	took time.Duration
}

func (c *call) wait() *call { <-c.done; return c }

// begin uploads a job and has it executed.
func (r *rig) begin(j job, a pipeline.Action) *call {
	a.Name = r.farm.Upload(j)
	return r.execute(j, a)
}

func (r *rig) execute(j job, a pipeline.Action) *call {
	ctx, cancel := context.WithCancelCause(r.life)
	c, p, begun := &call{job: j, cancel: cancel, done: make(chan struct{})}, r.Pipeline, time.Now()
	r.calls.Go(func() {
		defer close(c.done)
		c.Answer, c.err = p.Execute(ctx, a)
		c.took = time.Since(begun)
	})
	return c
}

// run returns when a job has its answer or its error.
func (r *rig) run(j job) *call { return r.begin(j, pipeline.Action{}).wait() }

// beginAll begins jobs in their order, and returns when they wait for the farm.
func (r *rig) beginAll(jobs []job) (calls []*call) {
	for _, j := range jobs {
		calls = append(calls, r.begin(j, pipeline.Action{}))
		synctest.Wait()
	}
	return calls
}

// learn has the pipeline know that actions are short, and that many come at once. It returns the builds so far.
func (r *rig) learn() int {
	r.run(job{Name: "first", Takes: short})
	r.right(r.beginAll(jobs("learn", 40, short))...)
	time.Sleep(later)
	return len(r.farm.Builds())
}

func jobs(name string, n int, takes time.Duration) (out []job) {
	for i := range n {
		out = append(out, job{Name: fmt.Sprint(name, i), Takes: takes})
	}
	return out
}

// right checks that calls get the outputs and the logs of their own jobs.
func (r *rig) right(calls ...*call) {
	r.Helper()
	for _, c := range calls {
		c.wait()
		if c.err != nil {
			r.Fatalf("%s: %v", c.job.Name, c.err)
		}
		if got := r.farm.Output(c.Result); got != fakefarm.Right(c.job.Name) || !bytes.Equal(c.Result.StdoutRaw, fakefarm.Printed(c.job.Name)) {
			r.Fatalf("%s has the output %q and the log %q", c.job.Name, got, c.Result.StdoutRaw)
		}
		said, proof := fakefarm.Auxiliary(r, c.Result), strings.TrimSuffix(fmt.Sprintf("%x/%d", c.Build.GetId(), c.Row), "/-1")
		if said["gavel-provisional"] != fmt.Sprint(c.Final != nil) || c.Build != nil && said["gavel-proof"] != proof || c.Cached && said["gavel-proof"] == "" {
			r.Fatalf("%s is step %s, and has the auxiliary metadata %v", c.job.Name, proof, said)
		}
	}
}

// fails checks that a call ends with a code, and with words in its message.
func (r *rig) fails(c *call, code codes.Code, words string) {
	r.Helper()
	if err := c.wait().err; status.Code(err) != code || !strings.Contains(fmt.Sprint(err), words) {
		r.Fatalf("%s: %v; want %v with %q", c.job.Name, err, code, words)
	}
}

// built checks how many actions the builds had, after the first skip.
func (r *rig) built(skip int, want ...int) {
	r.Helper()
	var got []int
	for _, b := range r.farm.Builds()[skip:] {
		got = append(got, len(b.Jobs))
	}
	if !slices.Equal(got, want) {
		r.Fatalf("the farm had builds of %v actions, want %v", got, want)
	}
}
