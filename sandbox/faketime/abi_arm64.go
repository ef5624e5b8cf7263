package faketime

import "golang.org/x/sys/unix"

// abis lists the architectures whose programs an arm64 kernel runs. The system call numbers of 32-bit arm are in
// arch/arm/tools/syscall.tbl of Linux. Neither architecture has the system call time(2).
var abis = []abi{
	{arch: unix.AUDIT_ARCH_AARCH64, wide: true, clockGettime: unix.SYS_CLOCK_GETTIME, gettimeofday: unix.SYS_GETTIMEOFDAY,
		futex: unix.SYS_FUTEX, clockNanosleep: unix.SYS_CLOCK_NANOSLEEP,
		fstat: unix.SYS_FSTAT, newfstatat: unix.SYS_FSTATAT, statx: unix.SYS_STATX},
	{arch: unix.AUDIT_ARCH_ARM, clockGettime: 263, clockGettime64: 403, gettimeofday: 78},
}

// Sizes and positions, in words, of the registers that are needed in struct user_pt_regs of
// arm64 and of arm.
const (
	wideRegisterBytes   = 34 * 8
	narrowRegisterBytes = 18 * 4
	wideStack           = 31
	narrowStack         = 13
	wideCall            = 8 // x8
	wideResult          = 0
)

// wideArgument is the position of the register with a call's nth argument, from 0.
var wideArgument = [6]int{0, 1, 2, 3, 4, 5}
