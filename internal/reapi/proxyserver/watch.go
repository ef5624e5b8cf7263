package proxyserver

import (
	"context"
	"iter"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/retry"
	"gavel/internal/reapi/frontend"
	"gavel/raftfsm/build"
)

// reopenPause is the pause before a stream that broke is opened again.
const reopenPause = 100 * time.Millisecond

// farm implements pipeline.Farm. It watches all builds through one gRPC stream, because a coordinator limits the number
// of an account's streams.
type farm struct {
	*api.Client
	memory *frontend.Memory // takes the blobs that come with views

	opening chan struct{} // full while somebody looks at stream, or opens one
	stream  *stream       // nil before the first watch
}

// stream is one call of Builds.Watch.
type stream struct {
	call grpc.BidiStreamingClient[gavelv1.WatchRequest, gavelv1.Watched]
	life context.Context // its cause says why the stream broke

	sending chan struct{} // full during a Send

	mu      sync.Mutex // guards what follows
	tags    uint64
	watches map[uint64]chan *gavelv1.Watched // each has the newest message
}

// WatchBuild is like api.Client.WatchBuild, but uses the shared stream.
func (f *farm) WatchBuild(ctx context.Context, id [32]byte) iter.Seq2[*gavelv1.Build, error] {
	return func(yield func(*gavelv1.Build, error) bool) {
		for {
			s, err := f.open(ctx)
			if err == nil {
				err = s.watch(ctx, id, yield)
			}
			switch code := status.Code(err); {
			case err == nil:
				return
			case code != codes.Unavailable && code != codes.Aborted || !retry.Pause(ctx, reopenPause):
				yield(nil, err)
				return
			}
		}
	}
}

// open returns the shared stream, and opens a new one if there is none or it has broken. The stream lasts until the
// client is closed.
func (f *farm) open(ctx context.Context) (*stream, error) {
	select {
	case f.opening <- struct{}{}:
		defer func() { <-f.opening }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if f.stream != nil && f.stream.life.Err() == nil {
		return f.stream, nil
	}
	life, end := context.WithCancelCause(context.Background())
	stop := context.AfterFunc(ctx, func() { end(nil) })
	call, err := gavelv1.NewBuildsClient(f.CASConn()).Watch(life)
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		end(err)
		return nil, err
	}
	s := &stream{call: call, life: life, sending: make(chan struct{}, 1), watches: map[uint64]chan *gavelv1.Watched{}}
	go func() { end(s.receive(f.memory)) }()
	f.stream = s
	return s, nil
}

func (s *stream) receive(memory *frontend.Memory) error {
	for {
		m, err := s.call.Recv()
		if err != nil {
			return err
		}
		memory.Offer(m.Blobs...)
		s.mu.Lock()
		if to := s.watches[m.Tag]; to != nil {
			select {
			case <-to:
			default:
			}
			to <- m
		}
		s.mu.Unlock()
	}
}

// send sends a request. If that fails, receive learns why.
func (s *stream) send(q *gavelv1.WatchRequest) {
	s.sending <- struct{}{}
	defer func() { <-s.sending }()
	_ = s.call.Send(q)
}

// watch yields the states of a build until the build has settled, or yield returns false.
func (s *stream) watch(ctx context.Context, id [32]byte, yield func(*gavelv1.Build, error) bool) error {
	from, over := make(chan *gavelv1.Watched, 1), false
	s.mu.Lock()
	s.tags++
	tag := s.tags
	s.watches[tag] = from
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		delete(s.watches, tag)
		s.mu.Unlock()
		if !over {
			s.send(&gavelv1.WatchRequest{Tag: tag})
		}
	}()
	s.send(&gavelv1.WatchRequest{Tag: tag, Build: id[:], Results: true})
	for {
		select {
		case m := <-from:
			over = m.Build == nil || m.Build.State == build.Settled.String()
			if m.Build == nil {
				return status.Errorf(max(codes.Code(m.Code), codes.Canceled), "watching build %x: %s", id[:4], m.Message)
			}
			if !yield(m.Build, nil) || over {
				return nil
			}
		case <-s.life.Done():
			return context.Cause(s.life)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
