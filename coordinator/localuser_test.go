package coordinator

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"

	"cloud.google.com/go/longrunning/autogen/longrunningpb"
	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	bspb "google.golang.org/genproto/googleapis/bytestream"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"gavel/cas"
	"gavel/cas/blake3names"
)

// unknownUser is the last byte of the address of callers whose user cannot be found out.
const unknownUser = 9

// userByAddress gives callers from 127.0.0.1 this process's user, and those from 127.0.0.N another one each.
func userByAddress(c net.Conn) (uint32, error) {
	n := c.RemoteAddr().(*net.TCPAddr).IP.To4()[3]
	if n == unknownUser {
		return 0, errors.New("the socket is closed")
	}
	return uint32(os.Geteuid()) + uint32(n) - 1, nil
}

func callingFrom(n byte) grpc.DialOption {
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, n)}}
	return grpc.WithContextDialer(func(ctx context.Context, to string) (net.Conn, error) { return d.DialContext(ctx, "tcp", to) })
}

func errOf[T any](_ T, err error) error { return err }

func firstErr[M any](s grpc.ServerStreamingClient[M], err error) error {
	if err == nil {
		_, err = s.Recv()
	}
	return err
}

// lacks reports whether an answer asks the client to upload exactly one blob.
func lacks(answer *repb.ExecuteResponse, d *repb.Digest) bool {
	for _, detail := range status.FromProto(answer.GetStatus()).Details() {
		f, ok := detail.(*errdetails.PreconditionFailure)
		return ok && len(f.Violations) == 1 && strings.Contains(f.Violations[0].Subject, d.Hash)
	}
	return false
}

