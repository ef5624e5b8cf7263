package world

import "golang.org/x/sys/unix"

// The system calls that only x86 has.
const (
	SysModifyLDT = unix.SYS_MODIFY_LDT
	SysIOPL      = unix.SYS_IOPL
	SysIOPerm    = unix.SYS_IOPERM
	SysUselib    = unix.SYS_USELIB
	SysUstat     = unix.SYS_USTAT
)
