package ui

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/internal/display"
	"gavel/internal/display/words"
	"gavel/raftfsm/escrow"
)

// BuildCell is a row of a list of builds. Account, Pool and Worker may be empty.
type BuildCell struct {
	*display.Overview
	ID                    string
	Account, Pool, Worker string
	// Submitted is when the build was submitted. It gives the age of a build that has no result, and therefore no date.
	Submitted time.Time
}

// BuildCells returns the list of gavel status and gavel builds for a terminal.
func BuildCells(builds []BuildCell) *Table {
	t := &Table{Columns: []Column{
		{Title: "build"}, {Title: "outcome"}, {Title: "trust"}, {Title: "age", Right: true}, {Title: "account"},
		{Title: "time", Right: true, Optional: true}, {Title: "cost", Right: true, Optional: true},
		{Title: "worker", Optional: true}, {Title: "pool", Optional: true}, {Title: "name and command", Cut: true},
	}}
	for _, b := range builds {
		took, cost := "", ""
		if b.TotalMillis > 0 {
			took = lasting(time.Duration(b.TotalMillis) * time.Millisecond)
		}
		if b.Cost != nil {
			cost = escrow.Credits(*b.Cost).String()
		}
		t.Row(b.ID[:min(len(b.ID), client.MinBuildPrefix)], b.outcome(), b.Badge(), Age(cmp.Or(b.Date, b.Submitted)), b.Account,
			took, cost, b.Worker, b.Pool, b.nameAndCommand())
	}
	return t
}

// nameAndCommand returns a build's name and its command line. A build without outputs is named after its command, so only the
// command line is returned for it.
func (b *BuildCell) nameAndCommand() string {
	if len(b.Command) > 0 && b.Title() != "" && b.Title() != b.Command[0] {
		return b.Title() + ": " + b.Line()
	}
	return cmp.Or(b.Line(), b.Title(), "(not readable)")
}

// namesTimeout bounds the wait for names, which a list can do without.
const namesTimeout = 3 * time.Second

// NameCell asks the farm for the Bazel targets and job names of the builds, and sets them as the builds' names. A build
// keeps its name if the farm gives this caller none.
func NameCell(ctx context.Context, f *client.Farm, builds []BuildCell) {
	ctx, cancel := context.WithTimeout(ctx, namesTimeout)
	defer cancel()
	for some := range slices.Chunk(builds, client.ListedBuilds) {
		ids := make([][]byte, len(some))
		for i, b := range some {
			ids[i], _ = hex.DecodeString(b.ID) // the farm gave it
		}
		// A worker, or a farm of an earlier release, tells no names.
		names, _ := gavelv1.NewInvocationsClient(f.CASConn()).Names(ctx, &gavelv1.NamesRequest{Builds: ids})
		for i, b := range some {
			b.Call(names.GetNotes(), ids[i], -1)
		}
	}
}

func (b *BuildCell) outcome() Cell {
	c := Cell{Text: string(b.Shown())}
	switch b.Outcome {
	case display.Passed:
		c.Colour = cli.Green
	case display.Failed:
		c.Colour = cli.Red
	case display.Running:
		c.Colour = cli.Yellow
	}
	return c
}

func lasting(d time.Duration) string {
	if d < time.Minute {
		return fmt.Sprintf("%.1fs", d.Seconds())
	}
	return words.Lasting(d.Round(time.Second))
}
