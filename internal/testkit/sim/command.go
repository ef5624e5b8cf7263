package sim

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"time"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/base/retry"
	"gavel/internal/protocol/sideoutputs"
	"gavel/raftfsm/build"
)

// command is what a simulated command does. Its arguments say it all, so that whoever sends an
// action knows what honest workers make of it.
type command struct {
	program string
	name    string
	takes   time.Duration // 0 is as long as the worker likes
	code    int           // that it exits with
	prints  int           // bytes
}

func (c command) argv() []string {
	return []string{c.program, c.name, c.takes.String(), strconv.Itoa(c.code), strconv.Itoa(c.prints)}
}

func commandOf(argv []string) (c command, err error) {
	if len(argv) != 5 {
		return c, fmt.Errorf("%q is no simulated command", argv)
	}
	c.program, c.name = argv[0], argv[1]
	if c.takes, err = time.ParseDuration(argv[2]); err == nil {
		c.code, err = strconv.Atoi(argv[3])
	}
	if err == nil {
		c.prints, err = strconv.Atoi(argv[4])
	}
	return c, err
}

// output is the content of the one file that it writes.
func (c command) output() []byte { return fmt.Appendf(nil, "the result of %s %s", c.program, c.name) }

// text is what it prints.
func (c command) text() []byte {
	line := fmt.Appendf(nil, "%s says %s\n", c.program, c.name)
	return bytes.Repeat(line, c.prints/len(line)+1)[:c.prints]
}

// manifest is the result if the output has the given content.
func (c command) manifest(output []byte) *build.Manifest {
	return &build.Manifest{Status: build.StatusExited, ExitCode: uint32(c.code), Outputs: []build.Output{{
		Path: "out", Type: build.OutputFile, Digest: sha256.Sum256(output), Size: uint64(len(output)),
	}}}
}

// anHour is what the longest action takes. An hour of an idle farm takes a minute of real time, so
// the hour is over when the faults are.
const anHour = time.Hour

// work waits for as long as a command takes.
func (h *hands) work(ctx context.Context, d time.Duration) bool {
	if d < anHour {
		return retry.Pause(ctx, d)
	}
	return retry.PauseOr(ctx, d, h.farm.hour)
}

// carryOut executes an action, or the actions of a shift, as real workers do: it puts the result,
// the runs and the contents of all outputs into p. Validators are up to three times slower than builders.
func (h *hands) carryOut(ctx context.Context, l *gavelv1.Lease, a *action.Action, p *product) error {
	h.mu.Lock()
	likes, slower := time.Duration(100+h.random.IntN(1500))*time.Millisecond, time.Duration(1)
	if !l.Builder {
		slower += time.Duration(h.random.IntN(3))
	}
	h.mu.Unlock()
	if a.Rows() > 0 {
		return h.shift(ctx, a, slower, h.openLog(l), p)
	}
	c, err := commandOf(a.Argv)
	if err != nil {
		return err
	}
	var log *logFile // of orders nobody reads it
	if c.prints > 0 {
		log = h.openLog(l)
	}
	takes := c.takes * slower
	if takes == 0 {
		takes = likes
	}
	if !h.work(ctx, takes) {
		return ctx.Err()
	}
	log.write(c.text())
	log.end()
	out := c.output()
	if h.forges {
		out = append(out, " by "+h.name...)
	}
	p.manifest, p.contents = c.manifest(out), [][]byte{out}
	p.actions, p.results = []*action.Action{a}, []*build.Manifest{p.manifest}
	p.annex.Runs = []sideoutputs.Run{p.run(a, c, takes)}
	return nil
}

// run returns what a command leaves in an annex, and adds its text to the contents if the action asks for an annex.
func (p *product) run(a *action.Action, c command, took time.Duration) sideoutputs.Run {
	if a.Annexed && c.prints > 0 {
		p.contents = append(p.contents, c.text())
	}
	return sideoutputs.Run{Stdout: sideoutputs.Stream{Plain: sideoutputs.BlobOf(cas.Of(c.text()))}, TookMillis: uint64(max(1, took.Milliseconds()))}
}

func (h *hands) shift(ctx context.Context, a *action.Action, slower time.Duration, log *logFile, p *product) error {
	rows, err := a.ReadRows(func(d cas.Digest) ([]byte, error) { return h.read(ctx, d) })
	if err != nil {
		return err
	}
	p.actions, p.annex.Runs = rows, make([]sideoutputs.Run, len(rows))
	var contents [][]byte
	for i, r := range rows {
		c, err := commandOf(r.Argv)
		if err != nil {
			return err
		}
		took := min(c.takes*slower, action.RowMillis*time.Millisecond)
		if !retry.Pause(ctx, took) {
			return ctx.Err()
		}
		log.write((&action.RowLog{Took: took, Text: c.text()}).Append(nil, i))
		p.annex.Runs[i] = p.run(r, c, took)
		if took == action.RowMillis*time.Millisecond {
			log.end()
			p.manifest, p.results, p.annex.Runs[i].EndedShift = &build.Manifest{Status: build.StatusTimeout}, sideoutputs.Failed(len(rows)), true
			return nil
		}
		out := c.output()
		p.results, contents = append(p.results, c.manifest(out)), append(contents, out)
	}
	log.end()
	m, ends, err := action.Joined(p.results)
	p.manifest, p.contents, p.joined = m, slices.Concat([][]byte{ends}, contents, p.contents), true
	return err
}
