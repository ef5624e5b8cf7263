package profile

import (
	"math/bits"
	"slices"

	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"gavel/sandbox/syscallfilter"
)

// rulesFor converts a Judgement to OCI seccomp rules, of which some allow the call and the others make it fail with
// EPERM. The rules never overlap, because libseccomp does not keep the order of rules with different actions for one
// call. They avoid libseccomp's not-equal comparison, because it reads the high half of the argument, which the kernel
// ignores.
func rulesFor(j syscallfilter.Judgement) []specs.LinuxSyscall {
	allowed, denied := j.Cases, complement(j.Cases)
	if j.Deny {
		allowed, denied = denied, allowed
	}
	var rules []specs.LinuxSyscall
	for _, c := range allowed {
		rules = append(rules, specs.LinuxSyscall{Names: []string{callName(native, j.Call)}, Action: specs.ActAllow, Args: arguments(c)})
	}
	for _, c := range denied {
		rules = append(rules, specs.LinuxSyscall{Names: []string{callName(native, j.Call)}, Action: specs.ActErrno, ErrnoRet: errno(unix.EPERM), Args: arguments(c)})
	}
	return rules
}

func arguments(conditions []syscallfilter.Condition) []specs.LinuxSeccompArg {
	var args []specs.LinuxSeccompArg
	for _, c := range conditions {
		args = append(args, specs.LinuxSeccompArg{Index: uint(c.Arg), Op: specs.OpMaskedEqual, Value: uint64(c.Mask), ValueTwo: uint64(c.Value)})
	}
	return args
}

// complement returns cases that apply to exactly those arguments to which none of the given
// cases applies. It tries both values of one bit after another, the highest first, until
// the known bits decide.
func complement(cases [][]syscallfilter.Condition) (rest [][]syscallfilter.Condition) {
	var ask func(known []syscallfilter.Condition)
	ask = func(known []syscallfilter.Condition) {
		arg, bit := uint32(0), uint32(0)
		for _, c := range cases {
			a, b, open := undecided(c, known)
			switch {
			case open && b == 0: // this case holds
				return
			case open && bit == 0:
				arg, bit = a, b
			}
		}
		if bit == 0 {
			rest = append(rest, known)
			return
		}
		ask(withKnownBit(known, arg, bit, 0))
		ask(withKnownBit(known, arg, bit, bit))
	}
	ask(nil)
	return rest
}

// undecided finds the next bit of a system call's arguments that must be known to evaluate `conditions`, all of which
// must hold. The list `known` gives the bits whose values are fixed already.
//
// The result `open` is false if the known bits contradict a condition. Otherwise arg is the argument's number and `bit`
// is the bit's mask. The mask is 0 if the known bits already satisfy all conditions.
func undecided(conditions, known []syscallfilter.Condition) (arg, bit uint32, open bool) {
	for _, c := range conditions {
		var k syscallfilter.Condition
		if i := slices.IndexFunc(known, func(k syscallfilter.Condition) bool { return k.Arg == c.Arg }); i >= 0 {
			k = known[i]
		}
		if (k.Value^c.Value)&k.Mask&c.Mask != 0 {
			return 0, 0, false
		}
		if left := c.Mask &^ k.Mask; left != 0 && bit == 0 {
			arg, bit = c.Arg, 1<<(bits.Len32(left)-1)
		}
	}
	return arg, bit, true
}

// withKnownBit returns a copy of known in which one more bit of an argument has a known value.
func withKnownBit(known []syscallfilter.Condition, arg, bit, value uint32) []syscallfilter.Condition {
	known = slices.Clone(known)
	i := slices.IndexFunc(known, func(k syscallfilter.Condition) bool { return k.Arg == arg })
	if i < 0 {
		i = len(known)
		known = append(known, syscallfilter.Condition{Arg: arg})
	}
	known[i].Mask |= bit
	known[i].Value |= value
	return known
}
