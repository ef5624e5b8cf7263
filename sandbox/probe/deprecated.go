// Package probe is the old place of a test kit. It holds aliases of the names that were released here.
//
// Deprecated: the kit is for gavel's own tests, in internal/testkit/probe.
package probe

import (
	"context"
	"io"

	"gavel/internal/testkit/probe"
	"gavel/sandbox"
)

const (
	Broke      = probe.Broke
	Denied     = probe.Denied
	Devices    = probe.Devices
	Exhaustion = probe.Exhaustion
	Files      = probe.Files
	Impossible = probe.Impossible
	Kernel     = probe.Kernel
	Machine    = probe.Machine
	Mounts     = probe.Mounts
	Namespaces = probe.Namespaces
	Network    = probe.Network
	Orphans    = probe.Orphans
	Outputs    = probe.Outputs
	Privileges = probe.Privileges
	ProcSys    = probe.ProcSys
	Processes  = probe.Processes
	Succeeded  = probe.Succeeded
	Writes     = probe.Writes
)

var Categories = probe.Categories

type (
	Category = probe.Category
	Options  = probe.Options
	Outcome  = probe.Outcome
	Planted  = probe.Planted
	Probe    = probe.Probe
	Report   = probe.Report
	Verdict  = probe.Verdict
)

func Attempts(ctx context.Context, program string) ([]string, error) {
	return probe.Attempts(ctx, program)
}

func Build(ctx context.Context, dir string) (program string, err error) { return probe.Build(ctx, dir) }

func Expose() error { return probe.Expose() }

func Plant(dir string) (*Planted, error) { return probe.Plant(dir) }

func Probes() []Probe { return probe.Probes() }

func Run(ctx context.Context, r sandbox.Runner, o Options) (*Report, error) {
	return probe.Run(ctx, r, o)
}

func WriteTable(w io.Writer, reports []*Report) error { return probe.WriteTable(w, reports) }
