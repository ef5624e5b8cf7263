package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"cloud.google.com/go/longrunning/autogen/longrunningpb"
	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"gavel/api/farmtls"
	"gavel/cas"
	"gavel/internal/base/retry"
	"gavel/internal/reapi/pipeline"
)

const (
	maximum = 40               // actions that a client sends at once
	pause   = 18 * time.Second // at most, before it sends the next
)

// remote is a client of the Remote Execution API. As Bazel does, it sends many actions at once, and
// sends one again if the answer is that the farm is unavailable.
type remote struct {
	farm    *farm
	host    string
	random  *rand.Rand // of the goroutine that sends
	long    bool       // one of its actions takes an hour
	over    <-chan struct{}
	done    chan struct{} // closed when all has its answer
	conn    *grpc.ClientConn
	blobs   repb.ContentAddressableStorageClient
	execute repb.ExecutionClient

	mu      sync.Mutex // guards what follows
	waiting map[command]bool
	told    map[command]*repb.Digest // actions that have an answer
	shifted int                      // of them, built in a shift
}

// connect returns a connection without a key from a host. A coordinator demands TLS, and a proxy has none.
func (f *farm) connect(host, address string) (*grpc.ClientConn, error) {
	transport := insecure.NewCredentials()
	if strings.HasSuffix(address, ":"+grpcPort) {
		transport = farmtls.Dialing(address, nil)
	}
	return grpc.NewClient(address, grpc.WithTransportCredentials(transport), f.dialer(host))
}

func (f *farm) newRemote(host, server string, random *rand.Rand) (*remote, error) {
	conn, err := f.connect(host, server)
	if err != nil {
		return nil, err
	}
	return &remote{
		farm: f, host: host, random: random, done: make(chan struct{}), conn: conn,
		blobs: repb.NewContentAddressableStorageClient(conn), execute: repb.NewExecutionClient(conn),
		waiting: map[command]bool{}, told: map[command]*repb.Digest{},
	}, nil
}

// kinds are the programs that clients have run. Each prints a little, but doc a lot.
var kinds = []string{"cc", "cc", "cc", "cc", "cc", "test", "ld", "doc"}

// run sends actions until it is over, and waits for the answers.
func (r *remote) run(ctx context.Context) {
	defer r.conn.Close()
	var all sync.WaitGroup
	for n := 0; ; n++ {
		var batch sync.WaitGroup
		of, size := kinds, 1+r.random.IntN(maximum)
		if n == 0 { // the first of a kind are built alone
			of, size = kinds[4:], 4
		} else if r.random.IntN(4) == 0 {
			of = kinds[7:]
		}
		for i := range size {
			c := r.any(of[(n+i)%len(of)], fmt.Sprintf("%s-%d-%d", r.host, n, i))
			batch.Go(func() { r.want(ctx, c) })
		}
		if n == 1 && r.long { // others of its kind are short
			all.Go(func() { r.want(ctx, command{program: "test", name: "long", takes: anHour, prints: 100}) })
		}
		batch.Wait()
		select {
		case <-r.over:
			all.Wait()
			close(r.done)
			<-ctx.Done()
			return
		case <-ctx.Done():
			all.Wait()
			return
		case <-time.After(time.Duration(r.random.Int64N(int64(pause)))):
		}
	}
}

// any makes an action up.
func (r *remote) any(program, name string) command {
	c := command{program: program, name: name, takes: time.Duration(1+r.random.IntN(20)) * time.Millisecond, prints: 1 + r.random.IntN(200)}
	switch program {
	case "ld":
		c.takes *= 10
	case "doc":
		c.prints *= 1000
	}
	if r.random.IntN(10) == 0 {
		c.code = 3
	}
	return c
}

// want has an action executed, and checks the answer.
func (r *remote) want(ctx context.Context, c command) {
	r.mu.Lock()
	r.waiting[c] = true
	r.mu.Unlock()
	d, err := untilAvailable(ctx, func() (*repb.Digest, error) { return r.upload(ctx, c) })
	if err == nil {
		err = r.ask(ctx, c, d)
	}
	if ctx.Err() != nil {
		return
	}
	if err != nil {
		r.farm.history.find("the client of %v is told: %v", c, err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.waiting, c)
	r.told[c] = d
}

// untilAvailable repeats a call as long as the farm, or its workers, are away. It goes by the status code, as Bazel does.
func untilAvailable[T any](ctx context.Context, call func() (T, error)) (T, error) {
	for {
		v, err := call()
		code := status.Code(err)
		away := code == codes.Unavailable || code == codes.DeadlineExceeded
		if !away || !retry.Pause(ctx, time.Second) {
			return v, err
		}
	}
}

// open returns the actions that have no answer.
func (r *remote) open() (out []command) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for c := range r.waiting {
		out = append(out, c)
	}
	return out
}

