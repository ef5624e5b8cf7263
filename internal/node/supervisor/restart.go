package supervisor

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

// Watch reports each node that ends, until ctx ends. With --restart it restarts the nodes that crashed, but not a node
// that exited normally. It also forwards SIGHUP, so that the nodes reopen their logs. If s.endsWithNodes is set, it
// also returns when no node is left.
func (s *Supervisor) Watch(ctx context.Context) {
	due := make(chan *Process, cap(s.Deaths))
	for left := len(s.Nodes); left > 0 || !s.EndsWithNodes; {
		select {
		case p := <-s.Deaths:
			if p.killed.Load() {
				continue
			}
			if !s.Restart || p.err == nil || coordinator.Removed(p.Dir) {
				s.Say("%s (pid %d) ended: %s. It is not started again; see %s", p.Name, p.PID, p.How(), p.Log)
				left--
				continue
			}
			pause := pauseAfter(p.pause, time.Since(p.began))
			when := "now"
			if pause > 0 {
				when = "in " + pause.String()
			}
			s.Say("%s (pid %d) ended: %s. It is started again %s; see %s", p.Name, p.PID, p.How(), when, p.Log)
			s.later(due, p, pause)
		case p := <-due:
			if err := s.StartAgain(p); err != nil {
				s.Say("%v. It is tried again in %v", err, longestPause)
				s.later(due, p, longestPause)
			}
		case <-s.Hangups:
			for _, p := range s.Nodes {
				_ = p.command.Process.Signal(syscall.SIGHUP) // it may have ended
			}
		case <-ctx.Done():
			return
		}
	}
}

func (s *Supervisor) later(due chan<- *Process, p *Process, pause time.Duration) {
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

// StartAgain starts a new process for a node that has ended.
func (s *Supervisor) StartAgain(p *Process) error {
	if err := s.StartNode(p.Spec); err != nil {
		return err
	}
	for _, n := range s.Nodes {
		if n.Dir == p.Dir {
			n.pause = p.pause
		}
	}
	if s.Restarted == nil {
		return nil
	}
	if err := s.Restarted(); err != nil {
		s.Say("%v. The pid of %s there is an old one", err, p.Name)
	}
	return nil
}
