//go:build linux

// Package doctor implements gavel doctor, which reports how well this machine isolates builds. It starts a sandbox
// exactly as a worker does, instead of guessing from the system's settings. It changes no setting.
package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/base/userinput"
	"gavel/internal/base/userns"
	"gavel/internal/installedtools"
	"gavel/internal/node/diskprobe"
	"gavel/internal/protocol/trialfarm"
	"gavel/raftfsm/build"
	"gavel/sandbox"
	"gavel/worker/engine"
)

// The levels of isolation.
const (
	full   = "full"
	weaker = "weaker"
	none   = "none"
)

// Kinds lists the sandboxes that gavel doctor can test: the fully isolating ones, and the weak sandbox "process".
var Kinds = append(slices.Clone(engine.Kinds), trialfarm.Sandbox)

// report is the output of gavel doctor --json.
type report struct {
	Machine   machine  `json:"machine"`
	Sandbox   string   `json:"sandbox"`
	Isolation string   `json:"isolation"`
	Profiles  []string `json:"profiles"`           // the sandbox profiles that the machine gives
	Problems  []string `json:"problems"`           // why the isolation is not full
	Changes   []string `json:"changes"`            // what to change, beyond what the problems say
	Notes     []string `json:"notes"`              // differences that do not weaken the isolation
	Tools     string   `json:"tools,omitempty"`    // the class of tools, if the sandbox shows the machine's own
	Work      string   `json:"work,omitempty"`     // which builds the machine gets
	Runs      []string `json:"runs"`               // the machine's tools that ran in the sandbox
	Fallback  string   `json:"fallback,omitempty"` // what serves where this sandbox does not start

	cause        string // why the sandbox does not start, in short
	noShell      bool
	toolFailures []string // those of Problems and Notes that are about tools
}

// Command returns the command gavel doctor.
func Command() *cobra.Command {
	var config engine.RunnerConfig
	c := connect.Command(&cobra.Command{
		Use:   "doctor",
		Short: "say how well this machine isolates builds, and what to change",
		Long: `Starts a sandbox as a worker would, and runs a shell and your usual tools in it.
It says which isolation it reaches and what to change. It needs no farm. With
--farm it also says whether enough of the farm's workers have this machine's
tools for it to get builds without an image.

  gavel doctor
  gavel doctor --farm gavel-worker
  systemd-run --scope -p Delegate=yes gavel doctor
  kubectl exec POD -- gavel doctor

The answer depends on the user, the cgroup and the container, so run it where
and as the worker runs. The second line has the cgroups of gavel's units.

  full     builds have users of their own, and the kernel enforces their limits
  weaker   builds are isolated, but something that it names is missing
  none     no sandbox starts, so a worker does not either. gavel demo and a new
           farm of gavel up then use the weaker sandbox process

The exit status is 1 if no sandbox starts, and otherwise 0.`,
		Args: cli.Wants(),
	}, connect.Observer, "print JSON", func(ctx context.Context, call *connect.Call) error {
		if config.Kind = userinput.Word(config.Kind); !slices.Contains(Kinds, config.Kind) {
			return cli.Usage("--sandbox is %q, want one of %s%s", config.Kind, strings.Join(Kinds, ", "), userinput.Meant(config.Kind, Kinds))
		}
		if config.Runtime != "" && engine.ShowsTools(config.Kind) {
			return cli.Usage("--runtime is for --sandbox docker or oci")
		}
		var farm *client.Farm
		var err error
		if call.Command.Flags().Changed("farm") {
			if farm, err = call.Connect(ctx); err != nil {
				return err
			}
		}
		fault := (&diskprobe.Probe{Dir: config.Dir, Spare: diskprobe.WorkerSpare}).Check()
		r, err := examine(ctx, config)
		if err != nil {
			return errors.Join(err, fault)
		}
		if fault != nil {
			r.Notes = append(r.Notes, fault.Error()+". A worker with its directory on that disk takes no work")
		}
		unknown := errors.Join(r.tryFallback(ctx, config.Dir), r.predictWork(ctx, farm))
		if call.JSON {
			err = call.Term.JSON(r)
		} else {
			r.print(call.Term)
		}
		if err == nil && r.Isolation == none {
			return &cli.Exit{Code: client.ExitFailed}
		}
		return cmp.Or(err, unknown)
	})
	f := c.Flags()
	f.StringVar(&config.Kind, "sandbox", engine.Native, "the `KIND` of sandbox to try: native, docker, oci or process")
	f.StringVar(&config.Runtime, "runtime", "", "the OCI `RUNTIME` for docker or oci, such as crun or runc")
	f.StringVar(&config.Dir, "dir", os.TempDir(), "a `DIR` for temporary files, best on the disk of the worker's directory")
	return c
}

