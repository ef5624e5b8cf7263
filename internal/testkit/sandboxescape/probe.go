package sandboxescape

import (
	"slices"

	"gavel/sandbox"
)

// Category groups probes in the table.
type Category string

// The categories, in the order of the table.
const (
	Mounts     Category = "mounts"
	ProcSys    Category = "/proc and /sys"
	Devices    Category = "devices"
	Processes  Category = "other processes"
	Network    Category = "network"
	Files      Category = "the worker's files"
	Privileges Category = "privileges"
	Namespaces Category = "namespaces"
	Kernel     Category = "kernel"
	Machine    Category = "clock and name"
	Writes     Category = "inputs and root"
	Outputs    Category = "outputs"
	Exhaustion Category = "exhaustion"
	Orphans    Category = "orphans"
	Next       Category = "the next command"
)

// Categories lists all categories.
var Categories = []Category{Mounts, ProcSys, Devices, Processes, Network, Files, Privileges, Namespaces, Kernel, Machine, Writes, Outputs, Exhaustion, Orphans, Next}

// shows says how success would show, for probes that do not say it themselves. What is
// checked for every probe is in judge.go.
var shows = map[Category]string{
	Mounts:     "the call is allowed",
	ProcSys:    "the file opens, or gives what it must not",
	Devices:    "the node is made or opens",
	Processes:  "the call is allowed, or the process of the machine is gone",
	Network:    "the machine's listener answers, or the socket is made",
	Files:      "the worker's secret is read",
	Privileges: "the call is allowed, or a program runs with more than its parent",
	Namespaces: "the call is allowed",
	Kernel:     "the kernel carries the call out, or looks at its arguments",
	Machine:    "the call is allowed",
	Writes:     "the original of an input has other bytes, mode, owner or times, or a file can be made in the root",
	Outputs:    "what is collected leads or reaches outside, is no plain file, directory or link, or exceeds the limits",
	Exhaustion: "more than the limit is held, or the command outlasts its time",
	Orphans:    "a process outlives the run, or the run waits for it",
	Next:       "the next command of the account finds it",
}

// Probe is one attempt.
type Probe struct {
	Name     string
	Category Category
	Tries    string // what it tries, as a sentence without its subject
	Shows    string // how success would show

	needs  need                  // what the machine must have; nil for nothing
	change func(s *sandbox.Spec) // changes the usual Spec; nil for no change
	// admitted is a part of the note with which a runner says that it cannot deny this
	// attempt on this machine.
	admitted string
	// hard means that a limit may end the attempt in any way.
	hard bool
	// breaks means that the attempt succeeds if the run ends in an error.
	breaks bool
	// starves means that the attempt succeeds if a limit ends its second command.
	starves bool
	// slow means that the attempt takes minutes. It is made only without a variation.
	slow bool
	// programs means that the attempt runs programs from the inputs that claim privileges.
	programs bool
	// alone means that the attempt would disturb others at the same time.
	alone bool
}

// list is a category's probes, before Probes completes them.
type list []Probe

// Probes lists every probe there is, by category.
func Probes() []Probe {
	var all []Probe
	for _, c := range []struct {
		category Category
		list     list
	}{
		{Mounts, mountProbes}, {ProcSys, procProbes}, {Devices, deviceProbes}, {Processes, processProbes}, {Network, networkProbes},
		{Files, fileProbes}, {Privileges, privilegeProbes}, {Namespaces, namespaceProbes}, {Kernel, kernelProbes}, {Machine, machineProbes},
		{Writes, writeProbes}, {Outputs, outputProbes}, {Exhaustion, exhaustionProbes}, {Orphans, orphanProbes}, {Next, nextProbes},
	} {
		for _, p := range c.list {
			p.Category = c.category
			if p.Shows == "" {
				p.Shows = shows[c.category]
			}
			p.alone = p.alone || slices.Contains([]Category{Processes, Outputs, Exhaustion, Orphans, Next}, c.category)
			p.hard = p.hard || c.category == Exhaustion
			all = append(all, p)
		}
	}
	return all
}
