package frontend

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"gavel/api"
	"gavel/api/action"
	"gavel/cas"
	"gavel/cas/blake3names"
	"gavel/cas/tree"
	"gavel/internal/reapi/pipeline"
)

func TestEveryErrorHasAStatusThatCanBeSent(t *testing.T) {
	// The farm's client gives up with this code. To Bazel it means that the action has timed out.
	givenUp := (&cas.StoreError{}).GRPCStatus().Proto()
	givenUp.Code = int32(codes.DeadlineExceeded)
	for _, c := range []struct {
		err  error
		want codes.Code
	}{
		{tree.ErrTooDeep, codes.InvalidArgument},
		{action.ErrMalformed, codes.InvalidArgument},
		{action.ErrOutputType, codes.FailedPrecondition},
		{cas.Malformed(errors.New("\xff" + strings.Repeat("€", 1<<20))), codes.InvalidArgument},
		{cas.NotFound(cas.Empty), codes.NotFound},
		{&blake3names.MissingError{Digests: []cas.Digest{cas.Empty}}, codes.FailedPrecondition},
		{&cas.StoreError{}, codes.Unavailable},
		{errors.Join(api.ErrNoCluster, status.ErrorProto(givenUp)), codes.Unavailable},
		{api.ErrNoCluster, codes.Unavailable},
		{context.Canceled, codes.Canceled},
		{context.DeadlineExceeded, codes.DeadlineExceeded},
		{status.Error(codes.PermissionDenied, "no"), codes.PermissionDenied},
		{status.Error(codes.Unknown, "of an earlier release"), codes.Internal},
		{errors.New("a fault of the farm"), codes.Internal},
	} {
		got := statusOf(fmt.Errorf("doing something: %w", c.err))
		if raw, err := proto.Marshal(got.Proto()); got.Code() != c.want || err != nil || len(raw) > 2*maxStatusBytes {
			t.Errorf("%.100v: %v in %d bytes, %v; want %v", c.err, got.Code(), len(raw), err, c.want)
		}
	}
}

func TestOneAnswerNamesALimitedNumberOfMissingBlobs(t *testing.T) {
	details := status.Convert(pipeline.Missing(false, make([]cas.Digest, 10_000+1)...)).Details()
	if got := len(details[0].(*errdetails.PreconditionFailure).Violations); got != 10_000 {
		t.Errorf("%d are named, want %d", got, 10_000)
	}
}

func TestCommandsThatWantANetworkAreRecognised(t *testing.T) {
	for log, want := range map[string]bool{
		"curl: (6) Could not resolve host: files.example\n":                                      true,
		"urllib.error.URLError: <urlopen error [Errno -3] Temporary failure in name resolution>": true,
		"ping: connect: Network is unreachable":                                                  true, "main.go:1: syntax error": false, "": false,
	} {
		if got := wantsNetwork([]byte(log)); got != want {
			t.Errorf("%q: %v", log, got)
		}
	}
}
