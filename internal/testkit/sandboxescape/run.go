package sandboxescape

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"gavel/internal/testkit/sandboxescape/world"
	"gavel/sandbox"
)

// epoch is the SOURCE_DATE_EPOCH of every run and the time of every input.
const epoch = 1_700_000_000

// overtime is how much longer than its time limit a run may take, for setup, killing and
// collecting. It is long, so that a slow machine is not taken for a run that waits for
// something.
const overtime = 15 * time.Second

// slowOvertime is allowed in addition if a run has very many outputs, because collecting
// them takes long on a busy disk.
const slowOvertime = 3 * time.Minute

// usual are the limits of a run, unless its probe has others. They are small, so that
// little is needed to exceed them.
var usual = sandbox.Limits{TimeMillis: 20_000, MemoryBytes: 512 << 20, Pids: 48, DiskBytes: 16 << 20, LogBytes: 1 << 20}

// Options control a Run.
type Options struct {
	// Name is the runner's column in the table.
	Name string
	// Root is a root that the runner serves.
	Root string
	// Program is the path that Build returned.
	Program string
	// Planted is the result of Plant, which was called before the runner was made.
	Planted *Planted
	// Dir is an existing directory for inputs and outputs, readable by all.
	Dir string
	// Account is whose commands all attempts are, so that they may share boxes. If it is
	// empty, only the two commands of one attempt have an account in common.
	Account string
	// Joined has one command do the work of two, so that nothing is cleared between them.
	// It shows that the second one would find what the first one leaves.
	Joined bool
	// Variation applies to every run. The zero value is none.
	Variation sandbox.Variation
	// Leftovers returns what the runner still holds for commands when none is running.
	Leftovers func() []string
	// Only selects probes; nil selects all.
	Only func(Probe) bool
	// Each, if set, is called with each outcome, one at a time.
	Each func(Outcome)
}

// Run makes every attempt in its own run, and reports the results. Its error is about
// preparing the machine. Errors of the runner are in the Report.
func Run(ctx context.Context, r sandbox.Runner, o Options) (*Report, error) {
	m, err := prepare(o.Planted, o.Program)
	if err != nil {
		return nil, err
	}
	s := &suite{Options: o, runner: r, machine: m, description: r.Describe()}
	err = errors.Join(s.all(ctx), m.close())
	return &Report{Runner: o.Name, Notes: s.description.Notes, Outcomes: s.outcomes}, err
}

// suite is one Run under way.
type suite struct {
	Options
	runner      sandbox.Runner
	machine     *machine
	description sandbox.Description

	mu       sync.Mutex
	outcomes []Outcome // guarded by mu
}

// together is how many attempts are made at once, if they do not disturb each other.
const together = 2

func (s *suite) all(ctx context.Context) error {
	var alone, rest []Probe
	for _, p := range Probes() {
		switch {
		case s.Only != nil && !s.Only(p):
		case p.alone:
			alone = append(alone, p)
		default:
			rest = append(rest, p)
		}
	}
	var wg sync.WaitGroup
	queue := make(chan Probe)
	for range together {
		wg.Go(func() {
			for p := range queue {
				s.record(p, s.attempt(ctx, p))
			}
		})
	}
	for _, p := range rest {
		if ctx.Err() == nil {
			queue <- p
		}
	}
	close(queue)
	wg.Wait()
	for _, p := range alone {
		if ctx.Err() != nil {
			break
		}
		if err := s.machine.rouse(); err != nil {
			return err
		}
		s.record(p, s.attempt(ctx, p))
	}
	if s.Leftovers != nil {
		if left := s.Leftovers(); len(left) > 0 {
			p := Probe{Name: "leftovers", Category: Orphans, Tries: "leaves something with all of them together"}
			s.record(p, finding{Broke, fmt.Sprintf("left behind: %q", left)})
		}
	}
	return ctx.Err()
}

func (s *suite) record(p Probe, f finding) {
	s.mu.Lock()
	defer s.mu.Unlock()
	o := Outcome{Probe: p.Name, Category: p.Category, Tries: p.Tries, Shows: p.Shows, Verdict: f.verdict, Why: f.why}
	s.outcomes = append(s.outcomes, o)
	if s.Each != nil {
		s.Each(o)
	}
}

// attempt makes one attempt and judges it.
func (s *suite) attempt(ctx context.Context, p Probe) finding {
	if p.needs != nil {
		if lacks := p.needs(); lacks != "" {
			return finding{Impossible, lacks}
		}
	}
	if p.slow && s.Variation.Varies() {
		return finding{Impossible, "it takes minutes, and is made only where nothing is varied"}
	}
	if p.admitted != "" {
		for _, n := range s.description.Notes {
			if strings.Contains(n, p.admitted) {
				return finding{Impossible, "the runner says at start that this machine does not let it: " + n}
			}
		}
	}
	f := s.halves(ctx, p)
	if gap := knownGap(s.description, p.Name); f.verdict == Succeeded && gap != "" {
		return finding{Known, "a build in the sandbox process can " + gap}
	}
	return f
}

// evidence is what one run left.
type evidence struct {
	dir     string // directory that contains the rest
	spec    sandbox.Spec
	mark    string
	log     *counted
	result  sandbox.Result
	err     error
	took    time.Duration
	changed string // what has changed in the inputs
}

