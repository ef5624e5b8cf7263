// Package profile writes the decisions of package syscallfilter in the forms that OCI runtimes
// and Docker accept, with the names of the calls. It makes no decisions. It is a separate
// package so that the first processes of sandboxes, which link the decisions, stay small.
// If an engine's library does not know a call, the call gets the default, ENOSYS, so an
// engine never allows more than the native program does.
package profile

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"gavel/sandbox/syscallfilter"
)

// OCI returns the value of linux.seccomp in an OCI runtime's configuration. Calls of other
// architectures kill the process, because only the native architecture is listed.
func OCI(supervisor bool) *specs.LinuxSeccomp {
	byDecision := make(map[syscallfilter.Decision][]string)
	calls := syscallfilter.Calls(supervisor)
	for _, n := range slices.Sorted(maps.Keys(calls)) {
		byDecision[calls[n]] = append(byDecision[calls[n]], callName(native, n))
	}
	p := &specs.LinuxSeccomp{
		DefaultAction: specs.ActErrno, DefaultErrnoRet: errno(unix.ENOSYS),
		Architectures: []specs.Arch{architecture},
		Syscalls: []specs.LinuxSyscall{
			{Names: byDecision[syscallfilter.Allowed], Action: specs.ActAllow},
			{Names: byDecision[syscallfilter.Denied], Action: specs.ActErrno, ErrnoRet: errno(unix.EPERM)},
			// This repeats the default, because engines before Docker 22 always use EPERM
			// as the default.
			{Names: byDecision[syscallfilter.Absent], Action: specs.ActErrno, ErrnoRet: errno(unix.ENOSYS)},
		},
	}
	for _, j := range syscallfilter.Judgements() {
		p.Syscalls = append(p.Syscalls, rulesFor(j)...)
	}
	return p
}

// DockerProfile returns the seccomp filter that the function OCI describes, as JSON. It is for the security option
// seccomp= of Docker 20.10 and newer.
func DockerProfile(supervisor bool) ([]byte, error) {
	return json.Marshal(OCI(supervisor))
}

func errno(e unix.Errno) *uint { n := uint(e); return &n }
