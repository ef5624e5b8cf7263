// Package rerunreasons implements a coordinator's Explainer service, which says why an action ran again. The farm's web
// pages call it too. It compares an action with earlier runs that the caller may see, and never changes the farm. It
// reads an action with the rights of the account that ran it, but reveals values only to a caller that can read the
// action itself.
package rerunreasons

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/coordinator/bazelruns"
	"gavel/coordinator/service"
	"gavel/internal/base/caches"
	"gavel/internal/bazel/explain"
	"gavel/internal/display"
	"gavel/raftfsm/build"
)

const (
	// PageTimeout limits the time spent on comparisons for a web page. callTimeout is the limit for a command.
	PageTimeout = 2 * time.Second
	callTimeout = 20 * time.Second
	// maxAtOnce limits the comparisons that a Server runs at once. Each may hold the notes of many invocations in memory.
	maxAtOnce = 2
	// keptFor is how long an explanation is cached. A live web page asks for it every few seconds.
	keptFor = time.Minute

	// These bound the search for earlier runs. A note has about 400 bytes in memory.
	maxEarlierRuns   = 100
	maxSearchedRuns  = 1_000 // also those of other projects
	maxEarlierNotes  = 200_000
	maxEarlierBuilds = 500

	// minPrefix is the minimum length of an id prefix that can identify an invocation.
	minPrefix = 8
	// dateForm is a date layout whose text sorts in time order.
	dateForm = "2006-01-02T15:04:05.000Z"
)

// Server explains why actions ran again. It is safe for concurrent use.
type Server struct {
	gavelv1.UnimplementedExplainerServer
	farm    *service.Server
	turns   chan struct{} // of maxAtOnce
	answers *caches.Recent[cacheKey, *gavelv1.Explanation]
}

// cacheKey is the key under which an explanation is cached.
type cacheKey struct {
	caller, account build.ID
	run             string
	notes           int // a running invocation gets more
}

// New returns a coordinator's Explainer service.
func New(farm *service.Server) *Server {
	return &Server{farm: farm, turns: make(chan struct{}, maxAtOnce), answers: caches.NewRecent[cacheKey, *gavelv1.Explanation](keptFor)}
}

