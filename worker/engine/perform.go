package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"gavel/api/action"
	"gavel/internal/protocol/sideoutputs"
	"gavel/raftfsm/build"
	"gavel/sandbox"
)

// Performed is the result of running an action's command.
type Performed struct {
	sandbox.Result
	Manifest *build.Manifest
	// Notes are gavel's remarks about the run.
	Notes []string
	Took  time.Duration
	// Run holds the side outputs. It is the zero value if Perform was called without a spool.
	Run sideoutputs.Run
}

// Perform runs an action and reads its result. An action with side outputs needs a spool, a directory that receives stdout,
// stderr and the output files that workers do not compare.
func Perform(ctx context.Context, runner sandbox.Runner, a *action.Action, spec sandbox.Spec, spool sideoutputs.Spool) (*Performed, error) {
	stdout, stderr := spool.Writer(), spool.Writer()
	if spool != "" {
		spec.Stdout, spec.Stderr = stdout, stderr
	}
	p, begun := new(Performed), time.Now()
	var errs [3]error
	p.Result, errs[0] = Run(ctx, runner, spec)
	p.Took = time.Since(begun)
	p.Run.Stdout, errs[1] = stdout.Close()
	p.Run.Stderr, errs[2] = stderr.Close()
	if err := errors.Join(errs[:]...); err != nil {
		return nil, err
	}
	if err := p.read(ctx, a, spec, spool); err != nil {
		return nil, err
	}
	return p, nil
}

// read sets the manifest, the notes and the side outputs after the command has ended.
func (p *Performed) read(ctx context.Context, a *action.Action, spec sandbox.Spec, spool sideoutputs.Spool) (err error) {
	var note string
	if p.Manifest, note, err = Manifest(ctx, p.Result, spec.OutputDir, Compared(a)); err != nil {
		return err
	}
	kept := a.NotCompared()
	if p.Manifest.Status == build.StatusTimeout {
		kept = spec.Outputs
	}
	var notKept string
	if spool != "" && len(kept) > 0 {
		if p.Run.Files, notKept, err = reports(ctx, spec.OutputDir, kept); err != nil {
			return err
		}
	}
	p.Notes = slices.DeleteFunc(append([]string{p.Detail, note, notKept}, Untouched(p.Result)...), func(n string) bool { return n == "" })
	if spool == "" {
		return nil
	}
	if p.Run.Stdout.Cut || p.Run.Stderr.Cut {
		p.Notes = append(p.Notes, fmt.Sprintf("the command reached the limit of %d MiB for stdout or stderr. This limit cannot be raised: make the command write to an output file", sideoutputs.MaxStreamBytes>>20))
	}
	p.Run.TookMillis = uint64(max(1, p.Took.Milliseconds()))
	if p.Run.Remarks, err = spool.Put(p.Remarks()); err != nil {
		return err
	}
	return spool.TakeFiles(spec.OutputDir, p.Run.Files)
}

// reports returns the output files that workers do not compare. It skips each declared output that cannot be stored, so a test keeps its test.xml
// even if another of its outputs is refused. note says why an output was refused.
func reports(ctx context.Context, dir string, declared []string) (files []build.Output, note string, err error) {
	if files, note, err = annexFiles(ctx, dir, declared); err != nil || note == "" {
		return files, note, err
	}
	var good []string
	for _, output := range declared {
		if _, refused, err := annexFiles(ctx, dir, []string{output}); err != nil {
			return nil, "", err
		} else if refused == "" {
			good = append(good, output)
		}
	}
	files, _, err = annexFiles(ctx, dir, good) // returns no files if their total is over the limit
	return files, note, err
}

// annexFiles is like Files, for side outputs. It also applies sideoutputs.CheckFiles, which refuses symlinks that could lead out of the build.
func annexFiles(ctx context.Context, dir string, declared []string) (files []build.Output, note string, err error) {
	if files, note, err = Files(ctx, dir, declared); err != nil {
		return nil, "", err
	}
	if err := sideoutputs.CheckFiles(files); err != nil {
		return nil, fmt.Sprintf(notStored, err), nil
	}
	return files, note, nil
}

// Remarks returns the notes as lines of a log.
func (p *Performed) Remarks() (text []byte) {
	for _, n := range p.Notes {
		text = fmt.Appendf(text, "gavel: %s\n", n)
	}
	return text
}

// Compared returns the declared outputs that workers compare. A test's outputs are never compared.
func Compared(a *action.Action) []string {
	if a.Test {
		return nil
	}
	return a.Outputs
}
