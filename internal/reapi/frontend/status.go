package frontend

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	"gavel/api/action"
	"gavel/cas"
	"gavel/cas/names"
	"gavel/internal/reapi/pipeline"
)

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
