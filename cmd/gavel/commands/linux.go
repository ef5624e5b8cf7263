//go:build linux

package commands

import (
	"maps"

	"gavel/cmd/gavel/bazel"
	"gavel/cmd/gavel/coordinator"
	"gavel/cmd/gavel/doctor"
	labcmd "gavel/cmd/gavel/lab"
	"gavel/cmd/gavel/rebuild"
	"gavel/cmd/gavel/up"
	"gavel/internal/lab"
	"gavel/internal/node/daemon"
	"gavel/internal/protocol/trialfarm"
	"gavel/sandbox/container/pid1"
	"gavel/sandbox/native"
	"gavel/sandbox/process"
	"gavel/worker"
)

// MaybeInit runs the inner process of a sandbox, and does not return, if this process was
// started as one.
func MaybeInit() {
	pid1.MaybeRun()    // in a container that has no smaller init program, gavel is PID 1
	native.MaybeInit() // a worker starts its sandboxes by starting this program again
	process.MaybeInit()
}

func linuxCommands() bySystem {
	return bySystem{
		up: up.Command(), down: up.DownCommand(), demo: up.DemoCommand(), coordinator: coordinator.Command(),
		rebuild: rebuild.Command(), lab: labcmd.Command(), proxy: bazel.ProxyCommand(), doctor: doctor.Command(),
		build: rebuild.BuildRemaining,
	}
}

func init() {
	maps.Copy(choices, map[string]choice{
		"sandbox":                {worker.Sandboxes, false},
		"doctor sandbox":         {doctor.Kinds, false},
		"up sandbox":             {worker.Sandboxes, true},
		"demo sandbox":           {[]string{worker.SandboxNative, worker.SandboxDocker, trialfarm.Sandbox}, false},
		"lab compare mechanism":  {solvable(), true},
		"lab simulate mechanism": {lab.SimulatedMechanisms(), false},
		"log-format":             {daemon.LogFormats, false},
		"log-level":              {daemon.LogLevels, false},
	})
}

// solvable returns the names of the laboratory's auction mechanisms for which an equilibrium can be computed.
func solvable() (names []string) {
	for _, m := range lab.Mechanisms() {
		if m.Solvable {
			names = append(names, m.Name)
		}
	}
	return names
}
