package operating

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"gavel/api/client"
	"gavel/cmd/gavel/account"
	"gavel/internal/testkit/containertest"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/machineneeds"
)

// cellsOfPart is how many cells of a kind of sandbox are tried where not all are.
const cellsOfPart = 1

// killTries is how often a phase is aimed at.
const killTries = 8

// ballast is how many bytes make a phase long enough to be met.
const ballast = 48 << 20

// quick makes the output of every build here. It is the same for every worker, and after any
// number of kills.
const quick = "mkdir -p out; echo hello > out/hello\n"

// kill -9 of the worker, of the engine, of a sandbox's first process and of the
// command, in each phase of a build, on a farm of each kind of sandbox: the build
// settles once and verified, elsewhere if need be; and once a killed worker is
// back, nothing of the killed run is on the machine. Of the cells of this table a few
// are tried for each kind of sandbox, where tests do not run whole.
func TestKillsLeaveNothing(t *testing.T) {
	longtest.Long(t)
	machineneeds.Docker(t)
	machineneeds.Programs(t, "busybox", "dockerd", "runc", "crun")
	t.Parallel()
	if err := containertest.UseVersionOne(); err != nil {
		t.Fatal(err)
	}
	engine := newOwnEngine(t)
	table := &killTable{cells: make(map[string]string)}
	t.Cleanup(func() { t.Logf("%s", table) })
	var farms sync.WaitGroup
	defer farms.Wait()
	// Two run at once, whatever -parallel says, because most of the time they wait for
	// assignments to expire.
	for _, kinds := range [][]string{{"docker"}, {"native", "oci"}} {
		farms.Go(func() {
			for _, kind := range kinds {
				t.Run(kind, func(t *testing.T) {
					own := engine
					if kind != "docker" {
						own = nil
					}
					killEverywhere(t, kind, own, table)
				})
			}
		})
	}
}

// killEverywhere goes through one farm's part of the table.
func killEverywhere(t *testing.T, kind string, engine *ownEngine, table *killTable) {
	k := newKillFarm(t, kind, engine)
	plain, wide := k.newImage(0, 0), k.newImage(0, 3000)
	var cells [][2]string
	for _, phase := range killPhases {
		for _, victim := range killVictims {
			if noSuch(kind, phase, victim) == "" {
				cells = append(cells, [2]string{phase, victim})
			} else {
				table.set(kind, phase, victim, "–")
			}
		}
	}
	for _, cell := range longtest.Some(t, cellsOfPart, cells) {
		phase, victim := cell[0], cell[1]
		done := t.Run(phase+"/"+victim, func(t *testing.T) {
			k.T = t
			began := time.Now()
			c := &killCell{killFarm: k, phase: phase, victim: victim, plain: plain, wide: wide}
			outcome := c.run()
			table.set(kind, phase, victim, fmt.Sprintf("%s, %.0f s", outcome, time.Since(began).Seconds()))
		})
		k.T = t
		k.reviveDead() // after a cell that broke off
		if !done {
			table.set(kind, phase, victim, "FAILED")
		}
	}
}

// killCell is one victim in one phase.
type killCell struct {
	*killFarm
	phase, victim string
	plain, wide   string // images

	tried int // how often it was missed

	// Of one try.
	image, build, marker string
	from                 map[string]int64 // where the logs of the workers ended before
	culprit              string           // the worker in whose part of the build the kill falls
}

// run tries until the kill hits the right phase, and returns the outcome.
func (c *killCell) run() string {
	c.T.Helper()
	for n := 1; ; n++ {
		outcome, hit := c.try()
		if hit {
			if n > 1 {
				outcome += fmt.Sprintf(" (try %d)", n)
			}
			return outcome
		}
		if n == killTries {
			c.T.Fatalf("%s was never hit while %s", c.victim, c.phase)
		}
		c.tried = n
	}
}

// order is a build in which the phase is long.
func (c *killCell) order() killOrder {
	o := killOrder{image: c.plain, script: "sleep 1; " + quick}
	switch c.phase {
	case fetchingImage:
		o.image, o.script = c.newImage(ballast, 0), quick
	case fetchingInputs:
		o.inputs, o.script = ballast, quick
	case buildingSandbox:
		o.image = c.wide
	case collecting:
		o.script = quick + fmt.Sprintf("yes $1 | head -c %d > out/ballast\n", 4*ballast)
	case uploadingOutputs:
		o.script = quick + fmt.Sprintf("yes $1 | head -c %d > out/ballast\n", ballast)
	case commandRuns, validatorsRuns:
		// A machine too busy to look in time gets a longer look each time.
		o.script = fmt.Sprintf("sleep %d; ", min(2<<c.tried, 16)) + quick
	}
	return o
}

