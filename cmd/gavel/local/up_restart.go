package local

import (
	"context"
	"path/filepath"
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
// that exited normally. It also forwards SIGHUP, so that the nodes reopen their logs.
func (f *upFarm) watch(ctx context.Context) {
	due := make(chan *nodeProcess, cap(f.deaths))
	for {
		select {
		case p := <-f.deaths:
			if p.killed.Load() {
				continue
			}
			log := filepath.Join(f.dir.Node(p.Name), "log")
			if !f.again || p.err == nil || coordinator.Removed(f.dir.Node(p.Name)) {
				f.say("%s (pid %d) ended: %s. It is not started again; see %s", p.Name, p.PID, p.how(), log)
				continue
			}
			pause := pauseAfter(p.pause, time.Since(p.began))
			when := "now"
			if pause > 0 {
				when = "in " + pause.String()
			}
			f.say("%s (pid %d) ended: %s. It is started again %s; see %s", p.Name, p.PID, p.how(), when, log)
			f.later(due, p, pause)
		case p := <-due:
			if err := f.startAgain(p); err != nil {
				f.say("%v. It is tried again in %v", err, longestPause)
				f.later(due, p, longestPause)
			}
		case <-f.hangups:
			for _, p := range f.nodes {
				_ = p.command.Process.Signal(syscall.SIGHUP) // it may have ended
			}
		case <-ctx.Done():
			return
		}
	}
}

func (f *upFarm) later(due chan<- *nodeProcess, p *nodeProcess, pause time.Duration) {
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

func (f *upFarm) startAgain(p *nodeProcess) error {
	if err := f.startNode(p.Node); err != nil {
		return err
	}
	for _, n := range f.nodes {
		if n.Name == p.Name {
			n.pause = p.pause
		}
	}
	if err := f.writeFarmFile(); err != nil {
		f.say("%v. The pid of %s there is an old one", err, p.Name)
	}
	return nil
}