// Explain implements gavelv1.ExplainerServer.
func (s *Server) Explain(ctx context.Context, in *gavelv1.ExplainRequest) (*gavelv1.Explanation, error) {
	caller, leave, err := s.farm.Admit(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	switch {
	case !s.farm.Known(caller):
		return nil, status.Error(codes.PermissionDenied, "your key has no account in this farm; ask its admin for one")
	case len(in.Build) != 0 && len(in.Build) != len(build.ID{}):
		return nil, status.Errorf(codes.InvalidArgument, "the build id has %d bytes, want 32", len(in.Build))
	case in.Row != nil && len(in.Build) == 0, in.Action != "" && len(in.Build) != 0:
		return nil, status.Error(codes.InvalidArgument, "select an action either by build id and action number, or by invocation id and target")
	case in.Invocation == "" && len(in.Build) > 0:
		return s.explainAnyBuild(ctx, caller, in)
	}
	r, err := s.findRun(ctx, caller, in.Invocation)
	if in.Invocation == "" && in.Action == "" && (err == nil || status.Code(err) == codes.NotFound) {
		if b := s.newestBuild(ctx, caller); b != nil && (r == nil || s.began(b).After(lastSubmission(r))) {
			return s.OfBuild(ctx, b, callTimeout)
		}
	}
	if err == nil {
		err = s.farm.Bazel.Load(ctx, r)
	}
	if err != nil {
		return nil, err
	}
	asked := requestedActions(r, in)
	if len(asked) == 0 && (in.Action != "" || len(in.Build) > 0) {
		return nil, status.Error(codes.FailedPrecondition, "this invocation did not send the action to the farm. Bazel skips the actions that are up to date on its own machine")
	}
	return s.OfActions(ctx, r, asked, callTimeout)
}

// lastSubmission returns the time after which a build counts as newer than r. The builds of a run of jobs look like
// those of gavel submit, and begin at any time during that run.
func lastSubmission(r *bazelruns.Run) time.Time {
	if r.Jobs() {
		return r.Last
	}
	return r.First
}

// findRun returns the invocation whose id begins with a prefix, or the caller's own newest.
func (s *Server) findRun(ctx context.Context, caller build.ID, prefix string) (*bazelruns.Run, error) {
	runs, err := s.farm.TeamInvocations(ctx, "")
	if err != nil {
		return nil, err
	}
	whole := len(prefix) < minPrefix || slices.ContainsFunc(runs, func(r *bazelruns.Run) bool { return r.ID == prefix })
	runs = slices.DeleteFunc(runs, func(r *bazelruns.Run) bool {
		if prefix == "" {
			return r.Account != caller || r.Jobs() && r.Count() == 0
		}
		return !strings.HasPrefix(r.ID, prefix) || whole && r.ID != prefix
	})
	switch {
	case len(runs) == 0 && prefix == "":
		return nil, status.Error(codes.NotFound, "this account has no Bazel invocations or builds here")
	case len(runs) == 0:
		return nil, status.Error(codes.NotFound, "this account and its team have no such invocation here")
	case prefix != "" && slices.ContainsFunc(runs, func(r *bazelruns.Run) bool { return r.ID != runs[0].ID }):
		return nil, status.Error(codes.InvalidArgument, "several invocation ids begin with these characters: give more of the id")
	}
	if i := slices.IndexFunc(runs, func(r *bazelruns.Run) bool { return r.Account == caller }); i >= 0 {
		return runs[i], nil
	}
	return runs[len(runs)-1], nil // as the window does: the account that used the id first
}

// requestedActions returns the actions of a loaded run that a request names.
func requestedActions(r *bazelruns.Run, in *gavelv1.ExplainRequest) []*gavelv1.InvocationNote {
	return slices.DeleteFunc(slices.Clone(r.Actions), func(n *gavelv1.InvocationNote) bool {
		if len(in.Build) > 0 {
			return !slices.Equal(n.Build, in.Build) || in.Row != nil && (n.Row == nil || *n.Row != *in.Row)
		}
		return in.Action != "" && n.Target != in.Action && !strings.HasSuffix("/"+stem(n.Output), "/"+stem(in.Action)) && bazelruns.ActionKey(n) != in.Action
	})
}

// stem drops a file's extension. A note has only the first output of an action, such as main.d beside main.o.
func stem(file string) string { return strings.TrimSuffix(file, path.Ext(file)) }

// OfRun explains a loaded run that the caller may see, for a page. Callers must not change the answer.
func (s *Server) OfRun(ctx context.Context, r *bazelruns.Run) (*gavelv1.Explanation, error) {
	caller, err := s.farm.Caller(ctx)
	if err != nil {
		return nil, err
	}
	return s.answers.Get(ctx, cacheKey{caller, r.Account, r.ID, len(r.Actions)}, func() (*gavelv1.Explanation, bool, error) {
		e, err := s.OfActions(ctx, r, r.Actions, PageTimeout)
		return e, true, err
	})
}

// OfActions explains why the actions in `asked` ran instead of coming from the cache. They belong to the invocation r.
// The notes of r must be loaded, and the caller must be allowed to see r.
func (s *Server) OfActions(ctx context.Context, r *bazelruns.Run, asked []*gavelv1.InvocationNote, timeout time.Duration) (*gavelv1.Explanation, error) {
	runs, err := s.farm.TeamInvocations(ctx, "")
	if err != nil {
		return nil, err
	}
	q := explain.Question{
		Run: s.runOf(r), Asked: withHits(asked), Earlier: s.earlierRuns(r, runs), Timeout: timeout,
		Page: func(n *gavelv1.InvocationNote) string { return bazelruns.ActionPage(r.ID, n) },
	}
	if r.Jobs() {
		q.CacheMiss = s.cacheMiss
	}
	title := "An invocation of " + r.Name
	if r.Jobs() {
		title = r.JobsCommand()
	} else if r.Command != "" {
		title = "bazel " + r.Command
	}
	if len(asked) == 1 && len(r.Actions) > 1 {
		_, step := display.Nouns(r.ID)
		q.Subject = "This " + step
		title = strings.TrimSpace(asked[0].Mnemonic+" "+asked[0].Target) + " in " + title
	}
	e, err := s.trace(ctx, q)
	if err == nil {
		e.Invocation, e.Title, e.Date = r.ID, title, r.First.UTC().Format(dateForm)
	}
	return e, err
}

// withHits replaces each failure that came from the cache by a cache hit, because that job did not run.
func withHits(notes []*gavelv1.InvocationNote) []*gavelv1.InvocationNote {
	notes = slices.Clone(notes)
	for i, n := range notes {
		if bazelruns.CachedFailure(n) {
			notes[i] = &gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_CACHED}
		}
	}
	return notes
}

