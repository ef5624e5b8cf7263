package receivedresults

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/members"
	"gavel/coordinator/quorumcall"
	"gavel/internal/protocol/assurancepb"
	"gavel/raftfsm/build"
)

// restTimeout is how long to wait for the remaining coordinators after a majority has answered. They are worth waiting
// for, because only the coordinator that gave a direct answer knows whether that answer is still being confirmed.
const restTimeout = time.Second

// report is one coordinator's record of an invocation, or the error that it returned.
type report struct {
	name   string
	counts bool // for a majority
	record *gavelv1.InvocationRecord
	at     time.Time // when it arrived
	err    error
}

func (r report) ago(millis int64) time.Time {
	return r.at.Add(-time.Duration(millis) * time.Millisecond)
}

// Invocation implements gavelv1.AnswersServer.
func (s *Server) Invocation(in *gavelv1.InvocationRequest, out grpc.ServerStreamingServer[gavelv1.InvocationRecord]) error {
	ctx := out.Context()
	account, leave, err := s.Farm.Admit(ctx)
	if err != nil {
		return err
	}
	defer leave()
	if !s.Farm.Known(account) {
		return errNoAccount
	}
	if err := s.Farm.CatchUp(ctx); err != nil {
		return err
	}
	if !s.hasRule(build.RuleAnswersRecorded) {
		return status.Errorf(codes.FailedPrecondition, "the farm records the answers of an invocation only under rules %d. Its admin switches to them with gavel cluster rules newest", build.RuleAnswersRecorded.Since())
	}
	all, err := s.gather(ctx, account, in.Invocation)
	if err != nil {
		return err
	}
	doubted, confirmed, err := s.sortUploads(ctx, all.Uploads)
	if err != nil {
		return err
	}
	all.Uploads = doubted
	for _, u := range confirmed { // the reader checks the evidence of the build, and the steps below it
		all.Answers = append(all.Answers, &gavelv1.InvocationAnswer{Step: &gavelv1.Step{Build: u.Build, Row: u.Row}, Target: u.Target})
	}
	return sendRecord(out.Send, all)
}

// gather asks all coordinators for their records, and merges them.
func (s *Server) gather(ctx context.Context, account build.ID, invocation string) (*gavelv1.InvocationRecord, error) {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	roster := quorumcall.RosterOf(s.Farm.Members)
	others := roster.Voters()
	arrived := make(chan report, len(others))
	for _, p := range others {
		go func() {
			arrived <- askRecord(ctx, p, &gavelv1.InvocationRequest{Invocation: invocation, Account: account[:]})
		}()
	}
	own, err := s.recordHere(account, invocation)
	reports := []report{{s.Farm.Name, roster.Own > 0, own, time.Now(), err}}
	for range others {
		if _, err := merge(reports, roster.Majority); err == nil {
			defer time.AfterFunc(restTimeout, cancel).Stop()
		}
		reports = append(reports, <-arrived)
	}
	return merge(reports, roster.Majority)
}

func askRecord(ctx context.Context, p members.Peer, in *gavelv1.InvocationRequest) report {
	r := report{name: p.Name, counts: true}
	r.err = members.Patiently(ctx, func() error {
		stream, err := gavelv1.NewAnswersClient(p.Conn).InvocationHere(ctx, in)
		r.at = time.Now()
		if err == nil {
			r.record, err = assurancepb.Merged(stream)
		}
		return err
	})
	return r
}

