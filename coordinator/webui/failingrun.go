package webui

import (
	"context"
	"errors"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/protocol/buildlog"
	"gavel/internal/protocol/resultdiff"
	"gavel/raftfsm/build"
)

// runLog is an in-process gRPC stream that receives the log or the reports of one run, and decrypts them.
type runLog struct {
	grpc.ServerStream // nil: the service calls only Context and Send
	visit             *visit
	build             build.ID
	text              buildlog.Text
}

// Context implements grpc.ServerStream.
func (l *runLog) Context() context.Context { return l.visit.Context() }

// Send implements grpc.ServerStreamingServer.
func (l *runLog) Send(c *gavelv1.LogChunk) error {
	text, err := l.visit.decrypt(l.build, c)
	if err != nil {
		return err
	}
	return l.text.Add(build.ID(c.Lease), c.Offset, text)
}

// runReader returns a reader of the logs of b's runs. The service checks that the current user may read each log.
func (w *Window) runReader(v *visit, b *gavelv1.Build) buildlog.Reader {
	return func(id build.ID) ([]byte, error) {
		log := &runLog{visit: v, build: build.ID(b.Id), text: buildlog.Text{ID: id}}
		if err := w.Farm.ReadLog(&gavelv1.ReadLogRequest{Build: b.Id, Log: id[:], Team: true}, log); err != nil {
			return nil, err
		}
		return log.text.Whole()
	}
}

// fillFailingRun says whose log the page shows, if the build's results differ. If that is not the builder's log, it
// also sets the log.
func (w *Window) fillFailingRun(v *visit, p *buildPage) error {
	runs := buildlog.RunsOf(p.Build)
	if !p.Reads() || p.facts.RowCount() > 0 || !runs.Differ() || v.Reader.logKey == nil {
		return nil
	}
	shown, known := runs.Builder()
	x, _ := resultdiff.RunSource{Build: p.Build, Read: w.runReader(v, p.Build), DeclaresReports: true}.FailingRun(v.Context())
	if x != nil {
		x.ReportsMissing = x.ReportsMissing && p.Action != nil && len(p.Action.NotCompared()) > 0
		p.FailingRun = x.Sentences()
	}
	if x != nil && !x.Builder && x.LogMissing == "" {
		shown, known = x.Run, true
		p.Log = &excerpt{Query: v.FormValue("q"), from: v.position("from")}
		_, _ = p.Log.Write(x.Text) // never fails
	}
	if known {
		p.LogOf, p.OtherLogs = &shown, runs.Others(shown)
	}
	return nil
}

// namedRunLog returns the log of the run that the request's parameter "run" names. isBuilders is true, and there is no
// text, if the request names no run or the builder's first.
func (w *Window) namedRunLog(v *visit, b *gavelv1.Build) (text []byte, isBuilders bool, err error) {
	key := v.FormValue("run")
	run, found := buildlog.RunsOf(b).Logged().Find(key)
	switch {
	case key == "" || run.Builder:
		return nil, true, nil
	case !found:
		return nil, false, status.Error(codes.NotFound, "the farm keeps no log of this run")
	}
	_, text, err = w.runReader(v, b).Log(buildlog.Runs{run})
	if errors.Is(err, buildlog.ErrMissing) {
		err = status.Error(codes.NotFound, buildlog.Missing(run))
	}
	return text, false, err
}
