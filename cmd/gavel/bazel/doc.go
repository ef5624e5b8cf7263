// Package bazel has the commands for Bazel and other tools whose builds consist of many small actions: bazel, confirm,
// flaky, proxy, bazelrc, credential-helper, push, platform and team. Package internal/reapi submits the actions. This
// package keeps no build state between two runs.
//
// The files:
//
//	bazel.go             gavel bazel: its flags, its proxy and the run of Bazel
//	bazel_gate.go        the check after that run (the gate)
//	bazelrc.go           gavel bazelrc
//	confirm.go           gavel confirm: its flags, and its query to the farm
//	confirm_file.go      gavel confirm FILE
//	confirm_steps.go     having the farm rebuild the weak steps of a file
//	confirm_inputs.go    the inputs that the farm lacks for that
//	confirm_report.go    the report of gavel bazel, and of the other forms of gavel confirm
//	confirm_advice.go    the advice after a failed check
//	credentialhelper.go  gavel credential-helper, which gives Bazel a token
//	flaky.go             gavel flaky
//	platform.go          gavel platform: what Bazel's platform properties select
//	proxy.go             gavel proxy
//	proxy_users.go       which local user has called a proxy
//	terms.go             the flags for the pool, speed and budget of a proxy or a token
//	push.go              gavel push
//	team*.go             gavel team
package bazel