// merge combines the coordinators' records of the results that one Bazel invocation has received. It fails unless a
// majority of the coordinators has an undamaged record. The argument `needed` is the size of a majority. Each result
// was recorded by a majority too, and any two majorities overlap, so no result is missed.
func merge(reports []report, needed int) (*gavelv1.InvocationRecord, error) {
	all, began := new(gavelv1.InvocationRecord), time.Now()
	for _, r := range reports {
		if r.err != nil {
			continue
		}
		all.Answers, all.Uploads, all.Open = append(all.Answers, r.record.Answers...), append(all.Uploads, r.record.Uploads...), append(all.Open, r.record.Open...)
		all.Some = all.Some || r.record.Some
		all.Unshared = all.Unshared || r.record.Unshared
		if r.record.AgeMillis > 0 && r.ago(r.record.AgeMillis).Before(began) {
			began = r.ago(r.record.AgeMillis)
		}
	}
	var faults []string
	for _, r := range reports {
		switch {
		case r.err != nil:
			faults = append(faults, fmt.Sprintf("%s does not answer (%s)", r.name, status.Convert(r.err).Message()))
		case r.record.Torn:
			faults = append(faults, r.name+" has lost answers, by a crash, a full disk or the limit of one record")
		case r.ago(r.record.CoversMillis).After(began):
			faults = append(faults, r.name+" began its record later")
		case r.counts:
			needed--
		}
	}
	const again = "Run bazel clean, and build again with a new id"
	switch {
	case all.Unshared:
		return nil, status.Errorf(codes.FailedPrecondition, "the farm has not recorded all answers under this id. It records them for an --invocation_id since rules %d, "+
			"and for a --build_request_id since rules %d. Its admin switches with gavel cluster rules newest. %s", build.RuleAnswersRecorded.Since(), build.RuleRequestsRecorded.Since(), again)
	case time.Since(began) > invocationsFor:
		return nil, status.Errorf(codes.FailedPrecondition, "the invocation began more than %.0f hours ago, so its record is not kept. %s", invocationsFor.Hours(), again)
	case needed > 0:
		slices.Sort(faults)
		return nil, status.Errorf(codes.FailedPrecondition, "no majority of the coordinators has the whole record of the invocation: %s. If none is away: %s", strings.Join(faults, "; "), strings.ToLower(again[:1])+again[1:])
	}
	return all, nil
}

// InvocationHere implements gavelv1.AnswersServer.
func (s *Server) InvocationHere(in *gavelv1.InvocationRequest, out grpc.ServerStreamingServer[gavelv1.InvocationRecord]) error {
	if _, err := s.Farm.Coordinator(out.Context()); err != nil {
		return err
	}
	if len(in.Account) != len(build.ID{}) {
		return status.Errorf(codes.InvalidArgument, "the account id has %d bytes, want 32", len(in.Account))
	}
	r, err := s.recordHere(build.ID(in.Account), in.Invocation)
	if err != nil {
		return err
	}
	return sendRecord(out.Send, r)
}

// recordHere returns this coordinator's record of a Bazel invocation, together with the account's direct answers that
// are still being confirmed.
//
// It reads those pending answers before the record. An answer is always added to the record before it stops being
// pending. So this order misses no answer that is confirmed during the call.
func (s *Server) recordHere(account build.ID, invocation string) (*gavelv1.InvocationRecord, error) {
	open := s.Book.openDirect(account)
	r, err := s.Book.invocations.read(invocationKey(account, invocation))
	if err != nil {
		s.Farm.Log.Error("the record of an invocation cannot be read", "error", err)
		return nil, status.Error(codes.FailedPrecondition, "its record of answers is damaged")
	}
	r.Open = open
	return r, nil
}

// sendRecord sends a record in parts.
func sendRecord(send func(*gavelv1.InvocationRecord) error, r *gavelv1.InvocationRecord) error {
	for part := range slices.Chunk(r.Answers, partAnswers) {
		if err := send(&gavelv1.InvocationRecord{Answers: part}); err != nil {
			return err
		}
	}
	r.Answers = nil
	if err := sendUploads(func(m *gavelv1.GivenBuilds) error { return send(&gavelv1.InvocationRecord{Uploads: m.Uploads}) }, r.Uploads); err != nil {
		return err
	}
	r.Uploads = nil
	return send(r)
}
