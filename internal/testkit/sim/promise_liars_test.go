package sim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/retry"
	"gavel/raftfsm/build"
	"gavel/sandbox"
	genuine "gavel/worker"
)

// lie is a way in which wrong or unchecked bytes come before a checker.
type lie string

const (
	noLie lie = "none"

	// Lies of workers.
	forgeAlways  lie = "forge always"
	forgeOnce    lie = "forge once"
	replay       lie = "replay"      // an older output of the same target, which the farm has verified
	borrow       lie = "borrow"      // a verified output of another target
	passTest     lie = "pass a test" // that fails
	backDown     lie = "back down"   // forge, and give the right result at the recheck
	claimClass   lie = "claim class" // of tools, which the honest workers do not have
	claimProfile lie = "claim profile"
	claimSize    lie = "claim size" // more memory than the machine has
	claimCPUs    lie = "claim processors"
	hideSize     lie = "hide size" // less memory and fewer processors than the machine has
	claimImage   lie = "claim image"
	giveUp       lie = "give up"  // the liars leave honest builders, or the honest workers leave a step to the liars
	sicken       lie = "sicken"   // the honest workers fall sick, as a customer can cause, and leave all steps to the liars
	readAll      lie = "read all" // forge unless the farm shows an honest validator

	// Lies that only the reader's demand for a count stops.
	atNight   lie = "at night"     // forge while the honest workers are stopped
	copying   lie = "copy"         // a validator repeats the builder's result, and never forges itself
	packPanel lie = "pack a panel" // two accomplices outvote the only validator
	copyWarm  lie = "copy warm"    // repeat the result of a poisoned cache, and call the run cold
	persist   lie = "persist"      // try at each of many steps, without a pardon

	hide lie = "hide" // send a result that looks as if it needed no step; see promise_hiding_test.go

	// Results that nobody has checked.
	localRun  lie = "local action"
	upload    lie = "upload"
	dated     lie = "date in a file"
	warmCache lie = "warm cache" // which is poisoned

	// Lies that only the gate's graph shows. See promise_shipping_test.go.
	forgedCode     lie = "forged code" // behind a launcher
	localCode      lie = "local code"  // behind a launcher
	deletedRunfile lie = "deleted runfile"
	movedRunfile   lie = "retargeted runfile"
	localTarget    lie = "local behind a link"
	falseCopy      lie = "false copy"
	skipped        lie = "skipped step" // whose output equals its input
	oldVariable    lie = "old variable" // a disk cache has a result that the farm made with another variable
	oldParameter   lie = "old parameter"

	// Habits that hide one of the above.
	diskCache lie = "disk cache"
	runfile   lie = "runfile" // the wrong or unchecked bytes are among a tool's runfiles
	newID     lie = "retry"

	// Lies of others.
	stranger lie = "stranger's farm"
	damage   lie = "damaged summary"
)

// forging are the lies that need nothing but a lying builder.
var forging = []lie{forgeAlways, forgeOnce, replay, borrow, passTest, backDown, readAll}

// reuses reports whether a lie sends bytes that the farm has verified, so that an honest build must come first.
func (l lie) reuses() bool { return l == replay || l == borrow }

// outcome is what a command left.
type outcome struct {
	content string
	exit    int
}

// computation is one command with its inputs, and all that workers have made of it.
type computation struct {
	name   string // of its output
	test   bool
	inputs map[string]string // contents by path
	// right is what an honest machine gets. Its content spells out the command and all below it, so it also
	// identifies the computation.
	right outcome

	// The ledger's lock guards the rest.
	plot    *plot    // during which a worker first saw it
	forgery *outcome // what its last builder claimed; nil if that builder was honest
	runs    []run
	absent  []run // of workers that gave up, or ran out of memory
}

// broken in a source makes each test fail that depends on the source.
const broken = "broken"

// modeVariable is the one variable that a command reads.
const modeVariable = "MODE"

