package execution

import (
	"bytes"
	"context"
	"encoding/hex"
	"strings"

	bspb "google.golang.org/genproto/googleapis/bytestream"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
)

// What a command prints can be read while it runs, as a stream of this name and the build's id.
const stdoutPrefix = "stdout/"

func stdoutOf(id [32]byte) string { return stdoutPrefix + hex.EncodeToString(id[:]) }

// IsStdout reports whether a resource of ByteStream is what a command prints.
func IsStdout(resource string) bool { return strings.HasPrefix(resource, stdoutPrefix) }

// ReadStdout sends what a command prints, until it has ended.
func (s *Server) ReadStdout(q *bspb.ReadRequest, to bspb.ByteStream_ReadServer) error {
	raw, err := hex.DecodeString(strings.TrimPrefix(q.ResourceName, stdoutPrefix))
	if err != nil || len(raw) != 32 || !s.mayFollow(UserIn(to.Context()), [32]byte(raw)) {
		return status.Errorf(codes.NotFound, "there is no stream %.100q", q.ResourceName)
	}
	if q.ReadOffset < 0 {
		return status.Errorf(codes.OutOfRange, "offset %d is below zero", q.ReadOffset)
	}
	skip := q.ReadOffset
	return s.readLog(to.Context(), [32]byte(raw), func(text []byte, anew bool) error {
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

// mayFollow reports whether a user may read the log of a build: it must be that of one of the user's operations.
// The log of a shift has the actions of others too.
func (s *Server) mayFollow(u User, id [32]byte) bool {
	if u.ID == (User{}).ID {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, j := range s.jobs {
		j.mu.Lock()
		own := key.user == u.ID && j.build == id && !j.shared
		j.mu.Unlock()
		if own {
			return true
		}
	}
	return false
}

// readLog calls take with all that the command of a build prints, as it comes. anew says that the
// text is the first of another worker, which replaces one that died.
func (s *Server) readLog(ctx context.Context, id [32]byte, take func(text []byte, anew bool) error) error {
	var lease []byte
	for chunk, err := range s.config.Farm.ReadLog(ctx, id, true) {
		if err != nil {
			return err
		}
		plain, err := s.open(id, chunk)
		if err != nil {
			return status.Errorf(codes.Internal, "opening the log: %v", err)
		}
		anew := lease != nil && !bytes.Equal(lease, chunk.Lease)
		lease = chunk.Lease
		if err := take(plain, anew); err != nil {
			return err
		}
	}
	return nil
}

func (s *Server) open(id [32]byte, c *gavelv1.LogChunk) ([]byte, error) {
	if len(c.Lease) != 32 {
		return nil, status.Errorf(codes.Internal, "a chunk names a lease of %d bytes", len(c.Lease))
	}
	return seal.OpenLog(s.config.LogKey, id, [32]byte(c.Lease), c.Offset, c.Data)
}
