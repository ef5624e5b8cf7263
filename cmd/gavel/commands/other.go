//go:build !linux

package commands

import (
	"gavel/cmd/gavel/bazel"
	"gavel/cmd/gavel/internal/diffrelease"
	"gavel/cmd/gavel/internal/linuxonly"
)

// MaybeInit does nothing, because only Linux has sandboxes.
func MaybeInit() {}

func linuxCommands() bySystem {
	proxy, only := bazel.ProxyCommand(), linuxonly.Command
	linuxonly.Flag(proxy, "only-me", "this system does not tell the user of a connection")
	return bySystem{up: only("up"), down: only("down"), demo: only("demo"), coordinator: only("coordinator"), rebuild: only("rebuild"), lab: only("lab"), proxy: proxy, doctor: only("doctor"), build: diffrelease.NoSandbox}
}
