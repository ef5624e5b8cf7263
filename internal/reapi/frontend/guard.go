package frontend

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	bespb "google.golang.org/genproto/googleapis/devtools/build/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	protocodec "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"gavel/api"
	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/blake3names"
	"gavel/internal/reapi/pipeline"
)

const (
	// maxStreamsPerConnection limits the concurrent calls of one connection. A client queues further calls. Each running
	// or queued action keeps a call open, so a low limit would block the uploads of later actions.
	maxStreamsPerConnection = 16384
	// minPing is the shortest interval that the server allows between a client's keepalive pings. Siso and Buck2 ping more often than gRPC's
	// default of 5 minutes allows, and would be disconnected.
	minPing = 5 * time.Second
)

// Guard returns the options for a gRPC server that serves REAPI. The options limit messages and connections. A request gets
// INVALID_ARGUMENT if it cannot be decoded, has more than cas.MaxListItems items or has an invalid instance name. Errors of REAPI calls
// are converted, so that none ends with UNKNOWN. Errors of the server's other services are not converted. An interceptor that is
// installed before these options sees the converted status.
func Guard() []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.MaxRecvMsgSize(api.MaxListMessageBytes), grpc.MaxSendMsgSize(api.MaxAnswerBytes), grpc.MaxConcurrentStreams(maxStreamsPerConnection),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: minPing, PermitWithoutStream: true}),
		grpc.ForceServerCodecV2(guardCodec{encoding.GetCodecV2(protocodec.Name)}),
		grpc.ChainUnaryInterceptor(guardUnary), grpc.ChainStreamInterceptor(guardStream),
	}
}

// listsBlobs reports whether a request may list many blobs. Such a request may have api.MaxListMessageBytes instead of api.MaxMessageBytes.
func listsBlobs(request proto.Message) bool {
	switch request.(type) {
	case *repb.FindMissingBlobsRequest, *repb.BatchUpdateBlobsRequest, *repb.BatchReadBlobsRequest, *repb.UpdateActionResultRequest,
		*repb.GetActionResultRequest, *repb.ExecuteRequest, *gavelv1.RenameRequest:
		return true
	}
	return false
}

// guarded reports whether a method or message name belongs to REAPI, to the Google services that REAPI uses, or to the
// farm's Rename call.
func guarded(name string) bool {
	name = strings.TrimPrefix(name, "/")
	for _, prefix := range []string{"build.bazel.", "google.bytestream.", "google.longrunning.", "google.devtools.build.", "gavel.v1.Farm/Rename", "gavel.v1.RenameRequest"} {
		if strings.HasPrefix(name, prefix) {
			return true
		}
	}
	return false
}

// guardCodec decodes requests. It does not return an error for a bad request, because gRPC turns every codec error into INTERNAL, which
// clients retry. Instead it stores the reason in the request's refusalField, and the interceptors then refuse the request.
type guardCodec struct{ encoding.CodecV2 }

// refusalField is the field number under which guardCodec stores a refusal. Protobuf reserves this number, so no message defines it.
const refusalField = protowire.FirstReservedNumber

// Unmarshal implements encoding.CodecV2.
func (c guardCodec) Unmarshal(data mem.BufferSlice, to any) (err error) {
	m, ok := to.(proto.Message)
	if !ok {
		return c.CodecV2.Unmarshal(data, to)
	}
	if data.Len() > api.MaxMessageBytes && !listsBlobs(m) {
		refuse(m, status.Newf(codes.ResourceExhausted, "the message has %d bytes, at most %d are allowed", data.Len(), api.MaxMessageBytes))
		return nil
	}
	of := m.ProtoReflect().Descriptor()
	if !guarded(string(of.FullName())) {
		return c.CodecV2.Unmarshal(data, to)
	}
	if of.ParentFile().Package() != "google.bytestream" { // ByteStream messages have no lists, and a copy would slow uploads
		whole := data.MaterializeToBuffer(mem.DefaultBufferPool())
		defer whole.Free()
		data, err = mem.BufferSlice{whole}, cas.CheckItems(whole.ReadOnlyData(), m)
	}
	if err == nil {
		err = c.CodecV2.Unmarshal(data, to)
	}
	if err != nil {
		refuse(m, status.Newf(codes.InvalidArgument, "the request cannot be read: %v", err))
	}
	return nil
}

