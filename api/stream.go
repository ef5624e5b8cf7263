package api

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/retry"
)

// isCut reports whether a call ended because its context was cancelled or timed out.
func isCut(err error) bool {
	code := status.Code(err)
	return code == codes.Canceled || code == codes.DeadlineExceeded
}

// receive reads a server stream to its end. If the stream breaks because the coordinator is gone, receive reopens the stream at another coordinator.
// It yields an error if the server refuses, if ctx ends, or if the stream stays broken for longer than `timeout`. A timeout of 0 means no limit.
func receive[M any](ctx context.Context, timeout time.Duration, open func(context.Context) (grpc.ServerStreamingClient[M], error), yield func(*M, error) bool) {
	ctx, cancel := context.WithCancel(ctx) // ends the stream when the consumer stops
	defer cancel()
	broken, backoff := time.Now(), retry.Backoff{First: backoffFirst, Most: backoffLast}
	renewed := false // allows one retry with a new token between two messages; failoverStream discards the refused token
	for {
		stream, err := open(ctx)
		opened := time.Now()
		for err == nil {
			var m *M
			if m, err = stream.Recv(); err == nil {
				broken, renewed = time.Time{}, false
				backoff.Reset()
				if !yield(m, nil) {
					return
				}
			}
		}
		if errors.Is(err, io.EOF) {
			return
		}
		if broken.IsZero() || status.Code(err) == codes.Unavailable && time.Since(opened) > workingStream {
			broken = time.Now()
		}
		again := retryable(err) || errors.Is(err, ErrNoCluster)
		if status.Code(err) == codes.Unauthenticated && !renewed {
			again, renewed = true, true
		}
		if ctx.Err() != nil || !again || (timeout > 0 && time.Since(broken) > timeout) {
			yield(nil, err)
			return
		}
		if !backoff.Pause(ctx) {
			yield(nil, ctx.Err())
			return
		}
	}
}

// WatchBuild yields a build's current state, and again after every change. The sequence ends when the build has
// settled. If no coordinator answers, WatchBuild retries for Options.Timeout and then yields one error.
func (c *Client) WatchBuild(ctx context.Context, id [32]byte) iter.Seq2[*gavelv1.Build, error] {
	return func(yield func(*gavelv1.Build, error) bool) {
		var version uint64
		receive(ctx, c.conn.timeout, func(ctx context.Context) (grpc.ServerStreamingClient[gavelv1.Build], error) {
			return c.farm.WatchBuild(ctx, &gavelv1.GetBuildRequest{Build: id[:]})
		}, func(b *gavelv1.Build, err error) bool {
			// After a failover, a lagging coordinator may send an older version. Skip it.
			if err == nil && b.Version < version {
				return true
			}
			if err != nil {
				return yield(nil, fmt.Errorf("watching build %x: %w", id[:4], err))
			}
			version = b.Version
			return yield(b, nil)
		})
	}
}

// Work yields this worker's full list of assignments, first immediately and then after every change. If no
// coordinator answers, Work retries until ctx ends. An error ends the sequence.
func (c *Client) Work(ctx context.Context) iter.Seq2[*gavelv1.Assignments, error] {
	return func(yield func(*gavelv1.Assignments, error) bool) {
		receive(ctx, 0, func(ctx context.Context) (grpc.ServerStreamingClient[gavelv1.Assignments], error) {
			return c.farm.Work(ctx, &gavelv1.WorkRequest{TakesInputs: c.takesInputs, Sandbox: c.sandbox})
		}, yield)
	}
}

// ReadLog yields the chunks of a build's log in order, each once. If `follow` is true, it waits for new chunks until the log is
// complete. If the build moves to another worker, the new worker's chunks come next; they start at offset 0 and name the new assignment.
func (c *Client) ReadLog(ctx context.Context, id [32]byte, follow bool) iter.Seq2[*gavelv1.LogChunk, error] {
	return c.readLog(ctx, &gavelv1.ReadLogRequest{Build: id[:], Follow: follow})
}

// ReadTeamLog is like ReadLog, but can also read a teammate's log. The chunks of a log that a team shares are encrypted
// to the team key (docs/spec/PROTOCOL.md, 5.8).
func (c *Client) ReadTeamLog(ctx context.Context, id [32]byte, follow bool) iter.Seq2[*gavelv1.LogChunk, error] {
	return c.readLog(ctx, &gavelv1.ReadLogRequest{Build: id[:], Follow: follow, Team: true})
}

// ReadRunLog is like ReadTeamLog, for the log with the id that an Attempt names. It yields the chunks that the farm has
// now. A coordinator of an older release sends the builder's log instead, so check each chunk's Lease.
func (c *Client) ReadRunLog(ctx context.Context, id, log [32]byte) iter.Seq2[*gavelv1.LogChunk, error] {
	return c.readLog(ctx, &gavelv1.ReadLogRequest{Build: id[:], Log: log[:], Team: true})
}

func (c *Client) readLog(ctx context.Context, q *gavelv1.ReadLogRequest) iter.Seq2[*gavelv1.LogChunk, error] {
	return func(yield func(*gavelv1.LogChunk, error) bool) {
		next := make(map[string]uint64) // each assignment's next expected offset, used to skip chunks that a reconnect repeats
		receive(ctx, c.conn.timeout, func(ctx context.Context) (grpc.ServerStreamingClient[gavelv1.LogChunk], error) {
			return c.farm.ReadLog(ctx, q)
		}, func(chunk *gavelv1.LogChunk, err error) bool {
			if err != nil {
				return yield(nil, fmt.Errorf("reading the log of build %x: %w", q.Build[:4], err))
			}
			if chunk.Offset < next[string(chunk.Lease)] {
				return true
			}
			next[string(chunk.Lease)] = chunk.Offset + 1
			return yield(chunk, nil)
		})
	}
}

// AppendLog adds encrypted chunks to a build's log, and returns how many chunks the farm now holds. `first` is the
// number of the first chunk. The farm ignores chunks that it already has, so a caller may safely send them again.
func (c *Client) AppendLog(ctx context.Context, build, assignment [32]byte, first uint64, chunks [][]byte) (uint64, error) {
	var held uint64
	err := c.conn.tryEach(ctx, gavelv1.Farm_AppendLog_FullMethodName, 0, func(ctx context.Context, conn *grpc.ClientConn, opts []grpc.CallOption) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		stream, err := gavelv1.NewFarmClient(conn).AppendLog(ctx, opts...)
		if err != nil {
			return err
		}
		for i, data := range chunks {
			err := stream.Send(&gavelv1.AppendLogRequest{Build: build[:], Lease: assignment[:], Offset: first + uint64(i), Data: data})
			if errors.Is(err, io.EOF) {
				break // the server ended the stream; the reason is read below
			}
			if err != nil {
				return err
			}
		}
		answer, err := stream.CloseAndRecv()
		held = answer.GetChunks()
		return err
	})
	if err != nil {
		return held, fmt.Errorf("sending the log of build %x: %w", build[:4], err)
	}
	return held, nil
}
