package cli

import (
	"context"
	"strings"
	"sync"
	"time"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/display"
)

// pulse is a progress display that shows a build's current phase and its duration while there is no other message. On a
// terminal it updates the last line every second. Elsewhere it prints a line after each minute without build output.
type pulse struct {
	term   *Terminal
	prefix string
	over   bool      // it may replace the last line of the terminal
	heard  bool      // a quiet terminal gets its lines too
	began  time.Time // when farm time was 0, by this machine's clock
	cancel context.CancelFunc
	done   chan struct{}

	mu     sync.Mutex
	what   string    // guarded by mu, as since is
	since  time.Time // when that began
	beside string    // guarded by mu
}

// NewPulse starts a progress display for a build. A non-empty prefix means that several builds are shown at the same
// time, so the display does not overwrite the terminal's last line.
func NewPulse(ctx context.Context, f *client.Farm, term *Terminal, prefix string) *pulse {
	p := &pulse{term: term, prefix: prefix, over: term.Live && prefix == "", done: make(chan struct{})}
	// Some CI services stop a job that prints nothing. A job of gavel run has no Out, because the run has a pulse for all.
	p.heard = prefix == "" && term.Out != nil
	if info, err := f.Info(ctx); err == nil { // without it, times count from when a state is first seen
		p.began = time.Now().Add(-time.Duration(info.FarmMillis) * time.Millisecond)
	}
	p.start(ctx)
	return p
}

// During shows the text what and the elapsed time until stop is called. It is for long operations that print nothing.
func (t *Terminal) During(ctx context.Context, what string) (stop func()) {
	p := &pulse{term: t, over: t.Live, heard: true, done: make(chan struct{}), what: what, since: time.Now()}
	p.start(ctx)
	return p.Stop
}

func (p *pulse) start(ctx context.Context) {
	ctx, p.cancel = context.WithCancel(ctx)
	every := saidEvery
	if p.over {
		every = time.Second
	}
	go func() {
		defer close(p.done)
		t := time.NewTicker(every)
		defer t.Stop()
		for {
			select {
			case <-t.C:
				p.beat()
			case <-ctx.Done():
				return
			}
		}
	}()
}

// Stop ends the progress display. It may be called more than once.
func (p *pulse) Stop() {
	p.cancel()
	<-p.done
	if p.over {
		p.term.writeOver("")
	}
}

// Show updates the display from a newer snapshot of the build.
func (p *pulse) Show(b *gavelv1.Build) {
	what, millis := display.Doing(b)
	p.mu.Lock()
	changed := what != p.what
	if changed {
		p.what, p.since = what, time.Now()
		if at := p.began.Add(time.Duration(millis) * time.Millisecond); !p.began.IsZero() && millis > 0 && at.Before(p.since) {
			p.since = at
		}
	}
	p.mu.Unlock()
	if changed && p.over {
		p.beat()
	}
}

// Beside sets an extra text for the progress line on a terminal, such as the unfinished line that the build's command
// is writing.
func (p *pulse) Beside(text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.beside = strings.Join(strings.Fields(text), " ")
}

func (p *pulse) beat() {
	p.mu.Lock()
	text := p.what
	if text != "" {
		text += " " + client.Passed(time.Since(p.since))
	}
	if p.over && text != "" && p.beside != "" {
		text += ": " + p.beside
	}
	p.mu.Unlock()
	switch {
	case p.over:
		p.term.writeOver(text)
	case text == "" || p.term.Blocks().WroteWithin(saidEvery):
	case p.heard:
		p.term.Say("%s%s", p.prefix, text)
	default:
		p.term.Detail("%s%s", p.prefix, text)
	}
}
