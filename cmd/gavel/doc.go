// Gavel is a build farm whose machines need not trust each other: start one with "gavel up",
// submit a build with "gavel submit", and see "gavel --help".
//
// Package commands assembles the program. Each command is defined in one package, with all its subcommands, and each
// larger package maps its files in doc.go:
//
//	account      account, treasurer
//	bazel        bazel, confirm, flaky, proxy, bazelrc, credential-helper, push, platform, team
//	builds       submit, quote, init, wait, status, builds, logs, download, cancel, explain, diff
//	cluster      cluster, backup, restore
//	coordinator  coordinator, store
//	doctor       doctor
//	image        image
//	jobs         run, release
//	keys         keys
//	lab          lab
//	login        login, logout, ci
//	market       pool, lease, ticket
//	proof        verify, prove, recall, audit, statement, challenge, witness
//	rebuild      rebuild
//	up           up, down, demo
//	worker       worker
//
// The commands share these packages:
//
//	cli      exit statuses, common flags, output to a terminal or a CI job's log, and gavel version
//	connect  the connection to a farm, and the build that an argument names
//	ui       tables, and the reports and logs of builds
//	proving  getting the proof of a file from a farm
//	help     the short help, and manual pages
package main
