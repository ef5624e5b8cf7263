package local

import (
	"context"
	"syscall"
	"time"

	"gavel/coordinator"
)

// Restart delays. A node that dies is normally restarted at once. If it ran for less than the duration soon, the delay
// begins at firstPause and doubles up to longestPause, so that a broken node does not keep the machine busy.
const (
	soon         = time.Minute
	firstPause   = time.Second
	longestPause = time.Minute
)

// watch reports each node that ends, until ctx ends. With --restart it restarts the nodes that crashed, but not a node
// that exited normally. It also forwards SIGHUP, so that the nodes reopen their logs. If s.endsWithNodes is set, it
// also returns when no node is left.
func (s *supervisor) watch(ctx context.Context) {
	due := make(chan *nodeProcess, cap(s.deaths))
	for left := len(s.nodes); left > 0 || !s.endsWithNodes; {
		select {
		case p := <-s.deaths:
			if p.killed.Load() {
				continue
			}
			if !s.again || p.err == nil || coordinator.Removed(p.dir) {
				s.say("%s (pid %d) ended: %s. It is not started again; see %s", p.Name, p.PID, p.how(), p.log)
				left--
				continue
			}
			pause := pauseAfter(p.pause, time.Since(p.began))
			when := "now"
			if pause > 0 {
				when = "in " + pause.String()
			}
			s.say("%s (pid %d) ended: %s. It is started again %s; see %s", p.Name, p.PID, p.how(), when, p.log)
			s.later(due, p, pause)
		case p := <-due:
			if err := s.startAgain(p); err != nil {
				s.say("%v. It is tried again in %v", err, longestPause)
				s.later(due, p, longestPause)
			}
		case <-s.hangups:
			for _, p := range s.nodes {
				_ = p.command.Process.Signal(syscall.SIGHUP) // it may have ended
			}
		case <-ctx.Done():
			return
		}
	}
}

func (s *supervisor) later(due chan<- *nodeProcess, p *nodeProcess, pause time.Duration) {
	p.pause = pause
	time.AfterFunc(pause, func() { due <- p }) // has room for all
}

// pauseAfter returns the delay before a node is restarted. ran is how long the node ran before it died, and before is
// the previous delay.
func pauseAfter(before, ran time.Duration) time.Duration {
	if ran >= soon {
		return 0
	}
	return min(max(firstPause, 2*before), longestPause)
}

func (s *supervisor) startAgain(p *nodeProcess) error {
	if err := s.startNode(p.nodeSpec); err != nil {
		return err
	}
	for _, n := range s.nodes {
		if n.dir == p.dir {
			n.pause = p.pause
		}
	}
	if s.restarted == nil {
		return nil
	}
	if err := s.restarted(); err != nil {
		s.say("%v. The pid of %s there is an old one", err, p.Name)
	}
	return nil
}
