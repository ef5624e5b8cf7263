package service

import (
	"context"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/shortid"
	"gavel/internal/protocol/buildlog"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// If the results of a build differ, the workers of buildlog.Senders send their logs and reports after the verdict. The
// farm state does not record these, so no settlement waits for them. They lie beside the builder's log, and are
// mirrored, backed up and removed with it.

// wantedLogs returns the logs that a worker should send. An entry stays listed after the worker has sent it.
func (s *Server) wantedLogs(st *raftfsm.State, worker build.ID) (wanted []*gavelv1.WantedLog) {
	for _, b := range st.Disputed(worker) {
		if logClosed(b, st.Now()) {
			continue
		}
		for _, a := range buildlog.Senders(b) {
			if a.Worker == worker {
				wanted = append(wanted, &gavelv1.WantedLog{
					Build: idBytes(b.ID), Lease: idBytes(a.Lease(b.ID)), LogKey: idBytes(logKeyOf(st, b)),
					OnlyReports: isBuilders(a), LogBytes: s.Logs.builderLimit(),
				})
			}
		}
	}
	return wanted
}

// isBuilders reports whether an attempt is a builder's first run.
func isBuilders(a *build.Attempt) bool { return a.Round == build.RoundFirst && a.Seat == 0 }

// logClosed reports whether it is too late to add to a build's logs.
func logClosed(b *build.Build, now int64) bool {
	return b.Verdict != 0 && now-b.VerdictAt > logAfterVerdict.Milliseconds()
}

// senderOf returns the attempt whose worker may send the log or the reports with an id, or nil.
func senderOf(b *build.Build, id build.ID) *build.Attempt {
	senders := buildlog.Senders(b)
	at := slices.IndexFunc(senders, func(a *build.Attempt) bool {
		log := a.Lease(b.ID)
		return id == log || id == buildlog.ReportsID(log)
	})
	if at < 0 {
		return nil
	}
	return senders[at]
}

// sendRunLog sends the chunks that the farm has of one run's log or reports. It does not wait for more.
func (s *Server) sendRunLog(ctx context.Context, caller build.ID, b *build.Build, in *gavelv1.ReadLogRequest, send sendChunk) error {
	send, err := s.logSender(ctx, caller, b, in.Team, send)
	if err != nil {
		return err
	}
	id, err := id32("log", in.Log)
	if err != nil || senderOf(b, id) == nil { // this coordinator may not know the verdict yet
		return err
	}
	if err := s.Logs.fetch(ctx, b.ID, id); err != nil {
		s.Log.Debug("a log may be longer at other coordinators", "build", shortid.Of(b.ID), "why", err)
	}
	r, err := s.Logs.reader(b.ID, id)
	if err != nil {
		return status.Errorf(codes.Internal, "opening the log: %v", err)
	}
	if r == nil {
		return nil
	}
	defer r.close()
	for {
		offset, data, err := r.next()
		if err != nil {
			return status.Errorf(codes.Internal, "reading the log: %v", err)
		}
		if data == nil {
			return nil
		}
		if err := send(&gavelv1.LogChunk{Offset: offset, Data: data, Lease: idBytes(id), Order: orderOf(b)}); err != nil {
			return err
		}
	}
}