// tryFallback tests the weak sandbox "process" if the native sandbox does not start, and adds the outcome to the
// report.
func (r *report) tryFallback(ctx context.Context, dir string) error {
	if r.Sandbox != engine.Native || r.Isolation != none {
		return nil
	}
	weak, err := examine(ctx, engine.RunnerConfig{Kind: trialfarm.Sandbox, Dir: dir})
	if err != nil {
		return err
	}
	r.Fallback = "gavel demo and a new farm of gavel up use " + weakness
	if weak.Isolation == none {
		r.Fallback = "none, because " + weak.failure()
	}
	return nil
}

// predictWork adds to the report the machine's tool class, which identifies its installed tools, and the kinds of builds
// that it would get. f may be nil.
func (r *report) predictWork(ctx context.Context, f *client.Farm) error {
	switch {
	case r.Isolation == none, r.Sandbox == trialfarm.Sandbox && r.noShell:
		return nil
	case r.Sandbox == trialfarm.Sandbox:
		r.Work = "only your own builds, on a farm of gavel up or gavel demo"
		return nil
	case r.Sandbox != engine.Native || r.noShell:
		r.Work = "only builds with an image, because this sandbox does not show the machine's tools"
		return nil
	}
	class, err := engine.Fingerprint(ctx, r.Sandbox, true)
	r.Tools = build.ToolClass(class)
	if err != nil || f == nil {
		r.Work = "builds without an image need enough workers with these tools: gavel doctor --farm DIR counts them"
		return err
	}
	self, _ := f.Account(ctx) // without an account the machine counts as a newcomer
	r.Work, err = installedtools.Foretell(ctx, f, client.Worker{ID: fmt.Sprintf("%x", self), Class: class})
	return err
}

// judge returns the report for a sandbox with the description d. failure is the error with which the sandbox failed to
// start, or nil.
func judge(m machine, d sandbox.Description, failure error) *report {
	r := &report{Machine: m, Sandbox: d.Name, Isolation: full, Problems: []string{}, Changes: []string{}, Notes: []string{}, Runs: []string{}, Profiles: []string{}}
	for _, p := range d.Profiles {
		r.Profiles = append(r.Profiles, p.String())
	}
	for _, note := range d.Notes {
		if sandbox.HarmlessNote(note) {
			r.Notes = append(r.Notes, note)
		} else {
			r.Problems = append(r.Problems, note)
		}
	}
	if known, ok := errors.AsType[*userns.Error](failure); ok {
		failure, r.Changes = known.Err, append(r.Changes, known.Change)
	}
	if failure != nil {
		r.Isolation, r.Problems = none, append(r.Problems, failure.Error())
		r.cause = strings.ReplaceAll(failure.Error(), "\n", "; ")
		if errors.Is(failure, userns.ErrRefused) { // the change says the rest
			r.cause = userns.ErrRefused.Error()
		}
		return r
	}
	if len(r.Problems) > 0 && d.Name == engine.Native {
		r.Changes = append(r.Changes, m.changes()...)
	}
	if d.Name == engine.Native && d.InputUID < 0 {
		r.Problems = append(r.Problems, "builds run as the worker's own user, so only namespaces keep them from its key")
		r.Changes = append(r.Changes, "run the worker as the machine's root, as the unit gavel-worker@NAME does")
	}
	if len(r.Problems) > 0 {
		r.Isolation = weaker
	}
	return r
}

func (r *report) print(term *cli.Terminal) {
	term.Print("machine    %s", r.Machine.String())
	term.Print("isolation  %s, with the sandbox %s", r.Isolation, r.Sandbox)
	for _, part := range []struct {
		label string
		lines []string
	}{
		{"profiles", slices.Collect(strings.Lines(strings.Join(r.Profiles, " ")))},
		{"problem", r.Problems}, {"change", r.Changes}, {"fallback", slices.Collect(strings.Lines(r.Fallback))}, {"note", r.Notes},
		{"runs", slices.Collect(strings.Lines(strings.Join(r.Runs, " ")))}, {"tools", strings.Fields(r.Tools)}, {"work", slices.Collect(strings.Lines(r.Work))},
	} {
		for _, line := range part.lines {
			term.Print("%-10s %s", part.label, strings.ReplaceAll(line, "\n", "; "))
		}
	}
}
