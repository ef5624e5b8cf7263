package provenancesigner

import (
	"cmp"
	"context"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/coordinator/ciruns"
	"gavel/internal/base/retry"
	"gavel/internal/proof/cirun"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/provenance"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// hitTries is how many times a CI job's own cache hits are read, with a pause of ciruns.FlushEvery in between.
// Another coordinator may have just served a hit and not written it yet.
const hitTries = 4

// jobOf returns the CI job that the provenance of a file names, or nil. makers are steps that made the file.
func (s *Server) jobOf(ctx context.Context, caller build.ID, commit string, makers []lineage.Step) (*provenance.Job, error) {
	jobs, err := s.jobsWith(ctx, caller, commit, makers)
	if err != nil {
		s.farm.Log.Warn("the records of CI jobs cannot be read", "error", err)
		return nil, status.Errorf(codes.Unavailable, "%s cannot read the CI job records for this file", s.farm.Name)
	}
	s.farm.FSM.Read(func(st *raftfsm.State) {
		jobs = slices.DeleteFunc(jobs, func(j *provenance.Job) bool { return !maySeeJob(st, caller, j.Run) })
	})
	return bestJob(jobs, caller, commit, makers[0]), nil
}

// maySeeJob reports whether an account may see the token claims of a CI job. Getting the job's results from the cache is not
// enough. An isolated job does not see its team's jobs, because it runs outside code.
func maySeeJob(st *raftfsm.State, account build.ID, r *cirun.Run) bool {
	reader := st.Teammate(account, "")
	return account == r.Account || account == r.Payer ||
		!reader.Isolated && (reader.Rule == r.Rule || reader.Reads(st.Teammate(r.Account, r.Rule)))
}

// bestJob chooses the CI job to name in a file's provenance, among the jobs that built or received the file. It returns
// nil if there is none. The choice does not depend on the order of the list.
//
// In order of importance, it prefers a job that is for the given commit, is the caller, is not isolated, is protected,
// did not use the cache, and has the step `last`. The oldest job wins a tie.
func bestJob(jobs []*provenance.Job, caller build.ID, commit string, last lineage.Step) *provenance.Job {
	if len(jobs) == 0 {
		return nil
	}
	merits := func(j *provenance.Job) []bool {
		return []bool{commit != "" && j.Commit == commit, j.Account == caller, !j.Isolated, j.Protected, !j.Cached, j.Step == last}
	}
	return slices.MinFunc(jobs, func(a, b *provenance.Job) int {
		for i, has := range merits(a) {
			if has != merits(b)[i] {
				return map[bool]int{true: -1, false: 1}[has]
			}
		}
		return cmp.Or(cmp.Compare(a.IssuedUnix, b.IssuedUnix), wire.Compare32(a.Account, b.Account), wire.Compare32(a.Step.Build, b.Step.Build), a.Step.Row-b.Step.Row)
	})
}

// jobsWith returns the CI jobs that requested one of the steps. It also returns some jobs that only got a step's result
// from the cache: the calling job itself, and the jobs that ran for the given commit.
func (s *Server) jobsWith(ctx context.Context, caller build.ID, commit string, steps []lineage.Step) (jobs []*provenance.Job, _ error) {
	for _, step := range steps {
		b, err := s.farm.Find(ctx, step.Build)
		if err != nil {
			return nil, err
		}
		if r, err := s.farm.Runs.Get(ctx, b.Job); err != nil {
			return nil, err
		} else if r != nil {
			jobs = append(jobs, &provenance.Job{Run: r, Step: step})
		}
	}
	if err := s.farm.Hits.Flush(ctx); err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(jobs, func(j *provenance.Job) bool { return j.Account == caller }) {
		own, err := s.ownHits(ctx, caller, steps)
		if err != nil {
			return nil, err
		}
		jobs = append(jobs, own...)
	}
	if commit == "" {
		return jobs, nil
	}
	runs, err := s.farm.Hits.JobsOf(ctx, commit)
	for i := 0; i < len(runs) && err == nil; i++ {
		var cached []*provenance.Job
		cached, err = s.hits(ctx, runs[i], steps)
		jobs = append(jobs, cached...)
	}
	return jobs, err
}

// ownHits returns the steps that the caller got from a cache, if the caller is a CI job that is not isolated. It
// retries briefly, because another coordinator may not have written a hit yet.
func (s *Server) ownHits(ctx context.Context, caller build.ID, steps []lineage.Step) ([]*provenance.Job, error) {
	var job raftfsm.Job
	var alone bool
	s.farm.FSM.Read(func(st *raftfsm.State) {
		job, _ = st.Job(caller)
		alone = len(st.Coordinators()) == 1
	})
	if job.Run == (build.ID{}) || job.Isolated {
		return nil, nil
	}
	for try := 1; ; try++ {
		found, err := s.hits(ctx, job.Run, steps)
		if err != nil || len(found) > 0 || alone || try == hitTries {
			return found, err
		}
		if !retry.Pause(ctx, ciruns.FlushEvery) {
			return nil, ctx.Err()
		}
	}
}

// hits returns one entry for each of the steps that the given CI job got from a cache.
func (s *Server) hits(ctx context.Context, run build.ID, steps []lineage.Step) (jobs []*provenance.Job, _ error) {
	got, err := s.farm.Hits.Of(ctx, run)
	if err != nil {
		return nil, err
	}
	for _, step := range steps {
		if got(step.Build, step.Row) {
			r, err := s.farm.Runs.Get(ctx, run)
			if err != nil {
				return nil, err
			}
			jobs = append(jobs, &provenance.Job{Run: r, Step: step, Cached: true})
		}
	}
	return jobs, nil
}
