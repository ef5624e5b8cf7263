package service

import (
	"cmp"
	"context"
	"errors"
	"io"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/retry"
	"gavel/internal/base/shortid"
	"gavel/internal/protocol/buildlog"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// AppendLog adds encrypted chunks to a build's log. The builder may call it from the time of its assignment
// until one day after the verdict. The extra day is needed because the verdict may come before the log is
// complete. If the results differ, the workers of buildlog.Senders may call it during that day.
// Chunks that the log has already are ignored.
func (s *Server) AppendLog(stream grpc.ClientStreamingServer[gavelv1.AppendLogRequest, gavelv1.AppendLogResponse]) error {
	caller, leave, err := s.admit(stream.Context(), s.streams)
	if err != nil {
		return err
	}
	defer leave()
	var w *logWriter
	defer func() {
		if w != nil {
			w.close()
		}
	}()
	for {
		m, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			if w == nil {
				return stream.SendAndClose(&gavelv1.AppendLogResponse{})
			}
			if err := s.Logs.spread(stream.Context(), w); err != nil {
				return err
			}
			return stream.SendAndClose(&gavelv1.AppendLogResponse{Chunks: w.chunks})
		}
		if err != nil {
			return err
		}
		id, err := id32("build", m.Build)
		if err != nil {
			return err
		}
		assignment, err := id32("lease", m.Lease)
		if err != nil {
			return err
		}
		maximum, err := s.mayLog(stream.Context(), caller, id, assignment)
		if err != nil {
			return err
		}
		if w == nil {
			// A worker sends chunk 0 to learn how many chunks the farm has. The worker also sends chunk 0 after an
			// OutOfRange error. In both cases this coordinator's copy may be behind, so fetch the missing chunks
			// from the other coordinators first.
			if m.Offset == 0 {
				if err := s.Logs.fetch(stream.Context(), id, assignment); err != nil {
					return err
				}
			}
			if w, err = s.Logs.writer(id, assignment); err != nil {
				return cmp.Or(s.Logs.copies.Failed(err), status.Errorf(codes.Internal, "opening the log: %v", err))
			}
		} else if w.assignment != assignment {
			return status.Error(codes.InvalidArgument, "one stream can only carry the log of one assignment")
		}
		w.maximum = maximum
		if err := w.append(m.Offset, m.Data); err != nil {
			return err
		}
	}
}

// mayLog returns the size that a log may reach, or an error if the caller may not write to that log.
func (s *Server) mayLog(ctx context.Context, caller, id, assignment build.ID) (maximum int64, err error) {
	var now int64
	known := false
	s.FSM.Read(func(st *raftfsm.State) {
		now = st.Now()
		if b, ok := st.Build(id); ok {
			known = true
			maximum, err = checkLogWriter(b, caller, assignment, now)
		}
	})
	if known {
		return maximum, err
	}
	b, err := s.FindHere(ctx, id)
	if err != nil {
		return 0, err
	}
	if b == nil {
		// Another coordinator may already know the build.
		return 0, status.Errorf(codes.Aborted, "build %s is not known here", shortid.Of(id))
	}
	return checkLogWriter(b, caller, assignment, now)
}

// checkLogWriter returns the size that one of b's logs may reach, or why a worker may not write to it.
func checkLogWriter(b *build.Build, worker, assignment build.ID, now int64) (maximum int64, err error) {
	a := attemptFor(b, assignment, worker)
	maximum = maxLogBytes
	switch {
	case a != nil && isBuilders(a):
	case b.Verdict == 0: // another coordinator may already know the assignment or the verdict
		return 0, status.Errorf(codes.Aborted, "no builder has assignment %s here, and the build has no verdict yet", shortid.Of(assignment))
	default:
		a = senderOf(b, assignment)
		maximum = buildlog.MaxSealedBytes
	}
	switch {
	case a == nil || a.Worker != worker:
		return 0, status.Error(codes.PermissionDenied, "only the builder, or a worker that the farm has asked for its log, may write a build's log")
	case logClosed(b, now), !a.Active() && a.State != build.AttemptCommitted && a.State != build.AttemptOpened:
		return 0, status.Error(codes.FailedPrecondition, "the build's log is closed")
	}
	return maximum, nil
}

