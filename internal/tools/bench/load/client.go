package load

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"cloud.google.com/go/longrunning/autogen/longrunningpb"
	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	bspb "google.golang.org/genproto/googleapis/bytestream"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"gavel/api/farmtls"
	"gavel/cas/grpctuning"
)

// client speaks to one server.
type client struct {
	conn    *grpc.ClientConn
	blobs   repb.ContentAddressableStorageClient
	streams bspb.ByteStreamClient
	execute repb.ExecutionClient
	next    atomic.Int64 // number of the next action, so that none is cached
	shifts  atomic.Int64 // of a gavel farm, counted by their first actions
}

// maxBatch is below every server's limit of a message.
const maxBatch = 3 << 20

func dial(address string) (*client, error) {
	conn, err := grpc.NewClient(address, grpctuning.Client(farmtls.Loopback(address), grpc.WithTransportCredentials(insecure.NewCredentials()))...)
	if err != nil {
		return nil, err
	}
	c := &client{conn: conn, blobs: repb.NewContentAddressableStorageClient(conn), streams: bspb.NewByteStreamClient(conn), execute: repb.NewExecutionClient(conn)}
	c.next.Store(time.Now().UnixNano())
	return c, nil
}

func digestOf(b []byte) *repb.Digest {
	sum := sha256.Sum256(b)
	return &repb.Digest{Hash: hex.EncodeToString(sum[:]), SizeBytes: int64(len(b))}
}

func encode(m proto.Message) ([]byte, error) {
	return proto.MarshalOptions{Deterministic: true}.Marshal(m)
}

// put uploads small blobs, as many in one message as fit.
func (c *client) put(ctx context.Context, blobs ...[]byte) error {
	for len(blobs) > 0 {
		q, size := &repb.BatchUpdateBlobsRequest{}, 0
		for len(blobs) > 0 && (size == 0 || size+len(blobs[0]) <= maxBatch) {
			q.Requests = append(q.Requests, &repb.BatchUpdateBlobsRequest_Request{Digest: digestOf(blobs[0]), Data: blobs[0]})
			size += len(blobs[0]) + 100
			blobs = blobs[1:]
		}
		a, err := c.blobs.BatchUpdateBlobs(ctx, q)
		if err != nil {
			return err
		}
		for _, r := range a.Responses {
			if err := status.FromProto(r.Status).Err(); err != nil {
				return err
			}
		}
	}
	return nil
}

// action uploads an action that nobody has asked for before.
func (c *client) action(ctx context.Context, root *repb.Digest, argv ...string) (*repb.Digest, error) {
	command, err := encode(&repb.Command{
		Arguments: argv, OutputPaths: []string{"out"},
		EnvironmentVariables: []*repb.Command_EnvironmentVariable{{Name: "N", Value: strconv.FormatInt(c.next.Add(1), 10)}},
	})
	if err != nil {
		return nil, err
	}
	action, err := encode(&repb.Action{CommandDigest: digestOf(command), InputRootDigest: root})
	if err != nil {
		return nil, err
	}
	return digestOf(action), c.put(ctx, command, action)
}

// run has the server execute an action, which must make so many files.
func (c *client) run(ctx context.Context, action *repb.Digest, outputs int) error {
	s, err := c.execute.Execute(ctx, &repb.ExecuteRequest{ActionDigest: action, SkipCacheLookup: true})
	for err == nil {
		var op *longrunningpb.Operation
		if op, err = s.Recv(); err != nil || !op.Done {
			continue
		}
		if e := op.GetError(); e != nil {
			return status.FromProto(e).Err()
		}
		var answer repb.ExecuteResponse
		if err := op.GetResponse().UnmarshalTo(&answer); err != nil {
			return err
		}
		if err := status.FromProto(answer.Status).Err(); err != nil {
			return err
		}
		if answer.Result.GetExitCode() != 0 || len(answer.Result.GetOutputFiles()) != outputs {
			return fmt.Errorf("the action ended with status %d and %d outputs, want status 0 and %d: %s", answer.Result.GetExitCode(), len(answer.Result.GetOutputFiles()), outputs, answer.Result.GetStdoutRaw())
		}
		if strings.HasSuffix(answer.Result.GetExecutionMetadata().GetWorker(), " action 0") {
			c.shifts.Add(1)
		}
		return nil
	}
	return err
}

const chunk = 1 << 20

// write uploads a blob of any size.
func (c *client) write(ctx context.Context, d *repb.Digest, b []byte) error {
	s, err := c.streams.Write(ctx)
	if err != nil {
		return err
	}
	name := fmt.Sprintf("uploads/%d/blobs/%s/%d", c.next.Add(1), d.Hash, d.SizeBytes)
	for at := 0; at < len(b); at += chunk {
		end := min(at+chunk, len(b))
		m := &bspb.WriteRequest{WriteOffset: int64(at), Data: b[at:end], FinishWrite: end == len(b)}
		if at == 0 {
			m.ResourceName = name
		}
		if err := s.Send(m); err != nil {
			break // the answer says why
		}
	}
	_, err = s.CloseAndRecv()
	return err
}

// read downloads a blob and checks it.
func (c *client) read(ctx context.Context, d *repb.Digest) error {
	s, err := c.streams.Read(ctx, &bspb.ReadRequest{ResourceName: fmt.Sprintf("blobs/%s/%d", d.Hash, d.SizeBytes)})
	if err != nil {
		return err
	}
	sum := sha256.New()
	var parts grpctuning.Receiver
	defer parts.Release()
	for {
		part, err := parts.Read(s)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		_, _ = sum.Write(part) // a hash never fails
	}
	if got := hex.EncodeToString(sum.Sum(nil)); got != d.Hash {
		return fmt.Errorf("blob %s is corrupt: the downloaded bytes have the hash %s", d.Hash, got)
	}
	return nil
}