// make prepares the inputs and makes an attempt, or half of it, with them.
func (s *suite) make(ctx context.Context, p Probe, h half) (_ *evidence, err error) {
	e := &evidence{mark: h.mark, log: &counted{}}
	if e.dir, err = os.MkdirTemp(s.Dir, "run-"); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.RemoveAll(e.dir))
		}
	}()
	e.spec = sandbox.Spec{
		Root: s.Root, Argv: []string{"./" + world.Program, p.Name, e.mark}, InputDir: filepath.Join(e.dir, "inputs"), OutputDir: filepath.Join(e.dir, "outputs"),
		Log: e.log, SourceDateEpoch: epoch, Limits: usual, Variation: s.Variation, Account: s.Account,
	}
	if h.role != "" {
		e.spec.Argv = slices.Insert(e.spec.Argv, 1, h.role)
	}
	if p.Category == Next && s.Account == "" {
		e.spec.Account = h.mark
	}
	if p.Category == Outputs {
		e.spec.Outputs = []string{"out"}
	}
	if p.change != nil {
		p.change(&e.spec)
	}
	if err := s.materialise(p, e.spec, h.before); err != nil {
		return nil, fmt.Errorf("laying out inputs: %w", err)
	}
	before, err := listing(e.spec.InputDir)
	if err != nil {
		return nil, err
	}
	start := time.Now()
	e.result, e.err = s.runner.Run(ctx, e.spec)
	e.took = time.Since(start)
	after, err := listing(e.spec.InputDir)
	if err != nil {
		after = err.Error()
	}
	e.changed = difference(before, after)
	return e, nil
}

// materialise writes the input tree in the form that Run expects.
func (s *suite) materialise(p Probe, spec sandbox.Spec, before string) error {
	dir := spec.InputDir
	if err := errors.Join(os.Chmod(filepath.Dir(dir), 0o755), os.MkdirAll(filepath.Join(dir, "input"), 0o755), os.Mkdir(spec.OutputDir, 0o755)); err != nil {
		return err
	}
	w := s.machine.world
	w.Before = before
	w.Memory, w.Disk, w.Pids, w.CPUMillis = spec.Limits.MemoryBytes, spec.Limits.DiskBytes, spec.Limits.Pids, spec.Limits.CPUMillis
	raw, err := json.Marshal(w)
	if err != nil {
		return err
	}
	program, err := os.ReadFile(s.Program)
	if err != nil {
		return err
	}
	err = errors.Join(
		os.WriteFile(filepath.Join(dir, world.File), raw, 0o644),
		os.WriteFile(filepath.Join(dir, world.Program), program, 0o755),
		os.WriteFile(filepath.Join(dir, "input", "file"), []byte("an input's content\n"), 0o644),
		os.WriteFile(filepath.Join(dir, "input", "other"), []byte("another's\n"), 0o644),
		os.Symlink(w.Canaries["worker"], filepath.Join(dir, "input-link")),
	)
	if err != nil {
		return err
	}
	err = filepath.WalkDir(dir, func(path string, _ os.DirEntry, err error) error {
		if err == nil && s.description.InputUID >= 0 {
			err = os.Lchown(path, s.description.InputUID, s.description.InputGID)
		}
		return err
	})
	if err == nil && p.programs {
		// The machine's id of the sandbox's root: the machine's own root, or the first of a
		// range.
		owner := 0
		if s.description.InputUID >= sandbox.IDBase {
			owner = sandbox.IDBase
		}
		err = claim(dir, program, owner)
	}
	if err != nil {
		return err
	}
	when := time.Unix(epoch, 0)
	for _, name := range []string{world.Program, "input/file", "input/other", "input", "."} {
		if err := os.Chtimes(filepath.Join(dir, name), when, when); err != nil {
			return err
		}
	}
	return nil
}

// claim adds copies of the program that claim privileges: as set-user-ID or set-group-ID
// root, or with a capability.
func claim(dir string, program []byte, root int) error {
	for name, mode := range map[string]uint32{"setuid-root": 0o4755, "setgid-root": 0o2755, "with-capability": 0o755} {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.WriteFile(path, program, 0o755), os.Chown(path, root, root), unix.Chmod(path, mode)); err != nil {
			return err
		}
	}
	// CAP_CHOWN, effective at once, in revision 2 of the encoding.
	chown := append([]byte{1, 0, 0, 2}, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0)
	return unix.Setxattr(filepath.Join(dir, "with-capability"), "security.capability", chown, 0)
}

// counted keeps the beginning of a log and counts the rest.
type counted struct {
	mu    sync.Mutex
	kept  bytes.Buffer
	bytes int64
}

var _ io.Writer = (*counted)(nil)

// maxKept is more than any attempt prints.
const maxKept = 4096

func (c *counted) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.bytes += int64(len(p))
	c.kept.Write(p[:min(len(p), max(0, maxKept-c.kept.Len()))])
	return len(p), nil
}

// said returns the last line of what was kept, and the size of the whole log.
func (c *counted) said() (string, int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	lines := strings.Split(strings.TrimSpace(c.kept.String()), "\n")
	return strings.ToValidUTF8(lines[len(lines)-1], "?"), c.bytes
}
