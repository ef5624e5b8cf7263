package main

import (
	"gavel/cas/grpctuning"
	"gavel/cmd/gavel/commands"
)

func init() { grpctuning.Install() }

func main() { commands.Main() }