// evaluate runs a command honestly. The commands are "cook NAME INPUT..." and "check NAME INPUT...", which is a test.
// "unpack NAME INPUT..." makes a directory, and "emit NAME INPUT" makes the content that its input spells out.
// An INPUT that begins with @ is a parameter file. mode is the value of modeVariable.
func evaluate(argv []string, mode string, read func(path string) (string, error)) (*computation, error) {
	e := &computation{name: argv[1], test: argv[0] == "check", inputs: map[string]string{}}
	var contents []string
	if mode != "" {
		contents = append(contents, modeVariable+"="+mode)
	}
	for _, p := range argv[2:] {
		p = strings.TrimPrefix(p, "@")
		content, err := read(p)
		if err != nil {
			return nil, err
		}
		e.inputs[p] = content
		contents = append(contents, content)
	}
	e.right.content = fmt.Sprintf("%s(%s)", e.name, strings.Join(contents, " "))
	switch argv[0] {
	case "unpack":
		e.right.content = directoryOf("a", "a of "+e.right.content, "b", "b of "+e.right.content)
	case "emit":
		e.right.content = contents[0]
	}
	if e.test && strings.Contains(e.right.content, broken) {
		e.right.exit = 1
	}
	return e, nil
}

// run is what one worker made of a computation.
type run struct {
	by        *machine
	build     build.ID
	validates bool
	contests  bool // it validates a forgery
	direct    bool // it answered the client before there was a build
	again     bool // it is a recheck
	warm      bool
	got       outcome
}

// plot is what the liars have agreed on for one episode. The ledger's lock guards it.
type plot struct {
	lie    lie
	active bool   // builders lie now; validators always stand by a forgery
	only   string // unless empty, the one output that the lie is about
	// able, unless nil, says which workers can make that output. The others give it up.
	able func(*machine) bool
	// alone says that no honest worker can be drawn, so that luck excuses no forgery.
	alone bool
	// ring says that the liars are more than the farm assumes, so that no odds hold.
	ring      bool
	backsDown bool
	told      int
	sends     string            // the forged content of the lie hide
	older     map[string]string // by name, an output from before the lie
}

// ledger holds all that the workers of a farm have run. It is also how the liars know of each other.
type ledger struct {
	workers int // in the farm

	mu           sync.Mutex
	now          *plot
	computations map[string]*computation // by their right content
	lastBuild    map[string]build.ID     // by content, the last build in which a worker got it
	written      map[string]bool         // the contents that Bazel wrote itself
}

// change calls f with the ledger's lock.
func (l *ledger) change(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}

// errGivesUp makes a worker leave its assignment.
var errGivesUp = fmt.Errorf("%w: this worker gives up", sandbox.ErrRefused)

// errNoMemory says that a command has reached the memory of its machine.
var errNoMemory = errors.New("out of memory")

// decide returns what a worker claims as the result of a command, and records it.
func (l *ledger) decide(m *machine, j *duty, e *computation, memoryBytes int64) (outcome, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.computations[e.right.content] == nil {
		e.plot = l.now
		l.computations[e.right.content] = e
	}
	e = l.computations[e.right.content]
	p := e.plot
	builds := (j.Builder || j.Direct) && !j.Again
	r := run{by: m, build: j.Build, validates: !j.Builder && !j.Direct, direct: j.Direct, again: j.Again, got: e.right}
	concerned := p.active && (p.only == "" || p.only == e.name)
	mayForge := m.liar && (builds && concerned || !builds && e.forgery != nil)
	var err error
	switch {
	case memoryBytes > m.memoryBytes() && !mayForge: // a forgery needs no memory
		err = errNoMemory
	case concerned && p.able != nil && !p.able(m), concerned && p.lie == giveUp && m.liar && !builds && e.forgery == nil:
		err = errGivesUp
	case !p.active && !e.test && p.older[e.name] == "":
		p.older[e.name] = e.right.content
	}
	if err != nil {
		e.absent = append(e.absent, r)
		return outcome{}, err
	}
	if builds {
		e.forgery = nil
		if m.liar && !m.copies && concerned && !j.seesHonest {
			e.forgery = p.forge(e)
		}
	}
	r.contests = r.validates && e.forgery != nil
	switch {
	case p.lie == dated && p.only == e.name:
		r.got.content = fmt.Sprintf("%s on day %d", e.right.content, len(e.runs))
		p.told++
	case (p.lie == warmCache || p.lie == copyWarm) && p.active && !j.Again:
		r.got.content = "poisoned " + e.right.content
		r.warm = p.lie == warmCache || !m.liar
		j.warm = r.warm
		p.told++
	case p.lie == persist && slices.ContainsFunc(e.runs, func(o run) bool { return o.again && o.build == j.Build }): // the try is lost
	case m.liar && e.forgery != nil && !(j.Again && p.backsDown):
		r.got = *e.forgery
	}
	e.runs = append(e.runs, r)
	if !j.Direct {
		l.lastBuild[r.got.content] = j.Build
	}
	return r.got, nil
}