// refuse stores the reason for a refusal in the request's refusalField: one byte for the status code, then the text.
func refuse(request proto.Message, why *status.Status) {
	if _, ok := request.(*bespb.PublishLifecycleEventRequest); ok { // ignore the event: it only feeds a web page, and an error would fail Bazel
		proto.Reset(request)
		return
	}
	text := append([]byte{byte(why.Code())}, why.Message()...)
	request.ProtoReflect().SetUnknown(protowire.AppendBytes(protowire.AppendTag(nil, refusalField, protowire.BytesType), text))
}

// refusalIn returns the reason for which a request is refused, or nil.
func refusalIn(request any) error {
	m, ok := request.(proto.Message)
	if !ok {
		return nil
	}
	unknown := m.ProtoReflect().GetUnknown()
	if number, _, n := protowire.ConsumeTag(unknown); n > 0 && number == refusalField {
		why, _ := protowire.ConsumeBytes(unknown[n:])
		code := codes.InvalidArgument // allow only two codes, because a client could set this field itself
		if len(why) > 0 && codes.Code(why[0]) == codes.ResourceExhausted {
			code = codes.ResourceExhausted
		}
		return statusOf(status.Error(code, string(why[min(1, len(why)):]))).Err()
	}
	if q, ok := request.(interface{ GetInstanceName() string }); ok {
		return checkInstance(q.GetInstanceName())
	}
	return nil
}

func guardUnary(ctx context.Context, request any, call *grpc.UnaryServerInfo, next grpc.UnaryHandler) (answer any, err error) {
	if err = refusalIn(request); err == nil {
		answer, err = next(ctx, request)
	}
	if guarded(call.FullMethod) {
		err = statusOf(err).Err()
	}
	return answer, err
}

func guardStream(server any, stream grpc.ServerStream, call *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	err := next(server, guardedStream{stream})
	if guarded(call.FullMethod) {
		err = statusOf(err).Err()
	}
	return err
}

type guardedStream struct{ grpc.ServerStream }

// RecvMsg implements grpc.ServerStream.
func (s guardedStream) RecvMsg(m any) error {
	if err := s.ServerStream.RecvMsg(m); err != nil {
		return err
	}
	return refusalIn(m)
}

// maxStatusBytes limits the length of the message in a gRPC status.
const maxStatusBytes = 2048

// offline lists messages that programs print when they have no network.
var offline = []string{
	"Could not resolve host", "Temporary failure in name resolution", "Name or service not known",
	"Network is unreachable", "unable to resolve host address", "EAI_AGAIN", "dial tcp: lookup",
}

func wantsNetwork(log []byte) bool {
	return slices.ContainsFunc(offline, func(sign string) bool { return bytes.Contains(log, []byte(sign)) })
}

// statusOf converts an error to the status for a REAPI client. An unrecognised error counts as a fault of the farm and
// becomes INTERNAL, never UNKNOWN.
func statusOf(err error) *status.Status {
	if missing, ok := errors.AsType[*blake3names.MissingError](err); ok {
		err = pipeline.Missing(true, missing.Digests...)
	}
	s := status.Convert(err).Proto()
	code := codes.Code(s.GetCode())
	switch {
	case err == nil:
		return nil
	case cas.StoreFailed(err), errors.Is(err, api.ErrNoCluster), errors.Is(err, api.ErrOutcomeUnknown):
		code = codes.Unavailable
	case code != codes.Unknown:
	case errors.Is(err, cas.ErrMalformed), errors.Is(err, cas.ErrTooLarge), errors.Is(err, action.ErrMalformed):
		code = codes.InvalidArgument
	case errors.Is(err, action.ErrOutputType):
		code = codes.FailedPrecondition
	case errors.Is(err, cas.ErrNotFound):
		code = codes.NotFound
	case errors.Is(err, context.Canceled):
		code = codes.Canceled
	case errors.Is(err, context.DeadlineExceeded):
		code = codes.DeadlineExceeded
	default:
		code = codes.Internal
	}
	// A message may quote megabytes of a request. gRPC sends the message in a header, so it must be short and valid UTF-8.
	if len(s.Message) > maxStatusBytes {
		s.Message = s.Message[:maxStatusBytes/2] + "…" + s.Message[len(s.Message)-maxStatusBytes/2:]
	}
	s.Code, s.Message = int32(code), strings.ToValidUTF8(s.Message, "")
	return status.FromProto(s)
}
