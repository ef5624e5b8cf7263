package proxyserver

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"cloud.google.com/go/longrunning/autogen/longrunningpb"
	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	"gavel/internal/reapi/frontend"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/testkit/fakefarm"
	"gavel/raftfsm/build"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// rig is the front end of a proxy on a fake farm behind gRPC, in fake time.
type rig struct {
	*testing.T
	*coordinator
	client *api.Client
	proxy  *frontend.Server
	parts  pipeline.Config
}

func onFarm(t *testing.T, test func(*rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{T: t, coordinator: newCoordinator(t)}
		r.farm.Set(func(s *fakefarm.Settings) { s.Slots = 100 })
		r.start()
		test(r)
	})
}

// start starts a proxy with the account's key.
func (r *rig) start() {
	var err error
	r.client, err = api.Dial(r.Context(), api.Options{Endpoints: []string{"127.0.0.1:1"}, Signer: key, Dial: r.dial})
	check(r.T, err)
	order := r.farm.Config().Order
	order.Provisional = true
	r.parts, err = Parts(r.client, order, slog.New(slog.DiscardHandler))
	check(r.T, err)
	proxy, err := Serve(r.Context(), r.client, r.parts, frontend.Session{}, func(context.Context) build.ID { return build.ID{} })
	check(r.T, err)
	client := r.client
	r.proxy = proxy
	r.Cleanup(func() { proxy.Close(); client.Close() })
}

// execution is the stream of a client.
type execution struct {
	grpc.ServerStream
	ctx      context.Context
	job      fakefarm.Job
	response chan *repb.ExecuteResponse
}

func (e execution) Context() context.Context { return e.ctx }

func (e execution) Send(op *longrunningpb.Operation) (err error) {
	response := new(repb.ExecuteResponse)
	if op.Done {
		err = op.GetResponse().UnmarshalTo(response)
		e.response <- response
	}
	return err
}

const long = time.Minute

// begin has n long jobs executed, and returns when they run.
func (r *rig) begin(n int) (all []execution) {
	for i := range n {
		e := execution{ctx: r.Context(), job: fakefarm.Job{Name: fmt.Sprint(i), Takes: long}, response: make(chan *repb.ExecuteResponse, 1)}
		go r.proxy.Execute(&repb.ExecuteRequest{ActionDigest: r.farm.Upload(e.job).Proto()}, e)
		all = append(all, e)
	}
	time.Sleep(long / 10)
	return all
}

// right checks that jobs get their outputs and logs from one build each.
func (r *rig) right(all []execution) {
	r.Helper()
	for _, e := range all {
		got := <-e.response
		if r.farm.Output(got.Result) != fakefarm.Right(e.job.Name) || !slices.Equal(got.Result.StdoutRaw, fakefarm.Printed(e.job.Name)) {
			r.Fatalf("%s: %v", e.job.Name, got)
		}
	}
	if n := len(r.farm.Builds()); n != len(all) {
		r.Errorf("%d actions have %d builds", len(all), n)
	}
}

func TestOneStreamWatchesAllBuilds(t *testing.T) {
	onFarm(t, func(r *rig) {
		r.right(r.begin(70))
		if r.streams.Load() != 1 {
			r.Errorf("%d streams were opened", r.streams.Load())
		}
		if got := <-r.begin(1)[0].response; !got.CachedResult {
			r.Errorf("the second time: %v", got)
		}
	})
}

func TestWatchesGoOnAfterTheirStreamHasBroken(t *testing.T) {
	onFarm(t, func(r *rig) {
		all := r.begin(5)
		r.breaks <- status.Error(codes.Unavailable, "the coordinator stops")
		r.right(all)
		if r.streams.Load() != 2 {
			r.Errorf("%d streams were opened", r.streams.Load())
		}
	})
}

func TestAWatchEndsWithItsReaderOrItsError(t *testing.T) {
	onFarm(t, func(r *rig) {
		r.begin(1)
		for range r.parts.Farm.WatchBuild(r.Context(), r.farm.Builds()[0].ID) {
			break
		}
		synctest.Wait()
		if r.watches.Load() != 1 {
			r.Errorf("the farm has %d watches, want the pipeline's", r.watches.Load())
		}
		var last error
		for _, last = range r.parts.Farm.WatchBuild(r.Context(), build.ID{}) {
		}
		if status.Code(last) != codes.NotFound {
			r.Errorf("an unknown build: %v", last)
		}
	})
}

func TestAWatchEndsWhenTheFarmHasGone(t *testing.T) {
	onFarm(t, func(r *rig) {
		e := r.begin(1)[0]
		r.server.Stop()
		select {
		case got := <-e.response:
			if codes.Code(got.Status.GetCode()) != codes.Unavailable {
				r.Error(got)
			}
		case <-time.After(5 * api.DefaultTimeout):
			r.Error("the client still waits")
		}
	})
}

func TestARestartedProxyPaysNothingTwice(t *testing.T) {
	onFarm(t, func(r *rig) {
		r.begin(3)
		r.proxy.Close()
		r.start()
		r.right(r.begin(3))
	})
}

func TestTheFarmRecordsEarlyAndWithheldResults(t *testing.T) {
	onFarm(t, func(r *rig) {
		r.farm.Upload(fakefarm.Job{Name: "0", Forged: 1})
		r.farm.Set(func(s *fakefarm.Settings) { s.Rules = build.RulesGuarded })
		<-r.begin(1)[0].response
		r.farm.Set(func(s *fakefarm.Settings) { s.Early, s.Verify = true, time.Hour })
		r.proxy.Close()
		r.start()
		<-r.begin(2)[1].response
		builds, notes := r.farm.Builds(), r.farm.Answers()
		if len(notes) != 2 || notes[0].Build != builds[0].ID || !notes[0].Withheld || notes[1].Build != builds[2].ID || notes[1].Withheld {
			r.Errorf("the record has %+v", notes)
		}
	})
}
