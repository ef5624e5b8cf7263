package syscallfilter

import "golang.org/x/sys/unix"

const nativeArch = unix.AUDIT_ARCH_AARCH64

// foreignCalls is the system call number from which on the calls belong to another ABI, as the x32 calls do on amd64.
// It is 0 on arm64, which has no such numbers.
const foreignCalls = 0

// nativeAllowedCalls is empty, because this architecture has no older variants of the allowed system calls.
var nativeAllowedCalls []uint32

// nativeDeniedCalls lists the system calls of this architecture that fail with EPERM. The only entry is a number that
// is reserved for architecture-specific calls.
var nativeDeniedCalls = []uint32{
	unix.SYS_ARCH_SPECIFIC_SYSCALL,
}
