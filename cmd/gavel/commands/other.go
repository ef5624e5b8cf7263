//go:build !linux

package commands

import (
	"gavel/cmd/gavel/bazel"
	"gavel/cmd/gavel/builds"
	"gavel/cmd/gavel/cli"
)

// MaybeInit does nothing, because only Linux has sandboxes.
func MaybeInit() {}

func linuxCommands() bySystem {
	proxy, only := bazel.ProxyCommand(), cli.LinuxOnlyCommand
	cli.LinuxOnlyFlag(proxy, "only-me", "this system does not tell the user of a connection")
	return bySystem{up: only("up"), down: only("down"), demo: only("demo"), coordinator: only("coordinator"), rebuild: only("rebuild"), lab: only("lab"), proxy: proxy, doctor: only("doctor"), build: builds.NoSandbox}
}
