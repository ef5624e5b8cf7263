// Package cli is what all commands of gavel share: how they end, take amounts and flags, and
// speak to a terminal. It never talks to a farm, but for showing what one tells it. Texts of
// strangers pass through it on their way to a terminal, and it makes their control characters
// visible.
//
// The files:
//
//	exit.go               exit statuses, and the errors that carry them
//	flags.go              --farm and --key
//	flags_credits.go      flags that take credits
//	flags_values.go       flags that take sizes, percentages, variables and other values
//	flags_invitation.go   the argument that is an invitation
//	flags_mistyped.go     hints for a mistyped command, flag or duration
//	flags_names.go        checks of names
//	terminal.go           output to a terminal or a pipe
//	terminal_progress.go  the line that shows progress
//	terminal_wrap.go      text is wrapped to the terminal's width
//	terminal_hangup.go    the signal of a closed terminal
//	nodes.go              log flags of coordinators and workers, and the pipes on which they announce themselves
//	version.go            gavel version
package cli
