// Package cli has the code that all gavel commands share: exit statuses, common flags and flag types, and terminal
// output. It contacts a farm only to show progress. Untrusted text passes through it on the way to a terminal, and it
// escapes the control characters in that text.
//
// The files:
//
//	exit.go               exit statuses, and the errors that carry them
//	interrupt.go          the first Ctrl-C ends a client
//	flags.go              --farm and --key
//	flags_credits.go      flags that take credits or a bounded integer
//	flags_values.go       sizes, and the flag --tests
//	flags_invitation.go   the argument that is an invitation
//	flags_mistyped.go     hints for a mistyped command, flag or duration
//	flags_names.go        checks of names
//	flags_once.go         a flag of a check or a build takes no second, different value
//	flags_farm.go         the help of the flags with which a farm is founded
//	output.go             standard output remembers a failed write
//	terminal.go           output to a terminal or a pipe
//	terminal_progress.go  the line that shows progress
//	terminal_wrap.go      text is wrapped to the terminal's width
//	cilog.go              the log of a CI job has the output of parallel builds in blocks
//	cilog_folds.go        GitHub and GitLab fold these blocks
//	cilog_defuse.go       a stranger's text cannot give a command to the CI service
//	redact.go             keys, invitations and tokens are hidden in text
//	nodes.go              the flags of coordinators and workers
//	version.go            gavel version
//	linuxonly.go          the refusals of the programs for macOS and Windows
package cli