func (c *killCell) try() (outcome string, hit bool) {
	c.T.Helper()
	c.culprit, c.from = "", make(map[string]int64)
	before := c.Balanced()
	for _, name := range c.workers() {
		c.from[name] = c.LogEnd(name)
	}
	o := c.order()
	c.image = o.image
	s, marker := c.begin(o)
	c.marker, c.build = marker, s.ID()
	came := c.await(s)
	if came {
		hit = c.strike()
	}
	r := s.Report(farmtest.AnyExit)
	c.reviveDead()
	if hit {
		if hit = c.confirmed(); !hit {
			c.T.Logf("the kill did not do what it should have; %s logged\n%s", c.culprit, c.Log(c.culprit, c.from[c.culprit]))
		}
	}
	c.check(r, before, hit)
	c.nothingLeft(farmtest.FarmTimeout / 2) // a sandbox waits half a minute for its next command
	return r.Verdict, hit
}

// await waits until a worker has come to the phase; false means that it was
// missed, at the latest because the build has ended.
func (c *killCell) await(s *farmtest.Submission) bool {
	c.T.Helper()
	for deadline := time.Now().Add(farmtest.FarmTimeout); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
		if submit := (osProcess{pid: s.Cmd.Process.Pid}); !submit.look() {
			return false
		}
		if c.phase == validatorsRuns {
			if c.findValidator() {
				return true
			}
			continue
		}
		for _, name := range c.workers() {
			if c.passed(name) {
				return false
			}
			if c.reached(name) {
				c.culprit = name
				return true
			}
		}
	}
	r := new(client.Report)
	c.Ask(r, "status", c.build)
	c.T.Fatalf("no worker was ever in the phase %q; the build is %+v", c.phase, r)
	return false
}

// findValidator finds a command of another worker than the one that began first.
func (c *killCell) findValidator() bool {
	winner := ""
	for _, name := range c.workers() {
		if c.Log(name, c.from[name]).Says("committed", c.build) {
			winner = name
		}
	}
	if winner == "" {
		return false
	}
	for name := range c.commands(c.marker) {
		if name != winner {
			c.culprit = name
			return true
		}
	}
	return false
}

// said reports whether a worker has logged an event of this build.
func (c *killCell) said(name, event string) bool {
	return c.Log(name, c.from[name]).Says(event, c.build)
}

// reached says whether a worker is in the phase, or has been.
func (c *killCell) reached(name string) bool {
	dir := filepath.Join(c.Dir, name)
	any := func(pattern string) bool {
		found, _ := filepath.Glob(pattern)
		return len(found) > 0
	}
	switch c.phase {
	case fetchingImage:
		if c.engine != nil {
			return c.engine.loading() && c.winner() == name
		}
		return any(filepath.Join(dir, "images/.*/*"))
	case fetchingInputs:
		// Large blobs are downloaded first, and then the tree is written.
		return any(filepath.Join(dir, "cache/blobs/incoming/process-*/[0-9]*")) || any(filepath.Join(dir, "cache/building/*"))
	case buildingSandbox:
		return c.said(name, "command begins")
	case commandRuns, validatorsRuns:
		_, runs := c.commands(c.marker)[name]
		return runs
	case collecting:
		return c.said(name, "command begins") && any(filepath.Join(dir, "work/*/outputs/*"))
	case othersBuild:
		return c.said(name, "committed")
	}
	return c.said(name, "committed") && c.hasOpen(name, filepath.Join(dir, "kept")+"/")
}

// winner asks the farm who builds.
func (c *killCell) winner() string {
	r := new(client.Report)
	c.Ask(r, "status", c.build)
	return r.Winner
}

// hasOpen says whether a worker reads a file below a directory.
func (c *killCell) hasOpen(name, below string) bool {
	open, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", c.pids[name]))
	for _, fd := range open {
		if to, err := os.Readlink(fd); err == nil && strings.HasPrefix(to, below) {
			return true
		}
	}
	return false
}

// passed reports whether the worker's log has the event that follows the phase.
func (c *killCell) passed(name string) bool {
	switch c.phase {
	case fetchingImage, fetchingInputs:
		return c.said(name, "command begins")
	case buildingSandbox:
		if !c.said(name, "command begins") {
			return false
		}
		_, runs := c.commands(c.marker)[name]
		return runs || c.said(name, "command ended")
	case commandRuns, validatorsRuns:
		return c.said(name, "command ended")
	case collecting:
		return c.said(name, "committed")
	}
	return c.said(name, "outputs uploaded")
}

