//go:build !unix

package ui

import "syscall"

// apart returns no process attributes. On this platform the system starts the browser, so it is not gavel's child.
func apart() *syscall.SysProcAttr { return nil }
