package lineageindex

import (
	"cmp"
	"context"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/coordinator/members"
	"gavel/coordinator/receivedresults"
	"gavel/coordinator/service"
	"gavel/internal/proof/lineage"
	"gavel/internal/protocol/lineageclient"
	"gavel/raftfsm/build"
)

// Config configures a Server.
type Config struct {
	Index  *Index
	Farm   *service.Server
	Logged Log
	Store  cas.Opener // reads the blobs of all accounts
	Book   *receivedresults.Book
	// Retain returns how long the store keeps a build's actions, commands and directories. 0 means forever.
	Retain func() time.Duration
	// Silent, if set, reports whether a coordinator has stopped answering other calls.
	Silent func(members.Peer) bool
	// Full, if set, reports whether this coordinator's disk or store refuses writes.
	Full func() bool
}

// Server implements the service Lineage.
type Server struct {
	gavelv1.UnimplementedLineageServer
	Config
	wanted chan struct{} // ends the pause of Run
}

// New creates a server. Its calls block until Run has indexed the log.
func New(c Config) *Server { return &Server{Config: c, wanted: make(chan struct{}, 1)} }

// Producers implements gavelv1.LineageServer.
func (s *Server) Producers(in *gavelv1.ProducersRequest, out grpc.ServerStreamingServer[gavelv1.ProducersResponse]) error {
	return serve(s, out, in, (*question).answerProducers)
}

// Evidence implements gavelv1.LineageServer.
func (s *Server) Evidence(in *gavelv1.EvidenceRequest, out grpc.ServerStreamingServer[gavelv1.EvidenceResponse]) error {
	return serve(s, out, in, (*question).answerEvidence)
}

// Recall implements gavelv1.LineageServer.
func (s *Server) Recall(in *gavelv1.RecallRequest, out grpc.ServerStreamingServer[gavelv1.RecallResponse]) error {
	return serve(s, out, in, (*question).answerRecall)
}

// message constrains a type parameter to *T, which must be a protobuf message.
type message[T any] interface {
	*T
	proto.Message
}

// serve answers a streaming call. It merges the parts of the answer into messages of about partBytes.
func serve[In, Out any, P message[Out]](s *Server, out grpc.ServerStreamingServer[Out], in In, answer func(*question, In, func(P) error) error) error {
	caller, leave, err := s.Farm.Admit(out.Context())
	if err != nil {
		return err
	}
	defer leave()
	joined, size := P(new(Out)), 0
	q := s.ask(out.Context(), caller)
	err = answer(q, in, func(part P) error {
		if size += proto.Size(part); size > partBytes {
			if err := out.Send(joined); err != nil {
				return err
			}
			joined, size = new(Out), proto.Size(part)
		}
		proto.Merge(joined, part)
		return nil
	})
	if err = cmp.Or(err, q.failed); err != nil {
		return s.publicError(err)
	}
	return out.Send(joined)
}

// publicError converts err to a gRPC status for the caller. An error without a status is only logged, because it may
// contain local paths.
func (s *Server) publicError(err error) error {
	if _, ok := status.FromError(err); ok {
		return err
	}
	if code := status.FromContextError(err); code.Code() != codes.Unknown {
		return code.Err()
	}
	s.Farm.Log.Warn("a query of the file index failed", "error", err)
	return status.Errorf(codes.Unavailable, "%s cannot read its file index or its store at the moment", s.Farm.Name)
}

// InProcess returns a Lineage client for this coordinator's other services. The client takes the caller's identity from each context, and does not
// wait for verdicts. Create a new client for each request, because a client never again asks a coordinator that once failed to answer.
func (s *Server) InProcess() lineage.Farm { return &lineageclient.Farm{Client: &inProcess{s: s}} }

type inProcess struct {
	s *Server

	mu     sync.Mutex // held during each query
	silent []string   // the coordinators that did not answer
}

func (p *inProcess) Producers(ctx context.Context, in *gavelv1.ProducersRequest) (*gavelv1.ProducersResponse, error) {
	return merged(ctx, p, in, (*question).answerProducers)
}

func (p *inProcess) StepEvidence(ctx context.Context, in *gavelv1.EvidenceRequest) (*gavelv1.EvidenceResponse, error) {
	return merged(ctx, p, in, (*question).answerEvidence)
}

func merged[In, Out any, P message[Out]](ctx context.Context, p *inProcess, in In, answer func(*question, In, func(P) error) error) (P, error) {
	caller, err := p.s.Farm.Caller(ctx)
	if err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	all, q := P(new(Out)), p.s.ask(ctx, caller)
	q.silent = p.silent
	// One request makes a query for each level of a graph. With a Raft entry for each, it would wait for the limit on barriers.
	q.followLeader = p.s.Farm.FollowLeader
	err = answer(q, in, func(part P) error {
		proto.Merge(all, part)
		return nil
	})
	p.silent = q.silent
	return all, p.s.publicError(cmp.Or(err, q.failed))
}

// Made returns up to `limit` builds that delivered a file. It checks no rights, because the log makes this public. Made waits up to searchTimeout for the index.
func (s *Server) Made(ctx context.Context, file lineage.Sum, limit int) (ids []build.ID, err error) {
	behind := s.indexed(ctx, searchTimeout)
	makers, err := s.Index.makers(file, build.ID{}, func(owner) bool { return false })
	seen := map[build.ID]bool{}
	for _, m := range makers {
		if !m.Refuted && !seen[m.Build] && len(ids) < limit {
			seen[m.Build], ids = true, append(ids, m.Build)
		}
	}
	if err == nil && len(ids) == 0 {
		err = behind
	}
	return ids, s.publicError(err)
}