func (s *Server) runOf(r *bazelruns.Run) *explain.Run {
	return &explain.Run{ID: r.ID, Actions: r.Actions, Store: storeOf(s.farm, r.Account)}
}

// earlierRuns loads, one by one, the runs of the same project that began before r. Those of its account or its CI rule
// come first, because others of the team may work on other branches.
func (s *Server) earlierRuns(r *bazelruns.Run, newestFirst []*bazelruns.Run) func(context.Context) (*explain.Run, error) {
	var own, others []*bazelruns.Run
	for _, x := range newestFirst {
		switch {
		case !x.First.Before(r.First) || x.Count() == 0:
		case x.Account == r.Account || r.Rule != "" && x.Rule == r.Rule:
			own = append(own, x)
		default:
			others = append(others, x)
		}
	}
	rest := append(own, others...)
	rest = rest[:min(len(rest), maxSearchedRuns)]
	var loaded, notes int
	return func(ctx context.Context) (*explain.Run, error) {
		for len(rest) > 0 && loaded < maxEarlierRuns && notes < maxEarlierNotes {
			x := *rest[0]
			rest = rest[1:]
			if !s.farm.Bazel.MayBeOf(&x, r.Project) {
				continue
			}
			if err := errors.Join(ctx.Err(), s.farm.Bazel.Load(ctx, &x)); err != nil {
				return nil, err
			}
			if x.Project != r.Project {
				continue
			}
			loaded++
			notes += len(x.Actions)
			return s.runOf(&x), nil
		}
		return nil, nil
	}
}

// trace runs the comparisons for a question with the caller's rights. It first waits for a free slot, for at most
// q.Timeout.
func (s *Server) trace(ctx context.Context, q explain.Question) (*gavelv1.Explanation, error) {
	caller, err := s.farm.Caller(ctx)
	if err != nil {
		return nil, err
	}
	select {
	case s.turns <- struct{}{}:
		defer func() { <-s.turns }()
	case <-time.After(q.Timeout):
		return nil, status.Error(codes.ResourceExhausted, "this coordinator is busy with other comparisons; try again")
	case <-ctx.Done():
		return nil, status.FromContextError(ctx.Err()).Err()
	}
	q.Readable = func(ctx context.Context, a *explain.Action) bool {
		missing, err := s.farm.Blobs.View(caller).Missing(ctx, []cas.Digest{a.Digest, a.Command})
		return err == nil && len(missing) == 0
	}
	e, err := explain.Trace(ctx, q)
	if err != nil && ctx.Err() == nil {
		s.farm.Log.Warn("actions cannot be compared", "why", err)
		return nil, status.Error(codes.Unavailable, "this coordinator cannot read its store now")
	}
	return e, err
}

// store implements explain.Store with the rights of an account.
type store struct {
	display.Blobs
	farm    *service.Server
	account build.ID
}

func storeOf(farm *service.Server, account build.ID) store {
	return store{display.Blobs{Opener: farm.Blobs.View(account)}, farm, account}
}

func (s store) Rename(ctx context.Context, blake3 cas.Digest) (cas.Digest, error) {
	own, err := s.farm.RenameFor(ctx, s.account, &gavelv1.RenameRequest{Action: blake3.String()})
	if code := status.Code(err); code == codes.FailedPrecondition || code == codes.NotFound {
		return cas.Digest{}, cas.NotFound(blake3)
	} else if err != nil {
		return cas.Digest{}, err
	}
	return cas.ParseDigest(own.Action)
}