// ReadLog sends a build's encrypted log to its requester, or to a teammate if the team shares its logs. If `follow` is
// set, ReadLog continues until the log is complete. After the command has ended, ReadLog keeps waiting as long as new
// chunks arrive. If the first builder failed, the next builder's log follows, again from offset 0. If the
// request names the log of one run, ReadLog sends only that log.
func (s *Server) ReadLog(in *gavelv1.ReadLogRequest, stream grpc.ServerStreamingServer[gavelv1.LogChunk]) error {
	ctx := stream.Context()
	caller, b, leave, err := s.admitForBuild(ctx, s.streams, in.Build)
	if err != nil {
		return err
	}
	defer leave()
	if len(in.Log) > 0 {
		return s.sendRunLog(ctx, caller, b, in, stream.Send)
	}
	return s.sendLog(ctx, caller, b, in.Follow, in.Team, stream.Send)
}

// FollowLog is like ReadLog, for a given account. It serves only the build's requester, and not its teammates. The
// caller must limit the number of concurrent calls.
func (s *Server) FollowLog(ctx context.Context, account, id build.ID, follow bool, send func(*gavelv1.LogChunk) error) error {
	b, err := s.find(ctx, id)
	if err != nil {
		return err
	}
	return s.sendLog(ctx, account, b, follow, false, send)
}

func (s *Server) sendLog(ctx context.Context, caller build.ID, b *build.Build, follow, team bool, send sendChunk) error {
	send, err := s.logSender(ctx, caller, b, team, send)
	if err != nil {
		return err
	}
	f := &follower{server: s, build: b, readers: make(map[build.ID]*logReader)}
	defer f.close()
	return f.run(ctx, follow, send)
}

// follower sends a log as it grows.
type follower struct {
	server  *Server
	build   *build.Build
	readers map[build.ID]*logReader // by assignment
	quiet   time.Time               // when the builder ended or the last chunk arrived, whichever is later; set by run
	fetched time.Time               // when other coordinators were last asked
}

func (f *follower) close() {
	for _, r := range f.readers {
		r.close()
	}
}

func (f *follower) run(ctx context.Context, follow bool, send func(*gavelv1.LogChunk) error) error {
	f.quiet = f.server.now()
	pauses := retry.Backoff{First: logPollFirst, Most: logPoll}
	pauses.Next() // the shortest pause follows only a chunk
	for {
		// Check the state before the log, so that everything written before the build ended
		// is read.
		running := f.running()
		f.fetch(ctx, running)
		sent, err := f.sendNew(send)
		if err != nil {
			return err
		}
		if sent || running {
			f.quiet = f.server.now()
		}
		if sent {
			pauses.Reset()
		}
		if !running && f.logFinished(follow) || running && !follow {
			return nil
		}
		if !pauses.Pause(ctx) {
			return status.FromContextError(ctx.Err()).Err()
		}
		if b, err := f.server.FindHere(ctx, f.build.ID); err == nil && b != nil {
			f.build = b
		}
	}
}

// running reports whether a builder is running or is still to be chosen.
func (f *follower) running() bool {
	a := f.build.Builder()
	return f.build.Verdict == 0 && (a == nil || a.Active())
}

// logFinished reports whether the log of an ended command is complete, or no more chunks are expected.
func (f *follower) logFinished(follow bool) bool {
	quiet := f.server.now().Sub(f.quiet)
	if a := f.build.Builder(); a != nil {
		if r := f.readers[a.Lease(f.build.ID)]; r != nil && r.begun {
			gone := logGone
			if f.build.Verdict == build.Cancelled {
				gone = logQuiet // a cancelled builder does not mark the end of its log
			}
			return r.ended || quiet >= logRest || r.idle() >= gone
		}
	}
	return !follow || f.build.Verdict != 0 || quiet >= logQuiet
}

// sendNew sends the chunks written since the last call.
func (f *follower) sendNew(send func(*gavelv1.LogChunk) error) (sent bool, err error) {
	for i := range f.build.Attempts {
		a := &f.build.Attempts[i]
		if a.Round != build.RoundFirst || a.Seat != 0 {
			continue
		}
		assignment := a.Lease(f.build.ID)
		r := f.readers[assignment]
		if r == nil {
			if r, err = f.server.Logs.reader(f.build.ID, assignment); err != nil {
				return sent, status.Errorf(codes.Internal, "opening the log: %v", err)
			}
			if r == nil {
				continue // nothing was written yet
			}
			f.readers[assignment] = r
		}
		for {
			offset, data, err := r.next()
			if err != nil {
				return sent, status.Errorf(codes.Internal, "reading the log: %v", err)
			}
			if data == nil {
				break
			}
			sent = true
			if err := send(&gavelv1.LogChunk{Offset: offset, Data: data, Lease: idBytes(assignment), Order: orderOf(f.build), Superseded: a != f.build.Builder()}); err != nil {
				return sent, err
			}
		}
	}
	return sent, nil
}
