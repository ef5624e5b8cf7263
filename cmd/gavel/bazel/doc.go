// Package bazel has the commands for people whose builds are made of many small actions, as
// Bazel's are. They let Bazel build on a farm, check what it has built, and list what does not reproduce.
// It submits nothing itself; internal/reapi does. It keeps nothing between two runs.
//
// The files:
//
//	bazel.go             gavel bazel: its flags, its proxy and the run of Bazel
//	bazel_gate.go        the gate after that run, and the repairs of a red gate
//	bazelrc.go           gavel bazelrc
//	confirm.go           gavel confirm: its flags, and the question for the gate
//	confirm_file.go      gavel confirm FILE
//	confirm_report.go    the report of a gate
//	confirm_advice.go    the next steps that a red gate suggests
//	credentialhelper.go  gavel credential-helper, which gives Bazel a token
//	flaky.go             gavel flaky
//	platform.go          gavel platform: what Bazel's platform properties select
//	proxy.go             gavel proxy
//	proxy_stop.go        when a proxy stops, and how it drains
//	proxy_users.go       which local user has called a proxy
//	terms.go             the flags for the pool, speed and budget of a proxy or a token
//	push.go              gavel push
//	token.go             gavel keys token
//	deprecated.go        released names that have moved
package bazel
