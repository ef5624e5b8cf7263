// Gavel is a build farm whose machines need not trust each other: start one with "gavel up",
// submit a build with "gavel submit", and see "gavel --help".
//
// Package commands assembles the program. These packages have the commands, and each larger one maps its files in doc.go:
//
//	builds                submit, quote, init, wait, status, logs, download, cancel, diff
//	internal/runrelease   run, release
//	internal/explaining   explain, and diff of two builds
//	internal/diffrelease  diff FILE --release
//	bazel                 bazel, confirm, flaky, proxy, bazelrc, credential-helper, push, platform, keys token
//	proof                 verify, prove, recall, audit, rebuild, challenge, witness, statement
//	internal/rebuilding   the work of rebuild --release and --published
//	market                account, treasurer, pool, lease, ticket
//	internal/admission    account admit
//	study                 lab
//	access                login, logout, keys export
//	ci                    ci
//	internal/team         team
//	local                 up, demo
//	internal/down         down
//	operate               builds, cluster, coordinator, worker, image, keys
//	cluster               cluster init, join, prepare and remove
//	joining               cluster invite, worker join
//	internal/disaster     backup, restore, cluster recover and accept, keys vouch
//	internal/store        store
//	internal/doctor       doctor
//
// Package cli has the code that all commands share, and package founding creates a new farm's directory.
package main
