package worker

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/client"
	"gavel/internal/base/retry"
	"gavel/internal/store/memcache"
	"gavel/raftfsm/build"
)

const (
	// directMembersEvery is how often a worker that gives direct answers asks who the coordinators are.
	directMembersEvery = time.Minute
	// directLogBytes, directManifestBytes and earlyFileBytes keep a direct answer within one message. An action
	// with a larger result is built the usual way.
	directLogBytes      = 1 << 20
	directManifestBytes = 256 << 10
)

// answerer gives direct answers: it runs a short action at once when a coordinator asks and a slot is free. The farm
// has no record of the action yet, so the worker can read the inputs only from the coordinator that asked. The farm
// later assigns the action as part of a build of many short actions. The worker keeps the result until then; see
// run_directcache.go.
type answerer struct {
	farm     *api.Client
	executor *executor
	content  content
	pushed   *memcache.Blobs
}

type directStream = grpc.BidiStreamingClient[gavelv1.DirectAnswer, gavelv1.DirectCall]

// run offers direct answers to every coordinator until ctx ends.
func (d *answerer) run(ctx context.Context) error {
	var serving sync.WaitGroup
	defer serving.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	served := map[string]context.CancelFunc{} // by address
	for {
		info, err := d.farm.Info(ctx)
		if err != nil {
			return err
		}
		now := map[string]context.CancelFunc{}
		for _, m := range info.Coordinators {
			if now[m.Address] = served[m.Address]; now[m.Address] == nil {
				var at context.Context
				at, now[m.Address] = context.WithCancel(ctx)
				serving.Go(func() { d.offer(at, m.Address) })
			}
			delete(served, m.Address)
		}
		for _, stop := range served {
			stop()
		}
		served = now
		if !retry.Pause(ctx, directMembersEvery) {
			return ctx.Err()
		}
	}
}

// offer answers the calls of one coordinator until ctx ends, and reconnects when the stream breaks.
func (d *answerer) offer(ctx context.Context, address string) {
	conn, closeIt := d.farm.Only(address)
	defer func() { _ = closeIt() }() // no call is under way
	for {
		err := d.serve(ctx, conn)
		d.executor.log.Debug("a coordinator asks for no direct answers now", "address", address, "why", err)
		wait := feedPause
		if code := status.Code(err); code == codes.FailedPrecondition || code == codes.PermissionDenied {
			wait = directMembersEvery
		}
		if !retry.Pause(ctx, wait) {
			return
		}
	}
}

// serve answers the calls on one stream until the stream breaks.
func (d *answerer) serve(ctx context.Context, conn grpc.ClientConnInterface) error {
	store, err := client.New([]grpc.ClientConnInterface{conn}, client.Options{})
	if err != nil {
		return err
	}
	from := d.content
	from.Uploader, from.fetcher = store, d.pushed.Before(store)
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stream, err := gavelv1.NewDirectClient(conn).Serve(ctx)
	if err != nil {
		return err
	}
	calls := make(chan *gavelv1.DirectCall)
	go func() { // cancels the command when the coordinator gives up
		defer close(calls)
		for {
			call, err := stream.Recv()
			if err != nil {
				cancel(err)
				return
			}
			select {
			case calls <- call:
			case <-ctx.Done():
				return
			}
		}
	}()
	for call := range calls {
		d.pushed.Add(call.Inputs...)
		if err := d.answer(ctx, stream, calls, call, &from); err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

// answer answers one call, and the upload request that may follow it.
func (d *answerer) answer(ctx context.Context, stream directStream, calls <-chan *gavelv1.DirectCall, call *gavelv1.DirectCall, from blobs) error {
	var id build.ID
	_, _ = rand.Read(id[:]) // never fails
	j := &Job{
		Lease: id, Build: id, Platform: call.Platform, Builder: true, Direct: true, Account: string(call.Account), Dir: d.executor.kept.workDir(id), from: from,
		Begin: beginWith(func() {}),
	}
	p, said, err := d.execute(ctx, call, j)
	if err != nil {
		defer os.RemoveAll(j.Dir) // the next start removes any leftovers
		return stream.Send(&gavelv1.DirectAnswer{Declined: err.Error()})
	}
	last := said
	if said.More {
		last = new(gavelv1.DirectAnswer)
		if err = stream.Send(said); err == nil && !(<-calls).GetUpload() {
			err = errors.New("the coordinator did not ask for the outputs")
		}
		if err == nil {
			err = p.localResult(j).upload(ctx, from)
		}
		if err != nil {
			return errors.Join(err, os.RemoveAll(j.Dir))
		}
	}
	d.executor.answers.keep(j, p, said.Log) // keep before sending, because the shift may be assigned right after the last message
	return stream.Send(last)
}

// execute runs the action of a call, and returns the result and the signed answer.
func (d *answerer) execute(ctx context.Context, call *gavelv1.DirectCall, j *Job) (*Product, *gavelv1.DirectAnswer, error) {
	w := d.executor
	var sum build.ID
	if err := idOf(call.ActionDigest, &sum); err != nil {
		return nil, nil, err
	}
	profile, err := build.ParseProfile(call.SandboxProfile)
	if err != nil {
		return nil, nil, err
	}
	j.Action, j.profile = cas.OfSum(sum, int64(call.ActionBytes)), profile
	place := w.slots.queue(ctx)
	defer place.leave()
	if !place.ready() {
		return nil, nil, errors.New("no build slot is free")
	}
	log := new(boundedLog)
	j.Log = log
	class := w.classes.beginBuild()
	p, err := w.jobRunner.Execute(ctx, j)
	if err != nil {
		return nil, nil, err
	}
	j.class = class()
	m, result := p.Manifest, p.localResult(j)
	said := &gavelv1.DirectAnswer{Manifest: m.Bytes(), Annex: result.encodedAnnex(), Log: log.text, RunMicros: p.Finished.Sub(p.Started).Microseconds()}
	switch {
	case m.Status != build.StatusExited || m.ExitCode != 0:
		return nil, nil, errors.New("the command did not succeed")
	case log.cut || len(said.Manifest)+len(said.Annex) > directManifestBytes:
		return nil, nil, errors.New("the command's log or list of outputs is too large for a direct answer")
	}
	if said.Files, said.More, err = result.smallBlobs(); err != nil {
		return nil, nil, err
	}
	if said.Signature, err = w.attester.signer.Sign(api.DirectAnswerBytes(w.farm, w.id, sum, cas.Of(said.Manifest).Sum())); err != nil {
		return nil, nil, fmt.Errorf("signing the direct answer: %w", err)
	}
	return p, said, nil
}

// boundedLog is a log that keeps at most directLogBytes.
type boundedLog struct {
	text []byte
	cut  bool
}

func (l *boundedLog) Write(b []byte) (int, error) {
	if l.cut = l.cut || len(l.text)+len(b) > directLogBytes; !l.cut {
		l.text = append(l.text, b...)
	}
	return len(b), nil
}
