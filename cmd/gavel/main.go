package main

import (
	"gavel/cas/flow"
	"gavel/cmd/gavel/commands"
)

func init() { flow.Install() }

func main() { commands.Main() }
