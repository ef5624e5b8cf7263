//go:build !amd64

package main

import "golang.org/x/sys/unix"

// foreignKeyctl always fails, because there is no other architecture here.
func foreignKeyctl(string) (bool, unix.Errno) { return false, unix.ENOSYS }
