package client

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/internal/display"
	"gavel/internal/protocol/buildsize"
)

// Recent is one entry in the list that Farm.Recent returns.
type Recent struct {
	Build string `json:"build"`
	// State is the build's current state. Verdict is empty until the build has a verdict.
	State   string `json:"state"`
	Verdict string `json:"verdict"`
	// Stopped is true if the command was ended before its own timeout, because it ran far longer than declared. Only a rate
	// pool (a pool that pays workers by run time) sets such a limit.
	Stopped bool `json:"stopped,omitempty"`
	// ExitCode is the command's exit code, if a result was delivered.
	ExitCode *uint32 `json:"exit_code,omitempty"`
	// Command and Outputs are empty if the farm no longer has them.
	Command []string `json:"command"`
	Outputs []string `json:"outputs"`
	// Overview says how the build ended and how well its result was checked, as on the farm's web pages.
	Overview *display.Overview `json:"overview"`
	// Submitted is an estimate, because it is computed from the farm's clock, which stops while the farm is down.
	Submitted time.Time `json:"-"`
}

// Recent returns up to n of this account's newest builds, newest first. It sees only the builds
// that the farm still lists.
func (f *Farm) Recent(ctx context.Context, n int) ([]*Recent, error) {
	own, err := f.ownBuilds(ctx, n)
	if err != nil {
		return nil, err
	}
	store, err := f.blobs()
	if err != nil {
		return nil, err
	}
	info, err := f.Info(ctx)
	if err != nil {
		return nil, fmt.Errorf("asking for the farm's time: %w", refusal.Plain(err))
	}
	out := []*Recent{}
	for _, b := range own[:min(n, len(own))] {
		r := &Recent{Build: hex.EncodeToString(b.Id), State: b.State, Verdict: b.Verdict, Submitted: submittedAt(b, info.FarmMillis)}
		if r.Stopped = b.Status == buildsize.Stopped; b.Delivered && !r.Stopped {
			r.ExitCode = &b.ExitCode
		}
		facts, err := display.ReadOverview(ctx, storedReader{store}, b)
		if err != nil {
			return nil, err
		}
		r.Overview, r.Command, r.Outputs = facts.Whole(), []string{}, []string{}
		if facts.Action != nil {
			r.Command, r.Outputs = facts.Action.Argv, facts.Action.Outputs
		}
		out = append(out, r)
	}
	return out, nil
}

// overviewOf returns the overview of a build for a display. If the store cannot be read, the overview lacks the build's
// name and command, and how a shift's actions ended.
func (f *Farm) overviewOf(ctx context.Context, b *gavelv1.Build) *display.Overview {
	facts := &display.Facts{Build: b}
	if store, err := f.blobs(); err == nil {
		facts, _ = display.ReadOverview(ctx, storedReader{store}, b)
	}
	return facts.Whole()
}

// ownBuilds returns the n newest builds that this account has submitted or worked on, newest first. A farm of an earlier
// release may give more.
func (f *Farm) ownBuilds(ctx context.Context, n int) ([]*gavelv1.Build, error) {
	list, err := f.Farm().ListBuilds(ctx, &gavelv1.ListBuildsRequest{Limit: ListedBuilds, Own: uint32(min(max(n, 1), ListedBuilds))})
	if err != nil {
		return nil, fmt.Errorf("asking for the farm's builds: %w", refusal.Plain(err))
	}
	me, err := f.self.accountFor(ctx, list.Builds...)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(list.Builds, func(b *gavelv1.Build) bool { return !me.hasPartIn(b) }), nil
}
