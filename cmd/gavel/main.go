// Gavel is a build farm whose machines need not trust each other: start one with "gavel up",
// submit a build with "gavel submit", and see "gavel --help". Package commands, and the
// packages that it names, have the commands.
package main

import (
	"gavel/cas/flow"
	"gavel/cmd/gavel/commands"
)

func init() { flow.Install() }

func main() { commands.Main() }
