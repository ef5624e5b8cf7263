package execution

import (
	"container/list"
	"time"

	"google.golang.org/protobuf/proto"
)

// ended has the operations that have ended and can still be asked for. Server.mu guards it.
type ended struct {
	jobs  list.List // of *endedJob, the oldest first
	bytes int
}

type endedJob struct {
	key    jobKey
	job    *job // nil once it is forgotten
	bytes  int
	expiry *time.Timer
}

// keepEnded keeps an operation that has its answer for keptFor. Above maxEndedBytes the oldest go earlier.
func (s *Server) keepEnded(key jobKey, j *job) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := &endedJob{key: key, job: j, bytes: proto.Size(j.answer) + jobBytes}
	at := s.ended.jobs.PushBack(e)
	e.expiry = time.AfterFunc(keptFor, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.forgetEnded(at)
	})
	for s.ended.bytes += e.bytes; s.ended.bytes > maxEndedBytes; {
		s.forgetEnded(s.ended.jobs.Front())
	}
}

// forgetEnded forgets an operation, once or again. The caller holds s.mu.
func (s *Server) forgetEnded(at *list.Element) {
	e := s.ended.jobs.Remove(at).(*endedJob)
	if s.jobs[e.key] == e.job {
		delete(s.jobs, e.key)
	}
	e.expiry.Stop()
	s.ended.bytes -= e.bytes
	e.job, e.bytes = nil, 0
}
