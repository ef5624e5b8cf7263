package sim

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"golang.org/x/sync/errgroup"
	bspb "google.golang.org/genproto/googleapis/bytestream"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"gavel/cas"
	"gavel/internal/protocol/assurancepb"
)

// bazel makes Bazel's five calls for each action of a chain. Each action reads the output of the one before.
type bazel struct {
	conn    *grpc.ClientConn
	changed string            // the path of that input
	files   map[string][]byte // all inputs, by path
}

// newBazel begins a chain whose actions have so many inputs. The changed one lies below so many directories.
func newBazel(conn *grpc.ClientConn, inputs, depth int) *bazel {
	b := &bazel{conn: conn, changed: strings.Repeat("d/", depth) + "in", files: map[string][]byte{}}
	b.files[b.changed] = []byte(rand.Text())
	for i := 1; i < inputs; i++ {
		b.files[fmt.Sprintf("%s%d/input%d", strings.Repeat("d/", i%depth), i%7, i)] = fmt.Appendln(nil, i)
	}
	return b
}

// blobs holds the blobs of one action.
type blobs map[cas.Digest][]byte

func (all blobs) add(raw []byte) *repb.Digest {
	d := cas.Of(raw)
	all[d] = raw
	return d.Proto()
}

func (all blobs) addMessage(m proto.Message) *repb.Digest {
	raw, err := proto.Marshal(m)
	if err != nil {
		panic(err) // of messages made here
	}
	return all.add(raw)
}

// addTree takes the contents of files by their paths.
func (all blobs) addTree(files map[string][]byte) *repb.Digest {
	dir, below := new(repb.Directory), map[string]map[string][]byte{}
	for _, p := range slices.Sorted(maps.Keys(files)) {
		name, rest, deeper := strings.Cut(p, "/")
		if !deeper {
			dir.Files = append(dir.Files, &repb.FileNode{Name: name, Digest: all.add(files[p]), IsExecutable: true})
			continue
		}
		if below[name] == nil {
			below[name] = map[string][]byte{}
		}
		below[name][rest] = files[p]
	}
	for _, name := range slices.Sorted(maps.Keys(below)) {
		dir.Directories = append(dir.Directories, &repb.DirectoryNode{Name: name, Digest: all.addTree(below[name])})
	}
	return all.addMessage(dir)
}

// next has the next action make an output of so many bytes, and checks it.
func (b *bazel) next(ctx context.Context, size int) error {
	ctx = assurancepb.WithMetadata(ctx, &repb.RequestMetadata{ToolInvocationId: "chain"})
	ctx, cancel := context.WithCancel(ctx) // gRPC keeps a stream that is not read to its end
	defer cancel()
	all, in := blobs{}, b.files[b.changed]
	command := &repb.Command{Arguments: []string{"mix", fmt.Sprint(size), b.changed}, OutputPaths: []string{b.changed + rand.Text()}}
	action := all.addMessage(&repb.Action{CommandDigest: all.addMessage(command), InputRootDigest: all.addTree(b.files)})
	if _, err := repb.NewActionCacheClient(b.conn).GetActionResult(ctx, &repb.GetActionResultRequest{ActionDigest: action}); status.Code(err) != codes.NotFound {
		return fmt.Errorf("the action cache answers %v for a new action", status.Convert(err))
	}
	if err := b.upload(ctx, all); err != nil {
		return fmt.Errorf("uploading the inputs: %w", err)
	}
	result, err := b.execute(ctx, action)
	if err != nil {
		return fmt.Errorf("executing the action: %w", err)
	}
	if result.ExitCode != 0 || len(result.OutputFiles) != 1 {
		return fmt.Errorf("a wrong result: %v", result)
	}
	out, err := b.download(ctx, result.OutputFiles[0].Digest)
	if err != nil {
		return fmt.Errorf("downloading the output: %w", err)
	}
	b.files[b.changed] = out
	if !bytes.Equal(out, mix(in, size)) {
		return fmt.Errorf("a wrong output of %d bytes", len(out))
	}
	return nil
}

// upload asks which blobs the farm lacks, and writes them side by side.
func (b *bazel) upload(ctx context.Context, all blobs) error {
	q := new(repb.FindMissingBlobsRequest)
	for d := range all {
		q.BlobDigests = append(q.BlobDigests, d.Proto())
	}
	store := repb.NewContentAddressableStorageClient(b.conn)
	answer, err := store.FindMissingBlobs(ctx, q)
	if err != nil {
		return err
	}
	if len(answer.MissingBlobDigests) > 100 { // a chain's first action, which is not counted: a batch costs the test less
		batch := new(repb.BatchUpdateBlobsRequest)
		for d, raw := range all {
			batch.Requests = append(batch.Requests, &repb.BatchUpdateBlobsRequest_Request{Digest: d.Proto(), Data: raw})
		}
		_, err := store.BatchUpdateBlobs(ctx, batch)
		return err
	}
	var writes errgroup.Group
	for _, missing := range answer.MissingBlobDigests {
		writes.Go(func() error {
			d := cas.Digest{Hash: missing.Hash, Size: missing.SizeBytes}
			s, err := bspb.NewByteStreamClient(b.conn).Write(ctx)
			if err != nil {
				return err
			}
			_ = s.Send(&bspb.WriteRequest{ResourceName: cas.Resource{Upload: rand.Text(), Digest: d}.String(), Data: all[d], FinishWrite: true}) // CloseAndRecv has the error
			_, err = s.CloseAndRecv()
			return err
		})
	}
	return writes.Wait()
}

func (b *bazel) execute(ctx context.Context, action *repb.Digest) (*repb.ActionResult, error) {
	s, err := repb.NewExecutionClient(b.conn).Execute(ctx, &repb.ExecuteRequest{ActionDigest: action})
	if err != nil {
		return nil, err
	}
	for {
		op, err := s.Recv()
		if err != nil {
			return nil, err
		}
		answer := new(repb.ExecuteResponse)
		if op.Done {
			if err := op.GetResponse().UnmarshalTo(answer); err != nil {
				return nil, err
			}
			return answer.Result, status.ErrorProto(answer.Status)
		}
	}
}

func (b *bazel) download(ctx context.Context, d *repb.Digest) (out []byte, err error) {
	s, err := bspb.NewByteStreamClient(b.conn).Read(ctx, &bspb.ReadRequest{ResourceName: fmt.Sprintf("blobs/%s/%d", d.Hash, d.SizeBytes)})
	for err == nil {
		var part *bspb.ReadResponse
		part, err = s.Recv()
		out = append(out, part.GetData()...)
	}
	if err == io.EOF {
		err = nil
	}
	return out, err
}
