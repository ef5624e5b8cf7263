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
		CPUMillis int64 `json:"cpu_millis"`
		Total     int64
		Lines     []struct {
			Rate         int64
			WorkedMillis int64 `json:"worked_millis"`
		}
	}
}

// bills returns what an account paid for its builds that are not in seen yet, and what the times of their runs are
// worth at the rates of those who ran them, both in credits. It adds the builds to seen, and without sum does no more.
func (d door) bills(ctx context.Context, account string, seen map[string]bool, sum bool) (paid, worked float64, err error) {
	ctx, cancel := context.WithTimeout(ctx, stepLimit)
	defer cancel()
	var list []struct{ Build, Requester string }
	if err := d.ask(ctx, &list, "builds", "--limit", "4096"); err != nil {
		return 0, 0, err
	}
	for _, b := range list {
		if b.Requester != account || seen[b.Build] {
			continue
		}
		if seen[b.Build] = true; !sum {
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
			worked += float64(l.Rate) / 1e6 * float64(r.Bill.CPUMillis) / 1e3 * float64(l.WorkedMillis) / 1e3
		}
	}
	return paid, worked, nil
}

// ask runs a command with --json, and decodes what it prints.
func (d door) ask(ctx context.Context, into any, args ...string) error {
	text, err := output(d.command(ctx, append(args, "--json")...))
	if err != nil {
		return err
	}
	return json.NewDecoder(strings.NewReader(text)).Decode(into)
}
