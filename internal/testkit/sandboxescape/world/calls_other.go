//go:build !amd64

package world

// The system calls that only x86 has get a number that no kernel knows.
const (
	SysModifyLDT = 0xffff
	SysIOPL
	SysIOPerm
	SysUselib
	SysUstat
)
