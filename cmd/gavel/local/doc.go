// Package local runs a farm on one machine. gavel up starts each node as a separate process, and gavel demo shows
// sample builds on such a farm. The package stops every process that it has started. Package founding creates the
// farm's directory.
//
// The files:
//
//	up.go              gavel up
//	up_nodes.go        a whole farm on this machine, and when it is ready
//	up_supervisor.go   the processes of coordinators and workers
//	up_sandbox.go      the choice of its sandbox
//	up_restart.go      a node that has ended is started again
//	demo.go            gavel demo
//	demo_directory.go  its temporary directory
//	demo_project.go    the projects that it builds
//	demo_story.go      the narration of its builds
//	demo_leader.go     the leader is killed and restarted
//	demo_payments.go   the verdict and the payments
//	demo_proof.go      the proof of an archive, and its offline check
//	demo_audit.go      the audit of its log
//	demo_screen.go     its output in a terminal
//	demo_summary.go    its summary as text and JSON, and the check of its own claims
package local
