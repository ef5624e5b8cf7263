package webui

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/internal/display"
	"gavel/internal/protocol/buildlog"
	"gavel/raftfsm/build"
)

// buildLog is an in-process gRPC stream that receives a build's log from package service, and decrypts it. It decrypts
// each chunk only once, however often the log is read.
type buildLog struct {
	grpc.ServerStream // nil: the service calls only Context and Send
	visit             *visit
	build             build.ID
	to                io.Writer
	next              map[build.ID]uint64 // the chunk that is due, by assignment
	marks             buildlog.Marks
}

func newBuildLog(v *visit, id build.ID, to io.Writer) *buildLog {
	return &buildLog{visit: v, build: id, to: to, next: make(map[build.ID]uint64)}
}

// Context implements grpc.ServerStream.
func (l *buildLog) Context() context.Context { return l.visit.Context() }

// Send implements grpc.ServerStreamingServer.
func (l *buildLog) Send(c *gavelv1.LogChunk) error {
	assignment := build.ID(c.Lease)
	next, known := l.next[assignment]
	if c.Offset < next {
		return nil
	}
	text, err := l.visit.decrypt(l.build, c)
	if err != nil {
		return err
	}
	l.marks.See(c.Offset, text, c.Superseded)
	if !known && len(l.next) > 0 {
		text = append([]byte("\n[the builder gave up; the log of the next one follows]\n"), text...)
	}
	l.next[assignment] = c.Offset + 1
	_, err = l.to.Write(text)
	return err
}

// decrypt returns the text of a chunk of one of a build's logs.
func (v *visit) decrypt(id build.ID, c *gavelv1.LogChunk) ([]byte, error) {
	if v.Reader.logKey == nil {
		return nil, status.Error(codes.FailedPrecondition, "the log is encrypted, and this login has no log key because you logged in with --no-logs")
	}
	text, err := seal.OpenLog(buildlog.TeamKey(), id, build.ID(c.Lease), c.Offset, c.Data)
	if err != nil {
		var key *seal.PrivateKey
		if key, err = buildlog.KeyOf(v.Reader.logKey, c.Order); err == nil {
			text, err = seal.OpenLog(key, id, build.ID(c.Lease), c.Offset, c.Data)
		}
	}
	if err != nil {
		return nil, status.Error(codes.FailedPrecondition, "the log key of this login does not decrypt the log")
	}
	return text, nil
}

// fillLog sets the builder's log, unless the page already has that of a failing run.
func (w *Window) fillLog(v *visit, p *buildPage) error {
	if !p.Reads() || p.facts.RowCount() > 0 || p.Log != nil {
		return nil
	}
	v.followLog(build.ID(p.Id), p.logExcerpt(v.FormValue("q"), v.position("from")))
	err := w.Farm.ReadLog(&gavelv1.ReadLogRequest{Build: p.Id, Team: true}, v.log)
	if status.Code(err) == codes.PermissionDenied && !p.Own { // the team did not share this log
		p.NoLog = status.Convert(err).Message()
		if len(p.Annex) > 0 {
			return w.showConsoleOutput(v, p)
		}
		return nil
	}
	if status.Code(err) == codes.FailedPrecondition {
		p.NoLog = status.Convert(err).Message()
		return nil
	}
	p.Log = v.log.to.(*excerpt)
	if lack := v.log.marks.Lack(p.Build); lack != nil && !errors.Is(lack, buildlog.ErrUnfinished) {
		p.LogLacks = lack.Error()
	}
	return err
}

// followLog has the visit read a build's log into the empty excerpt e. A live page keeps its earlier excerpt, unless
// that was not searched for errors and the build now counts as failed.
func (v *visit) followLog(id build.ID, e *excerpt) {
	if v.log == nil || v.log.to.(*excerpt).passed && !e.passed {
		v.log = newBuildLog(v, id, e)
	}
}

// logExcerpt returns an empty excerpt for the builder's log. A build has not passed while it runs, or if its runs differ.
func (p *buildPage) logExcerpt(query string, from int) *excerpt {
	return &excerpt{Query: query, from: from, passed: p.Overview.Outcome == display.Passed && p.LogOf == nil}
}

// wholeLog serves a build's entire log as a download, exactly as the command wrote it. If the log is incomplete, an
// added last line says so.
func (w *Window) wholeLog(out http.ResponseWriter, v *visit) error {
	id, err := w.buildID(v)
	if err != nil {
		return err
	}
	b, err := w.Farm.GetBuild(v.Context(), &gavelv1.GetBuildRequest{Build: id[:]})
	if err != nil {
		return err
	}
	text, isBuilders, err := w.namedRunLog(v, b)
	if err != nil {
		return err
	}
	return attach(v.Context(), out, fmt.Sprintf("%.6x.log", id), func(to io.Writer) error {
		if !isBuilders {
			_, err := to.Write(text)
			return err
		}
		log := newBuildLog(v, id, to)
		err := w.Farm.ReadLog(&gavelv1.ReadLogRequest{Build: id[:], Team: true}, log)
		if lack := log.marks.Lack(b); err == nil && lack != nil {
			_, err = fmt.Fprintf(to, "\n[%v]\n", lack)
		}
		return err
	})
}
