package lineageindex

import (
	"context"
	"slices"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/members"
	"gavel/coordinator/receivedresults"
	"gavel/internal/assurance"
	"gavel/internal/proof/lineage"
	"gavel/internal/protocol/lineageclient"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Cache hits and direct answers are not in the log. Each coordinator records those that it served, so a query must ask all coordinators.

// Answered implements gavelv1.LineageServer.
func (s *Server) Answered(ctx context.Context, in *gavelv1.AnsweredRequest) (*gavelv1.AnsweredResponse, error) {
	if _, err := s.Farm.Coordinator(ctx); err != nil {
		return nil, err
	}
	if len(in.Files) > 0 { // update the index now: the caller may just have refuted a cached result
		s.wake()
	}
	out, err := s.answered(in)
	return out, s.publicError(err)
}

func (s *Server) answered(in *gavelv1.AnsweredRequest) (*gavelv1.AnsweredResponse, error) {
	account, err := lineageclient.Sum(in.Account)
	if err != nil {
		return nil, malformed(err)
	}
	var rows []receivedresults.Row
	for _, m := range in.Steps {
		step, err := lineageclient.Step(m)
		if err != nil {
			return nil, malformed(err)
		}
		rows = append(rows, receivedresults.Row(step))
	}
	if rows, err = s.Book.GivenRows(account, rows); err != nil {
		return nil, err
	}
	out := &gavelv1.AnsweredResponse{}
	for _, r := range rows {
		out.Given = append(out.Given, lineageclient.StepMessage(lineage.Step(r)))
	}
	if len(in.Files)+len(in.Worker) == 0 {
		return out, nil
	}
	files := map[string]bool{}
	for _, f := range in.Files {
		files[string(f)] = true
	}
	for _, a := range s.Book.Provisional() {
		asked := func(o build.Output) bool { return o.Type == build.OutputFile && files[string(o.Digest[:])] }
		if !slices.ContainsFunc(a.Manifest.Outputs, asked) && !(a.Fallen && slices.Equal(a.Worker[:], in.Worker)) {
			continue
		}
		action := a.Action.Sum()
		m := &gavelv1.ProvisionalAnswer{Account: a.Account[:], Action: action[:], Manifest: a.Manifest.Bytes(), Signature: a.Signature}
		if a.Fallen {
			m.RefutedBy = lineageclient.StepMessage(lineage.Step(a.Instead))
		}
		out.Answers = append(out.Answers, m)
	}
	return out, nil
}

func malformed(err error) error {
	return status.Errorf(codes.InvalidArgument, "invalid request: %v", err)
}

// askAllCoordinators sends a request to all coordinators and merges their answers. It adds those that do not answer to q.silent.
func (q *question) askAllCoordinators(in *gavelv1.AnsweredRequest) (*gavelv1.AnsweredResponse, error) {
	if in.Account == nil {
		in.Account = q.caller[:]
	}
	all, err := q.answered(in)
	if err != nil {
		return nil, err
	}
	peers := slices.DeleteFunc(slices.Clone(q.Farm.Members.Others()), func(p members.Peer) bool {
		return p.Standing != members.Counting || slices.Contains(q.silent, p.Name)
	})
	theirs := make([]*gavelv1.AnsweredResponse, len(peers))
	var asking sync.WaitGroup
	for i, p := range peers {
		asking.Go(func() { theirs[i] = q.answerOf(p, in) })
	}
	asking.Wait()
	for i, p := range peers {
		if theirs[i] == nil {
			q.silent = append(q.silent, p.Name)
		}
		all.Given, all.Answers = append(all.Given, theirs[i].GetGiven()...), append(all.Answers, theirs[i].GetAnswers()...)
	}
	return all, nil
}

// answerOf asks one coordinator, and returns nil if it does not answer.
func (q *question) answerOf(p members.Peer, in *gavelv1.AnsweredRequest) *gavelv1.AnsweredResponse {
	ctx, cancel := waitContext(q.ctx, peerTimeout, func() bool { return q.Silent != nil && q.Silent(p) })
	defer cancel()
	out, _ := gavelv1.NewLineageClient(p.Conn).Answered(ctx, in, grpc.MaxCallRecvMsgSize(api.MaxAnswerBytes))
	return out
}

// filterGiven returns those of the steps whose results the cache has served to the account. It asks all coordinators.
func (q *question) filterGiven(account build.ID, steps []lineage.Step) (out []lineage.Step, err error) {
	for part := range slices.Chunk(steps, lineageclient.MaxAsked) {
		all, err := q.askAllCoordinators(&gavelv1.AnsweredRequest{Account: account[:], Steps: lineageclient.StepMessages(part)})
		if err != nil {
			return nil, err
		}
		for _, m := range all.Given {
			if s, err := lineageclient.Step(m); err == nil {
				out = append(out, s)
			}
		}
	}
	return out, nil
}

// unlogged is a result that is not in the index: its build has not settled, or it is a refuted direct answer.
type unlogged struct {
	run       *run
	result    *build.Manifest
	signature []byte // the worker's signature of a direct answer
}

// provisional asks all coordinators for the results that they served before the verdict, and that are either refuted or
// still without a verdict. It omits the results that the caller may not read.
func (q *question) provisional(in *gavelv1.AnsweredRequest) (out []unlogged, err error) {
	all, err := q.askAllCoordinators(in)
	for _, a := range all.GetAnswers() {
		u := unlogged{&run{Step: lineage.Step{Row: lineage.Alone}, Refuted: a.RefutedBy != nil}, new(build.Manifest), a.Signature}
		copy(u.run.Account[:], a.Account)
		copy(u.run.Action.SHA256[:], a.Action)
		if step, err := lineageclient.Step(a.RefutedBy); err == nil {
			u.run.Step, u.run.Assurance.Verdict = step, assurance.Undecided
			if b, _ := q.Farm.FindHere(q.ctx, step.Build); b != nil && b.Requester == u.run.Account {
				u.run.owner = ownerOf(b) // the answer names only the account, but the build also names the CI job
			}
		}
		if q.byOwner(u.run) != public && wire.Decode(a.Manifest, u.result) == nil {
			out = append(out, u)
		}
	}
	return out, err
}

// unsettled returns the delivered results of builds that have not settled.
func (q *question) unsettled() (out []unlogged, err error) {
	var builds []*build.Build
	q.Farm.FSM.Read(func(st *raftfsm.State) {
		for _, b := range st.Live() {
			if b.Delivers && b.Contest == nil && int(b.Uploader) < len(b.Attempts) && b.Attempts[b.Uploader].Stored {
				builds = append(builds, b.Clone())
			}
		}
	})
	for _, b := range builds {
		m, err := readManifest(q.ctx, q.Store, &b.Attempts[b.Uploader].Opening.Summary)
		var results []*build.Manifest
		rows := len(b.DeliveredRows())
		if err == nil {
			results, err = stepResults(q.ctx, q.Store, m, rows)
		}
		if unlessGone(err) != nil {
			return nil, err
		}
		for i, result := range results {
			r := &run{Step: lineage.Step{Build: b.ID, Row: min(i, rows-1)}, owner: ownerOf(b)}
			out = append(out, unlogged{run: r, result: result})
		}
	}
	return out, nil
}
