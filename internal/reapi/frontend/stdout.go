package frontend

import (
	"encoding/hex"
	"slices"
	"strings"

	bspb "google.golang.org/genproto/googleapis/bytestream"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// What a command prints can be read while it runs, as a stream of this name and the build's id.
const stdoutPrefix = "stdout/"

func stdoutOf(id [32]byte) string { return stdoutPrefix + hex.EncodeToString(id[:]) }

// IsStdout reports whether a resource of ByteStream is what a command prints.
func IsStdout(resource string) bool { return strings.HasPrefix(resource, stdoutPrefix) }

// ReadStdout sends what a command prints, until it has ended.
func (s *Server) ReadStdout(q *bspb.ReadRequest, to bspb.ByteStream_ReadServer) error {
	session, err := s.admit(to.Context())
	if err != nil {
		return err
	}
	raw, err := hex.DecodeString(strings.TrimPrefix(q.ResourceName, stdoutPrefix))
	// The log of a shift has the actions of others too.
	own := func(op *operation) bool { p := op.progress(); return p.Build == [32]byte(raw) && !p.Shared }
	if err != nil || len(raw) != 32 || !session.Owner && !slices.ContainsFunc(s.ops.of(session.ID), own) {
		return status.Errorf(codes.NotFound, "there is no stream %.100q", q.ResourceName)
	}
	if q.ReadOffset < 0 {
		return status.Errorf(codes.OutOfRange, "offset %d is below zero", q.ReadOffset)
	}
	skip := q.ReadOffset
	return session.Pipeline.ReadLog(to.Context(), [32]byte(raw), func(text []byte, anew bool) error {
		if anew {
			text = append([]byte("\ngavel: another worker begins the command again\n"), text...)
		}
		cut := min(skip, int64(len(text)))
		if skip -= cut; int64(len(text)) == cut {
			return nil
		}
		return to.Send(&bspb.ReadResponse{Data: text[cut:]})
	})
}
