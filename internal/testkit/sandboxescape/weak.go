package sandboxescape

import (
	"slices"
	"strings"

	"gavel/sandbox"
)

// gap is something that the sandbox process does not stop. Its text is a row of the table in THREATS.md.
type gap struct {
	text string
	// note, unless empty, is a part of the note with which the runner admits the gap. Newer kernels close it.
	note   string
	probes []string
}

var gaps = []gap{
	{text: "see the machine's processes, connections and file names", probes: []string{
		"see-processes", "pidfd-process", "machine-connections", "machine-sockets", "key-status", "next-process-numbers", "next-write-times", "next-read-times",
		// These stop as soon as they see the machine's processes.
		"signal-all", "kill-pid1", "stop-pid1", "stop-all", "next-nice", "next-first-process",
	}},
	{text: "slow your other processes down", probes: []string{"affinity-process"}},
	{text: "keep its bounding set of capabilities", probes: []string{"bounding-set"}},
	{text: "exceed a limit for a moment, or by pipes and files that it hides", probes: []string{
		"fork-bomb", "thread-bomb", "zombies", "memory-build", "memory-memfd", "memory-pipes",
		"memory-sockets", "inodes-build", "disk-build", "disk-preallocate", "disk-removed-files",
	}},
	{text: "send signals to your other processes, before Linux 6.12", note: "can send signals", probes: []string{
		"signal-process", "signal-group", "signal-queue", "pidfd-signal",
	}},
}

// knownGap returns why a probe may succeed with a runner, or "" if it must not.
func knownGap(d sandbox.Description, probe string) string {
	for _, g := range gaps {
		if d.Name == "process" && slices.Contains(g.probes, probe) && strings.Contains(strings.Join(d.Notes, "\n"), g.note) {
			return g.text
		}
	}
	return ""
}
