//go:build linux

package frontend

import (
	"bytes"
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	bspb "google.golang.org/genproto/googleapis/bytestream"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/blake3names"
	"gavel/cas/compression"
	"gavel/internal/protocol/sideoutputs"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/testkit/fakefarm"
	"gavel/raftfsm/build"
)

// onPricedPool runs a test at a proxy whose key the coordinators lack.
func onPricedPool(t *testing.T, test func(*rig)) {
	onFarm(t, func(r *rig) {
		r.farm.Set(func(s *fakefarm.Settings) { s.Price = 1 })
		c := r.farm.Config()
		c.OwnKey = true
		p, err := pipeline.New(r.Context(), c)
		check(r.T, err)
		r.Cleanup(p.Close)
		r.session.Pipeline = p
		r.conn = serve(r.T, NewProxy(r.coordinator(func(*grpc.Server) {}), r.server).Register)
		synctest.Wait()
		test(r)
	})
}

func TestTheProxyServesSealedStreams(t *testing.T) {
	onPricedPool(t, func(r *rig) {
		ctx, secret := r.Context(), strings.Repeat("secret\n", downloadChunkBytes/3)
		d := cas.Of([]byte(secret))
		got := r.run(ctx, job{Name: "a", Warns: secret, Exit: 1}).Result
		if _, err := r.farm.Read(d); err == nil || got.StderrDigest.GetHash() != d.Hash {
			r.Fatalf("standard error is %v, and the farm has it in the clear: %v", got.StderrDigest, err == nil)
		}
		if text, err := r.stdout(ctx, "main/blobs/"+d.String(), 3); text != secret[3:] {
			r.Errorf("read from an offset: %d bytes, %v", len(text), err)
		}
		packed, err := r.stdout(ctx, "compressed-blobs/zstd/"+d.String(), 0)
		check(r.T, err)
		unpacked, err := compression.Unpack(strings.NewReader(packed))
		check(r.T, err)
		defer unpacked.Close()
		if text, err := io.ReadAll(unpacked); string(text) != secret {
			r.Errorf("read in zstd: %d bytes, %v", len(text), err)
		}
		streams := bspb.NewByteStreamClient(r.conn)
		if parts, err := all(streams.Read(ctx, &bspb.ReadRequest{ResourceName: "blobs/" + d.String(), ReadLimit: 6})); err != nil || string(parts[0].Data) != "secret" {
			r.Errorf("read with a limit: %v, %v", parts, err)
		}
		wantCode(r.T, "an offset behind the end", errorOf(r.stdout(ctx, "blobs/"+d.String(), d.Size+1)), codes.OutOfRange)
		batch, err := repb.NewContentAddressableStorageClient(r.conn).BatchReadBlobs(ctx, &repb.BatchReadBlobsRequest{Digests: []*repb.Digest{got.StdoutDigest}})
		if err != nil || batch.Responses[0].Status.GetCode() != 0 || !bytes.Equal(batch.Responses[0].Data, fakefarm.Printed("a")) {
			r.Errorf("batch: %v, %v", batch, err)
		}
	})
}

func TestSealedStreamsHaveNamesByBlake3(t *testing.T) {
	onPricedPool(t, func(r *rig) {
		r.session.Rename = func(_ context.Context, q *gavelv1.RenameRequest) (*gavelv1.RenameResponse, error) {
			return &gavelv1.RenameResponse{Action: q.Action, Result: q.Result}, nil
		}
		d := r.farm.Upload(job{Name: "a", Warns: "secret", Exit: 1})
		stream, err := repb.NewExecutionClient(r.conn).Execute(r.Context(), &repb.ExecuteRequest{ActionDigest: d.Proto(), DigestFunction: repb.DigestFunction_BLAKE3})
		check(r.T, err)
		name := blake3names.Of([]byte("secret"))
		if got := r.end(stream).Result.GetStderrDigest(); got.GetHash() != name.Hash {
			r.Fatalf("standard error is %v", got)
		}
		if text, err := r.stdout(r.Context(), "blobs/blake3/"+name.String(), 0); text != "secret" {
			r.Errorf("read: %q, %v", text, err)
		}
	})
}

func TestRemarksGoToMessageAndServerLogs(t *testing.T) {
	onFarm(t, func(r *rig) {
		const remark = "\"out/a\" is a symlink out of the build\n"
		got := r.run(r.Context(), job{Name: "a", Lacks: remark, Refused: true})
		if got.Status.GetCode() != int32(codes.FailedPrecondition) || !strings.Contains(got.Status.Message, "gavel status") || !strings.HasPrefix(got.Message, remark) || got.ServerLogs["gavel"].GetDigest().GetHash() != cas.Of([]byte(remark)).Hash {
			r.Errorf("a refused output: %v", got)
		}
		if got := r.run(r.Context(), job{Name: "b", Test: true, Exit: 1}); got.Message != "" || got.Status != nil {
			r.Errorf("a test that fails has the message %q, which Bazel writes into its log, and the status %v", got.Message, got.Status)
		}
	})
}

func TestTimeoutOnOneProcessorNamesTheProperty(t *testing.T) {
	for _, c := range []struct {
		profile string
		limit   int64
		want    bool
	}{{"2", 0, true}, {"2", 2000, false}, {"1", 0, false}} {
		a := pipeline.Answer{Build: &gavelv1.Build{SandboxProfile: c.profile}, Manifest: &build.Manifest{Status: build.StatusTimeout}}
		a.Of = &pipeline.Prepared{Action: &action.Action{}}
		a.Of.Action.Limits.CPUMillis = c.limit
		if text := remarksOn(a); strings.Contains(text, "platform property cpus") != c.want {
			t.Errorf("%+v: %q", c, text)
		}
	}
}

// A worker that gives the digest of some output for a stream must not keep clients from reading that output.
func TestAGarbledStreamHidesNoBlob(t *testing.T) {
	var s sealedStreams
	d := cas.Of([]byte("an output"))
	s.all().Add(d, func(context.Context) ([]byte, error) { return nil, sideoutputs.ErrGarbled })
	if taken, err := s.read(download{blob: cas.Resource{Digest: d}, to: reading{ctx: t.Context()}}); taken || err != nil {
		t.Errorf("the read does not go to the farm: %v", err)
	}
}

// reading is a read of ByteStream that takes no data.
type reading struct {
	bspb.ByteStream_ReadServer
	ctx context.Context
}

func (r reading) Context() context.Context { return r.ctx }
