package frontend

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	protocodec "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"gavel/api"
	"gavel/api/action"
	"gavel/cas"
	"gavel/cas/names"
	"gavel/internal/reapi/pipeline"
)

// Guard returns the options of a gRPC server that serves REAPI. A request that cannot be decoded, or
// that has more than cas.MaxListItems items, gets INVALID_ARGUMENT. No call ends with UNKNOWN. Other
// services of the server stay as they are. Interceptors of earlier options see the final status.
func Guard() []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.ForceServerCodecV2(guardCodec{encoding.GetCodecV2(protocodec.Name)}),
		grpc.ChainUnaryInterceptor(guardUnary), grpc.ChainStreamInterceptor(guardStream),
	}
}

// guarded reports whether a method or a message belongs to REAPI, to Google's services that it uses,
// or to the call by which the farm translates its actions.
func guarded(name string) bool {
	name = strings.TrimPrefix(name, "/")
	for _, prefix := range []string{"build.bazel.", "google.bytestream.", "google.longrunning.", "google.devtools.build.", "gavel.v1.Farm/Rename", "gavel.v1.RenameRequest"} {
		if strings.HasPrefix(name, prefix) {
			return true
		}
	}
	return false
}

// guardCodec decodes requests. gRPC answers every error of a codec with INTERNAL, which clients try
// again. So a refused request is passed on with the reason in refusalField, and the
// interceptors refuse it.
type guardCodec struct{ encoding.CodecV2 }

// refusalField is a field number that protobuf reserves, so no message has it.
const refusalField = protowire.FirstReservedNumber

// Unmarshal implements encoding.CodecV2.
func (c guardCodec) Unmarshal(data mem.BufferSlice, to any) (err error) {
	m, ok := to.(proto.Message)
	if !ok {
		return c.CodecV2.Unmarshal(data, to)
	}
	of := m.ProtoReflect().Descriptor()
	if !guarded(string(of.FullName())) {
		return c.CodecV2.Unmarshal(data, to)
	}
	if of.ParentFile().Package() != "google.bytestream" { // it has no lists, and a copy would slow uploads down
		whole := data.MaterializeToBuffer(mem.DefaultBufferPool())
		defer whole.Free()
		data, err = mem.BufferSlice{whole}, cas.CheckItems(whole.ReadOnlyData(), m)
	}
	if err == nil {
		err = c.CodecV2.Unmarshal(data, to)
	}
	if err != nil {
		m.ProtoReflect().SetUnknown(protowire.AppendString(protowire.AppendTag(nil, refusalField, protowire.BytesType), err.Error()))
	}
	return nil
}

// refusalIn returns the reason for which guardCodec has refused a request, or nil.
func refusalIn(request any) error {
	m, ok := request.(proto.Message)
	if !ok {
		return nil
	}
	unknown := m.ProtoReflect().GetUnknown()
	number, _, n := protowire.ConsumeTag(unknown)
	if n < 0 || number != refusalField {
		return nil
	}
	why, _ := protowire.ConsumeString(unknown[n:])
	return status.Errorf(codes.InvalidArgument, "the request cannot be read: %s", why)
}

func guardUnary(ctx context.Context, request any, call *grpc.UnaryServerInfo, next grpc.UnaryHandler) (answer any, err error) {
	if !guarded(call.FullMethod) {
		return next(ctx, request)
	}
	if err = refusalIn(request); err == nil {
		answer, err = next(ctx, request)
	}
	return answer, statusOf(err).Err()
}

func guardStream(server any, stream grpc.ServerStream, call *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	if !guarded(call.FullMethod) {
		return next(server, stream)
	}
	return statusOf(next(server, guardedStream{stream})).Err()
}

type guardedStream struct{ grpc.ServerStream }

// RecvMsg implements grpc.ServerStream.
func (s guardedStream) RecvMsg(m any) error {
	if err := s.ServerStream.RecvMsg(m); err != nil {
		return err
	}
	return refusalIn(m)
}

// maxStatusBytes bounds the message of a status.
const maxStatusBytes = 2048

// offline is what programs print that find no network.
var offline = []string{
	"Could not resolve host", "Temporary failure in name resolution", "Name or service not known",
	"Network is unreachable", "unable to resolve host address", "EAI_AGAIN", "dial tcp: lookup",
}

func wantsNetwork(log []byte) bool {
	return slices.ContainsFunc(offline, func(sign string) bool { return bytes.Contains(log, []byte(sign)) })
}

// statusOf gives an error the status that a client of REAPI gets. The code is never UNKNOWN: an error
// that has no meaning for clients is a fault of the farm, and so INTERNAL.
func statusOf(err error) *status.Status {
	if missing, ok := errors.AsType[*names.MissingError](err); ok {
		err = pipeline.Missing(true, missing.Digests...)
	}
	s := status.Convert(err).Proto()
	code := codes.Code(s.GetCode())
	switch {
	case err == nil:
		return nil
	case cas.StoreFailed(err):
	case errors.Is(err, api.ErrNoCluster), errors.Is(err, api.ErrOutcomeUnknown):
		code = codes.Unavailable
	case code != codes.Unknown:
	case errors.Is(err, cas.ErrMalformed), errors.Is(err, cas.ErrTooLarge), errors.Is(err, action.ErrMalformed):
		code = codes.InvalidArgument
	case errors.Is(err, cas.ErrNotFound):
		code = codes.NotFound
	case errors.Is(err, context.Canceled):
		code = codes.Canceled
	case errors.Is(err, context.DeadlineExceeded):
		code = codes.DeadlineExceeded
	default:
		code = codes.Internal
	}
	// A message may quote megabytes of a request. It travels in a header, and must be UTF-8.
	if len(s.Message) > maxStatusBytes {
		s.Message = s.Message[:maxStatusBytes/2] + "…" + s.Message[len(s.Message)-maxStatusBytes/2:]
	}
	s.Code, s.Message = int32(code), strings.ToValidUTF8(s.Message, "")
	return status.FromProto(s)
}