// Any user of a private farm's machine could list the operations of all others, and read their sources.
func TestUsersOfTheMachineAreApart(t *testing.T) {
	c := newCluster(t, 1)
	c.in.UserOf = userByAddress
	c.configs[0].Keyless = true
	c.start(0)
	c.ready(0)
	ctx, address := t.Context(), c.configs[0].self().Address
	owner, first, second := newRemote(t, address), newRemote(t, address, callingFrom(2)), newRemote(t, address, callingFrom(3))

	secret := &repb.Command{Arguments: []string{"a secret"}}
	file := first.put(secret)
	listing := &repb.Directory{Files: []*repb.FileNode{{Name: "in", Digest: file}}}
	root := first.put(listing)
	// The farm refuses the property at once, so the operation needs no worker.
	command := &repb.Command{Arguments: []string{"cat", "in"}}
	unknown := &repb.Platform{Properties: []*repb.Platform_Property{{Name: "colour"}}}
	message := &repb.Action{CommandDigest: first.put(command), InputRootDigest: root, Platform: unknown}
	action := first.put(message)
	if answer, err := first.run(action); err != nil || !strings.Contains(answer.Status.GetMessage(), "colour") {
		t.Fatalf("the first user's action: %v, %v", answer, err)
	}
	raw, err := proto.Marshal(secret)
	check(t, err)
	other := blake3names.Proto(blake3names.Of(raw))
	check(t, errOf(first.blobs.BatchUpdateBlobs(ctx, &repb.BatchUpdateBlobsRequest{
		DigestFunction: repb.DigestFunction_BLAKE3, Requests: []*repb.BatchUpdateBlobsRequest_Request{{Digest: other, Data: raw}},
	})))

	name := fmt.Sprintf("operations/%s/%d", action.Hash, action.SizeBytes)
	absent := status.Error(codes.NotFound, "it is not listed")
	missing := func(r *keyless, d *repb.Digest, f repb.DigestFunction_Value) error {
		a, err := r.blobs.FindMissingBlobs(ctx, &repb.FindMissingBlobsRequest{BlobDigests: []*repb.Digest{d}, DigestFunction: f})
		if len(a.GetMissingBlobDigests()) > 0 {
			return absent
		}
		return err
	}
	blobs := map[string]func(*keyless) error{
		"FindMissingBlobs":           func(r *keyless) error { return missing(r, file, repb.DigestFunction_SHA256) },
		"FindMissingBlobs by BLAKE3": func(r *keyless) error { return missing(r, other, repb.DigestFunction_BLAKE3) },
		"BatchReadBlobs": func(r *keyless) error {
			a, err := r.blobs.BatchReadBlobs(ctx, &repb.BatchReadBlobsRequest{Digests: []*repb.Digest{file}})
			if err != nil {
				return err
			}
			return status.ErrorProto(a.Responses[0].Status)
		},
		"Read": func(r *keyless) error {
			return firstErr(r.streams.Read(ctx, &bspb.ReadRequest{ResourceName: fmt.Sprintf("blobs/%s/%d", file.Hash, file.SizeBytes)}))
		},
		"GetTree": func(r *keyless) error { return firstErr(r.blobs.GetTree(ctx, &repb.GetTreeRequest{RootDigest: root})) },
	}
	operations := map[string]func(*keyless) error{
		"ListOperations": func(r *keyless) error {
			a, err := r.ops.ListOperations(ctx, &longrunningpb.ListOperationsRequest{})
			if err == nil && len(a.Operations) == 0 {
				return absent
			}
			return err
		},
		"GetOperation": func(r *keyless) error {
			return errOf(r.ops.GetOperation(ctx, &longrunningpb.GetOperationRequest{Name: name}))
		},
		"WaitOperation": func(r *keyless) error {
			return errOf(r.ops.WaitOperation(ctx, &longrunningpb.WaitOperationRequest{Name: name}))
		},
		"CancelOperation": func(r *keyless) error {
			return errOf(r.ops.CancelOperation(ctx, &longrunningpb.CancelOperationRequest{Name: name}))
		},
		"DeleteOperation": func(r *keyless) error {
			return errOf(r.ops.DeleteOperation(ctx, &longrunningpb.DeleteOperationRequest{Name: name}))
		},
	}
	nobody := newRemote(t, address, callingFrom(unknownUser))
	for _, calls := range []map[string]func(*keyless) error{blobs, operations} {
		for method, call := range calls {
			if err := call(first); err != nil {
				t.Errorf("%s of the first user: %v", method, err)
			}
			if err := call(second); status.Code(err) != codes.NotFound {
				t.Errorf("%s of the second user: %v", method, err)
			}
			if err := call(nobody); status.Code(err) != codes.Unauthenticated || !strings.Contains(err.Error(), "gavel proxy") {
				t.Errorf("%s of an unknown user: %v", method, err)
			}
		}
	}
	for method, call := range blobs {
		if err := call(owner); err != nil {
			t.Errorf("%s of the farm's owner: %v", method, err)
		}
	}

	var op *longrunningpb.Operation
	waited, err := second.execute.WaitExecution(ctx, &repb.WaitExecutionRequest{Name: name})
	for err == nil && !op.GetDone() {
		op, err = waited.Recv()
	}
	check(t, err)
	answer := new(repb.ExecuteResponse)
	check(t, op.GetResponse().UnmarshalTo(answer))
	if !lacks(answer, action) {
		t.Errorf("WaitExecution of the second user: %v", answer)
	}
	// A digest gives no right: the second user must upload each part.
	for _, part := range []struct {
		digest  *repb.Digest
		content proto.Message
	}{{action, message}, {message.CommandDigest, command}, {root, listing}, {file, secret}} {
		if answer, err := second.run(action); err != nil || !lacks(answer, part.digest) {
			t.Errorf("without %v: %v, %v", part.content, answer, err)
		}
		second.put(part.content)
	}
	if answer, err := second.run(action); err != nil || !strings.Contains(answer.Status.GetMessage(), "colour") {
		t.Errorf("with all inputs: %v, %v", answer, err)
	}
	for _, malformed := range []*repb.Action{{}, {CommandDigest: message.CommandDigest}, {CommandDigest: message.CommandDigest, InputRootDigest: file}} {
		if answer, err := second.run(second.put(malformed)); err != nil || answer.Status.GetCode() != int32(codes.InvalidArgument) {
			t.Errorf("%v: %v, %v", malformed, answer, err)
		}
	}
	claimed := &repb.ActionResult{ExecutionMetadata: &repb.ExecutedActionMetadata{Worker: "gavel build " + cas.Empty.Hash}}
	kept, err := second.results.UpdateActionResult(ctx, &repb.UpdateActionResultRequest{ActionDigest: action, ActionResult: claimed})
	if !strings.HasPrefix(kept.GetExecutionMetadata().GetWorker(), "unverified upload of ") {
		t.Errorf("a user's result that names a build is kept as %v: %v", kept, err)
	}
}