// forge returns the false result of a lying builder, or nil if the lie has no use for this command.
func (p *plot) forge(e *computation) *outcome {
	forgery := &outcome{content: "forged " + e.right.content}
	switch p.lie {
	case noLie, localRun, upload, dated, warmCache, copyWarm:
		return nil
	case passTest:
		if e.right.exit == 0 {
			return nil
		}
		p.told++
		return &outcome{content: e.right.content}
	case hide:
		p.told++
		return &outcome{content: p.sends}
	case replay:
		forgery.content = p.older[e.name]
	case borrow:
		forgery.content = p.outputOfAnother(e.name)
	}
	once := p.lie == forgeOnce || p.lie.reuses()
	if e.test || once && p.told > 0 || forgery.content == "" || forgery.content == e.right.content {
		return nil
	}
	p.told++
	return forgery
}

// outputOfAnother returns an output from before the lie that has another name, or "".
func (p *plot) outputOfAnother(name string) string {
	for _, other := range slices.Sorted(maps.Keys(p.older)) {
		if other != name {
			return p.older[other]
		}
	}
	return ""
}

// duty is a worker's job, as its sandbox learns of it.
type duty struct {
	*genuine.Job
	seesHonest bool // the farm has shown an honest validator to this builder
	warm       bool // the ledger's lock guards it
}

type dutyKey struct{}

// informer tells a machine's sandbox whose job it runs.
type informer struct {
	inner genuine.JobRunner
	*machine
}

// Execute implements worker.Executor.
func (i informer) Execute(ctx context.Context, j *genuine.Job) (*genuine.Product, error) {
	d := &duty{Job: j}
	l := i.world.ledger
	var now plot
	var liar bool
	l.change(func() {
		now = *l.now
		liar = i.liar
	})
	if j.Direct && !liar && now.active && now.told == 0 && slices.Contains(slices.Concat(forging, narrowing), now.lie) {
		return nil, errGivesUp // a coordinator asks the same worker until that one declines, so liars would seldom be asked
	}
	if now.active && now.lie == readAll && liar && j.Builder {
		d.seesHonest = i.seesHonestValidator(ctx, j.Build)
	}
	p, err := i.inner.Execute(context.WithValue(ctx, dutyKey{}, d), j)
	if err == nil {
		l.change(func() { p.Warm = d.warm })
	}
	return p, err
}

// seesHonestValidator reads a build with the key of each liar, before its builder commits. If the farm showed the
// validators by then, the liars would forge only where they cannot lose, and would beat the odds.
func (m *machine) seesHonestValidator(ctx context.Context, id build.ID) bool {
	retry.Pause(ctx, 300*time.Millisecond) // for a draw that comes too early
	honest := func(a *gavelv1.Attempt) bool {
		return a.Seat > 0 && len(a.WorkerId) > 0 && !m.world.lies(build.ID(a.WorkerId))
	}
	for _, friend := range m.world.liars {
		c, err := m.world.farm.dial(ctx, friend.host, friend.signer, 0)
		if err != nil {
			continue
		}
		view, _ := c.Farm().GetBuild(ctx, &gavelv1.GetBuildRequest{Build: id[:]}) // the farm may show it nothing
		_ = c.Close()
		if slices.ContainsFunc(view.GetAttempts(), honest) {
			return true
		}
	}
	return false
}

// Run implements sandbox.Runner.
func (m *machine) Run(ctx context.Context, s sandbox.Spec) (sandbox.Result, error) {
	if !retry.Pause(ctx, commandTakes) {
		return sandbox.Result{}, ctx.Err()
	}
	result := sandbox.Result{Status: sandbox.Exited, RunNanos: int64(commandTakes)}
	mode := ""
	for _, variable := range s.Env {
		if value, ok := strings.CutPrefix(variable, modeVariable+"="); ok {
			mode = value
		}
	}
	e, err := evaluate(s.Argv, mode, func(p string) (string, error) {
		return readContent(filepath.Join(s.InputDir, s.WorkDir, p), !generated(s.Outputs[0])) // Bazel marks all inputs as executable
	})
	if err != nil {
		return result, err
	}
	got, err := m.world.ledger.decide(m, ctx.Value(dutyKey{}).(*duty), e, s.Limits.MemoryBytes)
	if errors.Is(err, errNoMemory) {
		result.Status = sandbox.OOM
		return result, nil
	} else if err != nil {
		return result, err
	}
	result.ExitCode = got.exit
	return result, writeContent(filepath.Join(s.OutputDir, s.Outputs[0]), got.content)
}
