package container

import (
	"gavel/sandbox"
	"gavel/sandbox/container/pid1"
	"gavel/sandbox/faketime"
)

// Order returns the instructions with which PID 1 runs the command of s on the given CPUs. An empty list means all
// CPUs.
func Order(s sandbox.Spec, cpus []uint32) pid1.Order {
	v := s.Surroundings()
	o := pid1.Order{
		Dir: s.Dir(), Argv: s.Argv, Env: sandbox.Environment(s),
		Umask: v.Umask, CPUs: cpus, FixedAddresses: v.FixedAddresses, Apart: s.Apart(), OneUser: s.Profile.OneUser,
	}
	if c := v.Clock; c != nil {
		o.Clock, o.Time = true, faketime.Setting{StartSeconds: c.StartSeconds, StepSeconds: c.StepSeconds}
	}
	return o
}

// Pids returns the limit of processes and threads for a whole container of s: the command's
// limit plus what PID 1 needs.
func Pids(s sandbox.Spec) int64 {
	pids := s.Limits.Pids + pid1.Threads
	if s.Variation.Clock != nil {
		pids += faketime.Threads + faketime.LauncherThreads
	}
	return pids
}