// again asks once more for all that the client has an answer to.
func (r *remote) again(ctx context.Context) {
	var all sync.WaitGroup
	for c, d := range r.told {
		all.Go(func() {
			if err := r.ask(ctx, c, d); err != nil {
				r.farm.history.find("the client of %v asks again, and is told: %v", c, err)
			}
		})
	}
	all.Wait()
}

// upload uploads an action.
func (r *remote) upload(ctx context.Context, c command) (*repb.Digest, error) {
	q := &repb.BatchUpdateBlobsRequest{}
	put := func(m proto.Message) *repb.Digest {
		raw, err := proto.Marshal(m)
		if err != nil {
			panic(err) // of messages made here
		}
		d := cas.Of(raw).Proto()
		q.Requests = append(q.Requests, &repb.BatchUpdateBlobsRequest_Request{Digest: d, Data: raw})
		return d
	}
	d := put(&repb.Action{
		CommandDigest: put(&repb.Command{Arguments: c.argv(), OutputPaths: []string{"out"}}), InputRootDigest: put(&repb.Directory{}), Timeout: durationpb.New(2 * anHour),
	})
	answer, err := r.blobs.BatchUpdateBlobs(ctx, q)
	for _, one := range answer.GetResponses() {
		err = errors.Join(err, status.ErrorProto(one.Status))
	}
	return d, err
}

// ask has an action executed, and returns what is wrong with the answer.
func (r *remote) ask(ctx context.Context, c command, d *repb.Digest) error {
	a, err := untilAvailable(ctx, func() (*repb.ExecuteResponse, error) {
		ctx, cancel := context.WithCancel(ctx) // gRPC keeps a stream that is not read to its end
		defer cancel()
		s, err := r.execute.Execute(ctx, &repb.ExecuteRequest{ActionDigest: d})
		for err == nil {
			var op *longrunningpb.Operation
			if op, err = s.Recv(); err == nil && op.Done {
				answer := new(repb.ExecuteResponse)
				if err := op.GetResponse().UnmarshalTo(answer); err != nil {
					return nil, err
				}
				if codes.Code(answer.Status.GetCode()) == codes.DeadlineExceeded {
					return nil, fmt.Errorf("the action hit its time limit: %s", answer.Status.Message)
				}
				return answer, status.ErrorProto(answer.Status)
			}
		}
		return nil, err
	})
	if err != nil {
		return err
	}
	out := a.Result.OutputFiles
	if a.Result.ExitCode != int32(c.code) || len(out) != 1 || out[0].Path != "out" || out[0].Digest.Hash != cas.Of(c.output()).Hash {
		return fmt.Errorf("a wrong result: exit code %d, outputs %v", a.Result.ExitCode, out)
	}
	_, row, err := pipeline.BuildOf(a.Result.ExecutionMetadata.GetWorker())
	if err != nil {
		return err
	}
	// Without a shift what is printed is shown as far as it comes in time.
	if printed := a.Result.StdoutRaw; row >= 0 && !bytes.Equal(printed, c.text()) {
		return fmt.Errorf("it printed %d bytes, and not %d: %.200q", len(printed), c.prints, printed)
	}
	r.mu.Lock()
	if _, known := r.told[c]; row >= 0 && !known {
		r.shifted++
	}
	r.mu.Unlock()
	got, err := untilAvailable(ctx, func() (*repb.BatchReadBlobsResponse, error) {
		got, err := r.blobs.BatchReadBlobs(ctx, &repb.BatchReadBlobsRequest{Digests: []*repb.Digest{out[0].Digest}})
		if err == nil && len(got.Responses) != 1 {
			err = io.ErrUnexpectedEOF
		}
		if err == nil {
			err = status.ErrorProto(got.Responses[0].Status)
		}
		return got, err
	})
	if err != nil {
		return fmt.Errorf("its output cannot be downloaded: %w", err)
	}
	if !bytes.Equal(got.Responses[0].Data, c.output()) {
		return fmt.Errorf("its output is %.200q", got.Responses[0].Data)
	}
	return nil
}
