package worker

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/cas"
	"gavel/internal/protocol/buildlog"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/sandbox"
)

// execute runs a job once. A builder's first run streams its log. Any other run keeps the log in its Product, because
// the farm asks for that log only if the results differ.
func (w *executor) execute(ctx context.Context, j *Job) (*Product, error) {
	if j.Builder && !j.Again {
		return w.jobRunner.Execute(ctx, j)
	}
	printed := new(bytes.Buffer)
	log := sandbox.NewEndedLog(printed, buildlog.MaxLogBytes)
	j.Log = log
	p, err := w.jobRunner.Execute(ctx, j)
	log.End()
	if p != nil && p.shift == nil {
		p.printed = printed
	}
	return p, err
}

// wantedLog is the farm's request, after the verdict, for the log and the reports of a run.
type wantedLog struct {
	build, assignment, key build.ID
	onlyReports            bool
	bytes                  int64 // how much of a log the farm keeps; 0 for the default
}

func wantedLogOf(m *gavelv1.WantedLog) (wantedLog, error) {
	l := wantedLog{onlyReports: m.OnlyReports, bytes: max(m.LogBytes, 0)}
	err := errors.Join(idOf(m.Build, &l.build), idOf(m.Lease, &l.assignment), idOf(m.LogKey, &l.key))
	return l, err
}

func (w *worker) askedLogs(ds []duty, a *gavelv1.Assignments) []duty {
	for _, m := range a.Logs {
		l, err := wantedLogOf(m)
		if err != nil {
			w.log.Error("ill-formed request for a log", "why", err)
			continue
		}
		ds = append(ds, duty{key: dutyKey{dutyLog, l.assignment}, once: true, run: func(ctx context.Context) error { return w.executor.sendWanted(ctx, l) }})
	}
	return ds
}

// sendWanted sends the log and the reports of a kept result. It returns nil if another try cannot help.
func (w *executor) sendWanted(ctx context.Context, l wantedLog) error {
	p, err := w.kept.readResult(l.assignment)
	if err != nil { // after a restart the farm also lists logs that were sent long ago
		w.log.Debug("the farm asks for a log that this worker no longer has", "build", full(l.build), "lease", short(l.assignment), "why", err)
		return nil
	}
	if !l.onlyReports && p.logged {
		err = w.sendWhole(ctx, l, l.assignment, shortened(p.log, l.bytes))
	}
	if err == nil {
		err = w.sendReports(ctx, l, p)
	}
	if closedForGood(err) || errors.Is(err, errUnsendable) {
		w.log.Warn("the log of a run is not sent", "build", full(l.build), "lease", short(l.assignment), "why", err)
		return nil
	}
	return err
}

// errUnsendable says that a report cannot be read from the disk, or that the requester's log key is unusable.
var errUnsendable = errors.New("preparing the log")

// sendReports sends a result's report files. It also sends an empty list, so that no reader waits for one.
func (w *executor) sendReports(ctx context.Context, l wantedLog, p localResult) error {
	var files []build.Output
	if p.annex != nil && len(p.annex.Runs) == 1 {
		files = p.annex.Runs[0].Files
	}
	reports, err := buildlog.Pack(files, cmp.Or(l.bytes, buildlog.MaxReportBytes), func(f build.Output) ([]byte, error) {
		if f.Size == 0 {
			return nil, nil
		}
		return p.read(resultBlob{digest: cas.OfSum(f.Digest, int64(f.Size))})
	})
	if err != nil {
		return errors.Join(errUnsendable, err)
	}
	return w.sendWhole(ctx, l, buildlog.ReportsID(l.assignment), wire.Encode(reports))
}

// shortened returns the beginning and the end of a log that is longer than limit. A limit of 0 keeps the whole log.
func shortened(log []byte, limit int64) []byte {
	if limit == 0 || int64(len(log)) <= limit {
		return log
	}
	var short bytes.Buffer
	capped := sandbox.NewEndedLog(&short, limit)
	_, _ = capped.Write(log) // never fails
	capped.End()
	return short.Bytes()
}

// sendWhole encrypts a finished text, and sends it as the log with an id. It skips the chunks that the farm already has.
func (w *executor) sendWhole(ctx context.Context, l wantedLog, id build.ID, text []byte) error {
	mark := [][]byte{nil} // an empty chunk begins and ends a log
	chunks := slices.Concat(mark, slices.Collect(slices.Chunk(text, logChunkBytes)), mark)
	for next := uint64(0); next < uint64(len(chunks)); {
		var batch [][]byte
		for i, chunk := range chunks[next:min(next+logChunksAtOnce, uint64(len(chunks)))] {
			sealed, err := seal.Log(l.key, l.build, id, next+uint64(i), chunk)
			if err != nil {
				return errors.Join(errUnsendable, err)
			}
			batch = append(batch, sealed)
		}
		held, err := w.cluster.AppendLog(ctx, l.build, id, next, batch)
		if err != nil {
			return err
		}
		next = max(held, next+uint64(len(batch)))
	}
	return nil
}
