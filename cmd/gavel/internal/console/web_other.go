//go:build !unix

package console

import "syscall"

// apart has nothing to do: the system starts the browser, and not gavel.
func apart() *syscall.SysProcAttr { return nil }
