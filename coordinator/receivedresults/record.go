package receivedresults

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/members"
	"gavel/coordinator/quorumcall"
	"gavel/internal/proof/lineage"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/protocol/lineageclient"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// This file records on a majority of the coordinators which results a Bazel invocation got. invocations_query.go reads the records from a majority.

const (
	// maxTargetBytes limits the name of the Bazel target in an answer. maxAnswerBytes limits the answer's size without that name.
	maxTargetBytes = 1024
	maxAnswerBytes = 2048
	// partAnswers is the maximum number of answers in one message.
	partAnswers = 500
	// copyTimeout bounds one call of Copy.
	copyTimeout = 10 * time.Second
)

// Note implements gavelv1.AnswersServer.
func (s *Server) Note(ctx context.Context, in *gavelv1.NoteAnswerRequest) (*gavelv1.RecordResponse, error) {
	account, err := s.Farm.Caller(ctx)
	if err != nil {
		return nil, err
	}
	if !s.Farm.Known(account) {
		return nil, errNoAccount
	}
	return &gavelv1.RecordResponse{}, s.NoteAnswer(ctx, account, in.Invocation, in.Answer)
}

// NoteAnswer is like Note, but takes the account as an argument.
func (s *Server) NoteAnswer(ctx context.Context, account build.ID, invocation string, a *gavelv1.InvocationAnswer) error {
	if _, err := lineageclient.Step(a.GetStep()); err != nil && (a.GetStep() != nil || len(a.GetManifest()) == 0) || proto.Size(a) > len(a.Target)+maxAnswerBytes {
		return status.Errorf(codes.InvalidArgument, "the answer to record must have a step or a manifest, and may have at most %d bytes", maxAnswerBytes)
	}
	a = proto.CloneOf(a)
	a.Target = shortTarget(a.Target)
	if a.Plain {
		a.Target = ""
	}
	return s.replicate(ctx, account, invocation, &gavelv1.InvocationRecord{Answers: []*gavelv1.InvocationAnswer{a}}, a.Plain)
}

func shortTarget(label string) string {
	return strings.ToValidUTF8(label[:min(len(label), maxTargetBytes)], "")
}

// NoteHit records a hit of the action cache for the caller's Bazel invocation.
func (s *Server) NoteHit(ctx context.Context, account, id build.ID, row int) error {
	m := assurancepb.MetadataOf(ctx)
	if m.GetToolInvocationId() == "" {
		return nil
	}
	b, _ := s.Farm.FindHere(ctx, id) // if this fails, gavel confirm looks the build up itself
	plain := b != nil && b.Verdict == build.Agreed && confirmed(b, row)
	return s.NoteAnswer(ctx, account, m.ToolInvocationId, &gavelv1.InvocationAnswer{Step: lineageclient.StepMessage(lineage.Step{Build: id, Row: row}), Plain: plain, Target: m.TargetId})
}

// NoteStart creates an empty record for the caller's invocation, so that gavel confirm finds even an invocation that got no answer.
func (s *Server) NoteStart(ctx context.Context, account build.ID) {
	_ = s.replicate(ctx, account, assurancepb.MetadataOf(ctx).GetToolInvocationId(), &gavelv1.InvocationRecord{Some: true}, true) // if this fails, gavel confirm may not find the invocation
}

// hasRule reports whether the farm has a rule now.
func (s *Server) hasRule(rule build.Rule) (has bool) {
	s.Farm.FSM.Read(func(st *raftfsm.State) { has = st.Rules().Has(rule) })
	return has
}

// replicate stores part of a Bazel invocation's record on a majority of the coordinators.
//
// The argument `plain` says that the results in the part need no later check. replicate then tries only once, and
// ignores a failure. So the cache can still serve confirmed results during a network partition.
func (s *Server) replicate(ctx context.Context, account build.ID, invocation string, part *gavelv1.InvocationRecord, plain bool) error {
	if invocation == "" {
		return nil
	}
	part.Key = new(invocationKey(account, invocation))[:]
	if !s.quota.take(account, proto.Size(part), time.Now()) {
		return status.Errorf(codes.FailedPrecondition, "this account has reached today's (UTC) limit of %d MiB for recorded answers: give each team or job its own account", dailyBytes>>20)
	}
	parts := withRequest(part, account, assurancepb.MetadataOf(ctx).GetCorrelatedInvocationsId(), s.hasRule(build.RuleRequestsRecorded))
	if !s.hasRule(build.RuleAnswersRecorded) {
		for _, p := range parts {
			_ = s.Book.invocations.add(&gavelv1.InvocationRecord{Key: p.Key, Unshared: true}) // Unshared matters only if the farm upgrades its rules during the invocation
		}
		return nil
	}
	if plain {
		_ = s.copyOnce(ctx, parts, true)
		return ctx.Err()
	}
	return members.Patiently(ctx, func() error { return s.copyOnce(ctx, parts, false) })
}

