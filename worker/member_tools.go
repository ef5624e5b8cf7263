package worker

import (
	"context"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"gavel/internal/base/dataformat"
	"gavel/internal/base/retry"
	"gavel/internal/protocol/trialfarm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/sandbox"
	"gavel/sandbox/native"
	"gavel/worker/engine"
	"gavel/worker/toolstamp"
)

// tools is a snapshot of the machine's tools.
type tools struct {
	fingerprint string // from engine.Fingerprint
	stamp       string // from toolstamp; empty if builds cannot see the machine's tools
}

// class returns the string with which a worker identifies these tools to the farm. That is the tools' fingerprint,
// followed by their stamp if they have one and the farm's protocol rules support stamps.
func (t tools) class(rules build.Rules) string {
	if t.stamp == "" || !rules.Has(build.RuleToolsStamped) {
		return t.fingerprint
	}
	return build.Stamped(t.fingerprint, t.stamp)
}

// toolbox tracks the current tools of the worker's machine.
type toolbox struct {
	stamp       func() string
	fingerprint func() (string, error)
	wait        func(context.Context) bool // blocks until stamp may have changed; returns false if the context has ended
	walk        func(context.Context)      // looks for changes that stamp misses, until the context ends
	changed     func()
	log         *slog.Logger

	mu   sync.Mutex // held while last is updated
	last atomic.Pointer[tools]
}

// current returns the machine's current tools. It is cheap unless they have changed.
func (b *toolbox) current() tools {
	b.mu.Lock()
	defer b.mu.Unlock()
	t := *b.last.Load()
	if stamp := b.stamp(); stamp != t.stamp {
		t.stamp = stamp
		if fingerprint, err := b.fingerprint(); err != nil {
			b.log.Warn("the versions of the machine's tools are not read again", "why", err)
		} else {
			t.fingerprint = fingerprint
		}
		b.last.Store(&t)
		b.changed()
	}
	return t
}

// watch checks the tools for changes until ctx ends. The worker reports each change to the farm, which adds an
// entry to the farm's log. So watch checks less often while the tools keep changing.
func (b *toolbox) watch(ctx context.Context) {
	pauses := retry.Backoff{First: toolsSettle, Most: maxToolsSettle}
	pauses.Next() // the shortest pause follows only a quiet time
	for quiet := time.Now(); b.wait(ctx); quiet = time.Now() {
		if time.Since(quiet) >= toolsQuiet {
			pauses.Reset()
		}
		if pauses.Pause(ctx) {
			b.current()
		}
	}
}

// openToolbox reads the machine's tools. If builds can use these tools, it also watches for
// changes.
func (w *worker) openToolbox(ctx context.Context, runner sandbox.Runner) (closeIt func() error, err error) {
	host, shown := runner.(*native.Runner)
	b := &toolbox{
		stamp: func() string { return "" }, wait: func(context.Context) bool { return false }, walk: func(context.Context) {},
		changed: w.nudge, log: w.log,
		fingerprint: func() (string, error) {
			return engine.Fingerprint(context.WithoutCancel(ctx), w.config.Sandbox, shown || w.config.Sandbox == trialfarm.Sandbox)
		},
	}
	closeIt = func() error { return nil }
	if shown {
		watcher, err := w.watchTools(host)
		if err != nil {
			return closeIt, err
		}
		b.stamp, b.wait, b.walk = watcher.Stamp, watcher.Wait, watcher.Walk
		closeIt = func() error { watcher.Close(); return nil }
	}
	t := tools{stamp: b.stamp()} // read the stamp first, so that a change during fingerprint is noticed
	t.fingerprint, err = b.fingerprint()
	b.last.Store(&t)
	w.toolbox = b
	return closeIt, err
}

// toolsRecord stores the toolstamp.Times between runs. There is only one such record, under the zero key.
type toolsRecord toolstamp.Times

// Code encodes or decodes the record in its canonical form.
func (r *toolsRecord) Code(c *wire.Coder) {
	c.I64(&r.Since)
	c.I64(&r.Newest)
}

func (w *worker) watchTools(host *native.Runner) (*toolstamp.Watcher, error) {
	view, err := host.HostView()
	if err != nil {
		return nil, err
	}
	var times toolsRecord
	if _, err := w.records.Get(bucketTools, build.ID{}, &times); err != nil {
		return nil, err
	}
	logFile, err := filepath.Abs(w.config.LogFile)
	if err != nil {
		return nil, err
	}
	c := toolstamp.Config{
		Trees: view.Trees, Path: filepath.SplitList(sandbox.SearchPath), Fixed: view.Etc, Log: w.log,
		Quick: map[string]int{
			"/usr": 2, "/usr/local": 3, "/etc/alternatives": 1,
			// These are the databases of dpkg, apk, pacman and rpm. The other files of these package managers
			// are not listed, because they change even on a read-only query.
			"/var/lib/dpkg/status": 0, "/lib/apk/db/installed": 0, "/var/lib/pacman/local": 1,
			"/var/lib/rpm/rpmdb.sqlite": 0, "/var/lib/rpm/Packages": 0, "/var/lib/rpm/Packages.db": 0,
		},
		Marks: []string{dataformat.Name, "genesis.bin"}, // files that mark a node's directory and a farm's directory
		Skip:  []string{logFile, logFile + ".1"},
		Save:  func(t toolstamp.Times) error { return w.records.Put(bucketTools, build.ID{}, (*toolsRecord)(&t)) },
	}
	libraries, _ := filepath.Glob("/usr/lib/*-linux-*") // the pattern is constant and well-formed
	for _, dir := range libraries {
		c.Quick[dir] = 1
	}
	if view.Goroot != "" {
		c.Path = append(c.Path, filepath.Join(view.Goroot, "bin"))
	}
	return toolstamp.Open(c, toolstamp.Times(times))
}
