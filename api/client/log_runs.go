package client

import (
	"context"
	"errors"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/retry"
	"gavel/internal/protocol/buildlog"
	"gavel/internal/protocol/resultdiff"
	"gavel/raftfsm/build"
)

// runReadTimeout limits one read of a run's log or reports, so that a slow farm does not hold back a build's report.
const runReadTimeout = 30 * time.Second

// RunLog returns the log of one of the given runs of b, and the run that it belongs to. It waits up to `wait` for a log
// that has not arrived yet. The builder's first run is read with OpenLog instead.
func (f *Farm) RunLog(ctx context.Context, b *gavelv1.Build, runs buildlog.Runs, wait time.Duration) (buildlog.Run, []byte, error) {
	timeout, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	read := f.runReader(ctx, b)
	for {
		run, text, err := read.Log(runs)
		switch {
		case err == nil:
			return run, text, nil
		case errors.Is(err, buildlog.ErrMissing) && len(runs.Asked()) > 0 && retry.Pause(timeout, resultdiff.RetryEvery):
		case ctx.Err() != nil:
			return run, nil, ctx.Err()
		default:
			return run, nil, resultdiff.NoLogError(run, err)
		}
	}
}

// runReader returns a reader of the logs of b's runs. It fetches no whole log twice, and is not safe for concurrent use.
func (f *Farm) runReader(ctx context.Context, b *gavelv1.Build) buildlog.Reader {
	id := build.ID(b.Id)
	whole := map[build.ID]*buildlog.Text{}
	return func(log build.ID) ([]byte, error) {
		if text := whole[log]; text != nil {
			return text.Whole()
		}
		ctx, cancel := context.WithTimeout(ctx, runReadTimeout)
		defer cancel()
		text := &buildlog.Text{ID: log}
		for part, err := range f.decryptLog(id, f.ReadRunLog(ctx, id, log)) {
			if err == nil {
				err = text.Add(part.Assignment, part.Offset, part.Text)
			}
			if err != nil {
				return nil, err
			}
		}
		raw, err := text.Whole()
		if err == nil {
			whole[log] = text
		}
		return raw, err
	}
}
