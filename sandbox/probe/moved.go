// Package probe is the old place of the test kit lab/kit/probe. It holds aliases of the
// names that moved and no code of its own. It keeps every name that it had, so that
// tests written for it still compile.
//
// Deprecated: use gavel/lab/kit/probe.
package probe

import (
	"context"
	"io"

	"gavel/internal/testkit/probe"
	"gavel/sandbox"
)

// Deprecated: use those of gavel/lab/kit/probe.
const (
	Mounts     = probe.Mounts
	ProcSys    = probe.ProcSys
	Devices    = probe.Devices
	Processes  = probe.Processes
	Network    = probe.Network
	Files      = probe.Files
	Privileges = probe.Privileges
	Namespaces = probe.Namespaces
	Kernel     = probe.Kernel
	Machine    = probe.Machine
	Writes     = probe.Writes
	Outputs    = probe.Outputs
	Exhaustion = probe.Exhaustion
	Orphans    = probe.Orphans
	Denied     = probe.Denied
	Succeeded  = probe.Succeeded
	Impossible = probe.Impossible
	Broke      = probe.Broke
)

// Categories lists all categories.
//
// Deprecated: use probe.Categories of gavel/lab/kit.
var Categories = probe.Categories

// Deprecated: use those of gavel/lab/kit/probe.
type (
	Category = probe.Category
	Options  = probe.Options
	Outcome  = probe.Outcome
	Planted  = probe.Planted
	Probe    = probe.Probe
	Report   = probe.Report
	Verdict  = probe.Verdict
)

// Attempts asks the program which attempts it knows.
//
// Deprecated: use probe.Attempts of gavel/lab/kit.
func Attempts(ctx context.Context, program string) ([]string, error) {
	return probe.Attempts(ctx, program)
}

// Build makes the program that runs inside, in dir.
//
// Deprecated: use probe.Build of gavel/lab/kit.
func Build(ctx context.Context, dir string) (program string, err error) {
	return probe.Build(ctx, dir)
}

// Expose starts this program again with the secret in its environment.
//
// Deprecated: use probe.Expose of gavel/lab/kit.
func Expose() error { return probe.Expose() }

// WriteTable prints the counts of every category and runner.
//
// Deprecated: use probe.WriteTable of gavel/lab/kit.
func WriteTable(w io.Writer, reports []*Report) error { return probe.WriteTable(w, reports) }

// Plant puts a secret into files where a worker would keep its keys.
//
// Deprecated: use probe.Plant of gavel/lab/kit.
func Plant(dir string) (*Planted, error) { return probe.Plant(dir) }

// Probes lists every probe there is, by category.
//
// Deprecated: use probe.Probes of gavel/lab/kit.
func Probes() []Probe { return probe.Probes() }

// Run makes every attempt, one run each, and reports how each went.
//
// Deprecated: use probe.Run of gavel/lab/kit.
func Run(ctx context.Context, r sandbox.Runner, o Options) (*Report, error) {
	return probe.Run(ctx, r, o)
}
