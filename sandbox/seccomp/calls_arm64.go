package seccomp

import "golang.org/x/sys/unix"

const nativeArch = unix.AUDIT_ARCH_AARCH64

// foreignCalls is the first number of another architecture's calls. It is 0 because there
// are none here.
const foreignCalls = 0

// nativeAllowedCalls is empty, because this architecture has no older variants of the allowed system calls.
var nativeAllowedCalls []uint32

// nativeDeniedCalls lists the system calls of this architecture that fail with EPERM. The only entry is a number that
// is reserved for architecture-specific calls.
var nativeDeniedCalls = []uint32{
	unix.SYS_ARCH_SPECIFIC_SYSCALL,
}