// withRequest takes a part of an invocation's record, and returns it together with a copy for a second record. The
// second record is kept under Bazel's build request id, which stays the same when Bazel retries a build. No copy is
// made if `request` is empty or is the invocation's own id.
//
// `recorded` must be false while a coordinator of an earlier release may still serve results. The copy then has no
// content, and only marks the second record as incomplete.
func withRequest(part *gavelv1.InvocationRecord, account build.ID, request string, recorded bool) []*gavelv1.InvocationRecord {
	key := invocationKey(account, request)
	switch {
	case request == "" || key == build.ID(part.Key):
		return []*gavelv1.InvocationRecord{part}
	case !recorded:
		return []*gavelv1.InvocationRecord{part, {Key: key[:], Unshared: true}}
	}
	return []*gavelv1.InvocationRecord{part, {Key: key[:], Answers: part.Answers, Uploads: part.Uploads}}
}

// copyOnce sends parts of records to all coordinators, and waits for a majority. If hurried is set, it does not wait for
// a coordinator whose last call has failed.
func (s *Server) copyOnce(ctx context.Context, parts []*gavelv1.InvocationRecord, hurried bool) error {
	round := quorumcall.NewRound[struct{}](quorumcall.RosterOf(s.Farm.Members))
	for _, p := range round.Voters() {
		if s.outboxOf(p).put(p, parts, round.Answers, hurried) {
			round.Expect(p)
		}
	}
	if err := s.Book.invocations.add(parts...); err != nil {
		s.Farm.Log.Warn("the answers of an invocation cannot be recorded", "error", err)
		round.Own = 0
	}
	undecided := func() bool { return round.Lacking() > 0 && round.Lacking() <= len(round.Open) }
	if err := round.While(ctx, undecided); err != nil {
		return status.FromContextError(err).Err()
	}
	if round.Lacking() > 0 {
		return status.Errorf(codes.Unavailable, "%s cannot record the answer on a majority of the coordinators", s.Farm.Name)
	}
	return nil
}

// copied is the outcome of sending parts to one coordinator.
type copied = quorumcall.Answer[struct{}]

// outbox sends parts of records to one coordinator. Parts that arrive during a call are sent together in the next call.
type outbox struct {
	mu      sync.Mutex // guards the fields below
	parts   []*gavelv1.InvocationRecord
	results []chan<- copied // each receives the outcome of sending these parts; nil if nobody waits for it
	sending bool
	failing bool // the last call has failed
}

func (s *Server) outboxOf(p members.Peer) *outbox {
	o, known := s.outboxes.Load(p.ID)
	if !known {
		o, _ = s.outboxes.LoadOrStore(p.ID, new(outbox))
	}
	return o.(*outbox)
}

// put queues parts of records to be sent to a peer. Normally the channel `result` later receives the outcome, and put
// returns true. But if `hurried` is set and the last call to that peer has failed, put returns false, and the channel
// receives nothing. The parts are sent in either case.
func (o *outbox) put(to members.Peer, parts []*gavelv1.InvocationRecord, result chan<- copied, hurried bool) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if hurried && o.failing {
		result = nil
	}
	o.parts = append(o.parts, parts...)
	o.results = append(o.results, result)
	if !o.sending {
		o.sending = true
		go o.send(to) // the goroutine ends at the latest when the connection is closed
	}
	return result != nil
}

func (o *outbox) send(to members.Peer) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for len(o.parts) > 0 {
		parts, results := o.parts, o.results
		o.parts, o.results = nil, nil
		o.mu.Unlock()
		var err error
		for some := range slices.Chunk(parts, partAnswers) {
			if err == nil {
				ctx, cancel := context.WithTimeout(context.Background(), copyTimeout)
				_, err = gavelv1.NewAnswersClient(to.Conn).Copy(ctx, &gavelv1.InvocationRecords{Records: some})
				cancel()
			}
		}
		o.mu.Lock()
		o.failing = err != nil
		for _, result := range results {
			if result != nil {
				result <- copied{From: to, Err: err}
			}
		}
	}
	o.sending = false
}

// Copy implements gavelv1.AnswersServer.
func (s *Server) Copy(ctx context.Context, in *gavelv1.InvocationRecords) (*gavelv1.RecordResponse, error) {
	if _, err := s.Farm.Coordinator(ctx); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(in.Records, func(r *gavelv1.InvocationRecord) bool { return len(r.Key) != len(build.ID{}) }) {
		return nil, status.Error(codes.InvalidArgument, "each record needs a key of 32 bytes")
	}
	if err := s.Book.invocations.add(in.Records...); err != nil {
		return nil, status.Errorf(codes.Unavailable, "%s cannot write its record of answers", s.Farm.Name)
	}
	return &gavelv1.RecordResponse{}, nil
}