// strike kills, and says whether it was in time.
func (c *killCell) strike() bool {
	c.T.Helper()
	switch c.victim {
	case theWorker:
		c.learnNames() // what it leaves is looked for by them
		if c.passed(c.culprit) {
			return false
		}
		c.killWorker(c.culprit)
	case theEngine:
		if !c.killEngine() {
			return false
		}
	default:
		p, runs := c.commands(c.marker)[c.culprit]
		if !runs {
			return false
		}
		pid := p.pid
		if c.victim == theFirst {
			pid = p.first()
		}
		if pid == 0 || syscall.Kill(pid, syscall.SIGKILL) != nil {
			return false
		}
		return true
	}
	return !c.passed(c.culprit)
}

// killEngine kills the program that makes the culprit's sandboxes.
func (c *killCell) killEngine() bool {
	c.T.Helper()
	switch c.kind {
	case "docker":
		if c.passed(c.culprit) {
			return false
		}
		c.engine.kill()
		inTime := !c.passed(c.culprit)
		c.engine.start(c.T)
		return inTime
	case "native":
		return c.killChild(func(program string) bool { return strings.Contains(program, "spawner") })
	}
	return c.killChild(func(program string) bool { return program == "crun" || program == "runc" })
}

// killChild kills the culprit's child of some program, waiting for it as long as the phase lasts.
func (c *killCell) killChild(is func(program string) bool) bool {
	for !c.passed(c.culprit) {
		for _, p := range allProcesses() {
			program, _, _ := strings.Cut(p.command, "\x00")
			if is(filepath.Base(program)) && p.look() && p.parent == c.pids[c.culprit] {
				return syscall.Kill(p.pid, syscall.SIGKILL) == nil
			}
		}
	}
	return false
}

// confirmed checks in the culprit's log that the kill had its effect.
func (c *killCell) confirmed() bool {
	log := c.Log(c.culprit, c.from[c.culprit])
	switch {
	case c.victim == theCommand:
		return log.Says("command ended", "status=signaled")
	case c.victim == theFirst:
		return log.Says("the build failed, trying again", "from outside")
	case c.victim == theEngine && (c.phase == commandRuns || c.phase == validatorsRuns):
		return c.gaveUp() || log.Says("the build failed, trying again", c.build)
	case c.victim == theEngine && c.kind == "oci":
		return log.Says("the build failed, trying again", "starting a container")
	}
	return true
}

// gaveUp reports whether the culprit has given up its assignment in this build because Docker's engine was down.
func (c *killCell) gaveUp() bool {
	const event = "giving up the assignment"
	log := c.Log(c.culprit, c.from[c.culprit])
	return c.kind == "docker" && log.Says(event, c.build) && log.Says(event, "the container engine does not answer")
}

// check says what must have come of the build.
//
// A worker that dies before its commitment is succeeded, or as a validator
// replaced, and only waited for as long as its assignment. One that dies after it has
// done its part: another uploads. An engine or a first process that is killed is
// no fault of the command, which runs again in the same assignment. If Docker's engine
// is still down then, the worker gives the assignment up, and another runs it. A killed command
// is another matter: to the sandbox it ended by a signal, as a command may kill
// itself, so its worker commits to a result that nobody shares. When that is
// found out it builds once more, now rightly, which does not take back what it
// committed to; the panel finds for the others and it pays a fine: who lets
// strangers kill on its machine answers for what it then says. The requester gets
// the right outputs in every case, and pays what the fine leaves of the panel's fees.
func (c *killCell) check(r *client.Report, before *account.LedgerReport, hit bool) {
	c.T.Helper()
	verdict := "agreed"
	if hit && c.victim == theCommand {
		verdict = "judged"
	}
	if r.State != "settled" || r.Verdict != verdict || r.ExitCode != 0 || r.Status != "exited" {
		c.T.Fatalf("the build came to %+v, want it settled and %s", r, verdict)
	}
	if hit && (c.victim == theWorker || c.gaveUp()) {
		seats := r.Winner == c.culprit
		for _, v := range r.Validators {
			seats = seats || v.Worker == c.culprit
		}
		if keeps := c.phase == othersBuild || c.phase == uploadingOutputs; seats != keeps {
			c.T.Errorf("%s was hit; it has a part in the build: %v, want %v: %+v", c.culprit, seats, keeps, r)
		}
	}
	to := c.T.TempDir()
	c.Cli(client.ExitDone, "download", c.build, "-o", to)
	if content, err := os.ReadFile(filepath.Join(to, "out/hello")); string(content) != "hello\n" {
		c.T.Errorf("the requester got %q, %v", content, err)
	}
	c.checkMoney(r, before, hit && c.victim == theCommand)
}
