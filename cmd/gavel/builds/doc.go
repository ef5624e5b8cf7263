// Package builds has the commands about builds: submit, quote, init, wait, status, builds, logs, download, cancel,
// explain and diff. It defines their flags and prints their reports. The logic is in gavel/api/client.
//
// The files:
//
//	submit.go          gavel submit and its flags
//	submit_help.go     its manual
//	submit_order.go    its flags become a client.Order
//	submit_expect.go   --expect: the digests that outputs must have
//	submit_run.go      the build is submitted and awaited; the exit status and the receipt
//	submit_follow.go   progress is shown while the build runs
//	submit_events.go   the sentence for each event of a build
//	status.go          gavel status
//	status_page.go     the full report of one build
//	status_money.go    the money in that report: the bids, the price and the bill
//	builds.go          gavel builds
//	cancel.go          gavel cancel
//	diff.go            gavel diff of a build's results, of files or of directories
//	download.go        gavel download
//	init.go            gavel init
//	init_write.go      the files that it writes: gavel.toml and Python's pins
//	logs.go            gavel logs
//	quote.go           gavel quote
//	wait.go            gavel wait
//	explain*.go        gavel explain, and gavel diff of two builds
//	diff_release*.go   gavel diff --release
package builds
