package e2e

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"io"
	"strings"
	"testing"

	"cloud.google.com/go/longrunning/autogen/longrunningpb"
	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"github.com/zeebo/blake3"
	bspb "google.golang.org/genproto/googleapis/bytestream"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"gavel/cas/blake3names"
)

// blakeClient is a client of the Remote Execution API that names everything by BLAKE3, as Bazel
// does with --digest_function=blake3.
type blakeClient struct {
	*testing.T
	conn grpc.ClientConnInterface
}

const byBlake3 = repb.DigestFunction_BLAKE3

func (c blakeClient) put(content []byte) *repb.Digest {
	c.Helper()
	d := blake3names.Proto(blake3names.Of(content))
	a, err := repb.NewContentAddressableStorageClient(c.conn).BatchUpdateBlobs(c.Context(), &repb.BatchUpdateBlobsRequest{
		DigestFunction: byBlake3, Requests: []*repb.BatchUpdateBlobsRequest_Request{{Digest: d, Data: content}},
	})
	if err != nil || a.Responses[0].Status.GetCode() != 0 {
		c.Fatalf("uploading: %v, %v", a, err)
	}
	return d
}

func (c blakeClient) putMessage(m proto.Message) *repb.Digest {
	c.Helper()
	raw, err := proto.Marshal(m)
	if err != nil {
		c.Fatal(err)
	}
	return c.put(raw)
}

// get downloads a blob and checks its name.
func (c blakeClient) get(d *repb.Digest) []byte {
	c.Helper()
	s, err := bspb.NewByteStreamClient(c.conn).Read(c.Context(), &bspb.ReadRequest{ResourceName: fmt.Sprintf("blobs/blake3/%s/%d", d.Hash, d.SizeBytes)})
	var out []byte
	for err == nil {
		var m *bspb.ReadResponse
		if m, err = s.Recv(); err == nil {
			out = append(out, m.Data...)
		}
	}
	if sum := blake3.Sum256(out); err != io.EOF || hex.EncodeToString(sum[:]) != d.Hash {
		c.Fatalf("downloading %s: %d bytes with the hash %x, %v", d.Hash, len(out), sum, err)
	}
	return out
}

func (c blakeClient) execute(action *repb.Digest) (*repb.ExecuteResponse, error) {
	s, err := repb.NewExecutionClient(c.conn).Execute(c.Context(), &repb.ExecuteRequest{ActionDigest: action, DigestFunction: byBlake3})
	for err == nil {
		var op *longrunningpb.Operation
		if op, err = s.Recv(); err == nil && op.Done {
			answer := new(repb.ExecuteResponse)
			return answer, op.GetResponse().UnmarshalTo(answer)
		}
	}
	return nil, err
}

// buildsByBlake3 has a private farm build an action whose names are all by BLAKE3.
func buildsByBlake3(t *testing.T, address string) {
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	c := blakeClient{t, conn}
	offer, err := repb.NewCapabilitiesClient(conn).GetCapabilities(t.Context(), &repb.GetCapabilitiesRequest{})
	if err != nil || len(offer.CacheCapabilities.DigestFunctions) != 2 || len(offer.ExecutionCapabilities.DigestFunctions) != 2 {
		t.Errorf("offered: %v, %v", offer, err)
	}
	large := bytes.Repeat([]byte("large\n"), 1<<20) // too large for a batch
	inner := c.putMessage(&repb.Directory{Files: []*repb.FileNode{{Name: "empty", Digest: c.put(nil)}, {Name: "in", Digest: c.put([]byte("text\n"))}}})
	root := c.putMessage(&repb.Directory{Directories: []*repb.DirectoryNode{{Name: "src", Digest: inner}}})
	command := c.putMessage(&repb.Command{
		Arguments: []string{"/bin/sh", "-c", "mkdir -p dir/below && cat src/in src/empty >out && cp out dir/below && yes large | head -n 1048576 >dir/large && echo said"}, OutputPaths: []string{"dir", "out"},
	})
	action := c.putMessage(&repb.Action{CommandDigest: command, InputRootDigest: root})
	for _, cached := range []bool{false, true} {
		answer, err := c.execute(action)
		if err != nil || answer.Status.GetCode() != 0 || answer.Result.GetExitCode() != 0 || answer.CachedResult != cached || len(answer.Result.OutputFiles) != 1 || len(answer.Result.OutputDirectories) != 1 {
			t.Fatalf("cached %v: %v, %v", cached, answer, err)
		}
		if got := string(answer.Result.StdoutRaw); !strings.Contains(got, "said") {
			t.Errorf("it printed %q", got)
		}
		if got := c.get(answer.Result.OutputFiles[0].Digest); string(got) != "text\n" {
			t.Errorf("the output is %q", got)
		}
		var tree repb.Tree
		if err := proto.Unmarshal(c.get(answer.Result.OutputDirectories[0].TreeDigest), &tree); err != nil || len(tree.Children) != 1 {
			t.Fatalf("the output directory: %v, %v", &tree, err)
		}
		raw, err := proto.Marshal(tree.Children[0])
		if below := blake3names.Proto(blake3names.Of(raw)); err != nil || tree.Root.Directories[0].Digest.Hash != below.Hash {
			t.Errorf("the directory below has another name than %v: %v, %v", below, tree.Root, err)
		}
		if got := c.get(tree.Root.Files[0].Digest); !bytes.Equal(got, large) {
			t.Errorf("a large output has %d bytes", len(got))
		}
	}
	absent := blake3names.Proto(blake3names.Of([]byte("nobody has this")))
	action = c.putMessage(&repb.Action{CommandDigest: command, InputRootDigest: c.putMessage(&repb.Directory{Files: []*repb.FileNode{{Name: "in", Digest: absent}}})})
	answer, err := c.execute(action)
	if err == nil {
		err = status.FromProto(answer.Status).Err()
	}
	if status.Code(err) != codes.FailedPrecondition || !strings.Contains(err.Error(), absent.Hash) {
		t.Errorf("with a missing input: %v", err)
	}
}
