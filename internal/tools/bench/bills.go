package main

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
)

// report is what gavel status --json says about the cost of a build.
type report struct {
	Bill *struct {
		CPUMillis   int64 `json:"cpu_millis"`
		FixedMillis int64 `json:"fixed_millis"`
		Total       int64
		Lines       []struct {
			Rate         int64
			WorkedMillis int64 `json:"worked_millis"`
			PaidMillis   int64 `json:"paid_millis"`
		}
	}
}

// bills returns what an account paid for its builds that are not in seen yet, and what the times of their runs are
// worth at the rates of those who ran them, both in credits. It adds the builds to seen, and without sum does no more.
// needs, unless 0, is the processor time of one run of all actions. The fixed parts are then left out, and the
// worth is that of three such runs at the mean rate.
func (d door) bills(ctx context.Context, account string, seen map[string]bool, sum bool, needs float64) (paid, worked float64, err error) {
	ctx, cancel := context.WithTimeout(ctx, stepLimit)
	defer cancel()
	var list []struct{ Build, Requester string }
	if err := d.ask(ctx, &list, "builds", "--limit", "4096"); err != nil {
		return 0, 0, err
	}
	var fixed, forTime, seconds float64
	for _, b := range list {
		if b.Requester != account || seen[b.Build] {
			continue
		}
		seen[b.Build] = true
		if !sum {
			continue
		}
		var r report
		if err := d.ask(ctx, &r, "status", b.Build); err != nil {
			return 0, 0, err
		}
		if r.Bill == nil {
			return 0, 0, fmt.Errorf("build %s has no bill: it has not settled, or its pool does not pay by time", b.Build)
		}
		paid += float64(r.Bill.Total) / 1e6
		for _, l := range r.Bill.Lines {
			cores := float64(r.Bill.CPUMillis) / 1e3
			aMilli := float64(l.Rate) / 1e6 * cores / 1e3
			worked += aMilli * float64(l.WorkedMillis)
			fixed += aMilli * float64(r.Bill.FixedMillis)
			forTime += aMilli * float64(l.PaidMillis)
			seconds += cores * float64(l.PaidMillis) / 1e3
		}
	}
	if needs > 0 && sum {
		return paid - fixed, 3 * needs * forTime / seconds, nil
	}
	return paid, worked, nil
}

// compilerSeconds compiles the workspace's C files one after the other, and returns the processor time of that.
func compilerSeconds(ctx context.Context, dir string) (float64, error) {
	c := command(ctx, "sh", "-c", `for f in f*.c; do cc -O2 -c $f -o /dev/null || exit; done`)
	c.Dir = dir
	if _, err := output(c); err != nil {
		return 0, err
	}
	return (c.ProcessState.UserTime() + c.ProcessState.SystemTime()).Seconds(), nil
}

// ask runs a command with --json, and decodes what it prints.
func (d door) ask(ctx context.Context, into any, args ...string) error {
	text, err := output(d.command(ctx, append(args, "--json")...))
	if err != nil {
		return err
	}
	return json.NewDecoder(strings.NewReader(text)).Decode(into)
}
