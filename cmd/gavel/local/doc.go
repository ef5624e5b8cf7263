// Package local is a farm on one machine: gavel up starts its nodes, each a process of its
// own, and gavel demo plays a story on one. It owns the processes and ends each that it
// started. What a farm's directory holds is made by package founding.
//
// The files:
//
//	up.go              gavel up
//	up_nodes.go        the processes of its coordinators and workers
//	up_sandbox.go      the choice of its sandbox
//	up_restart.go      a node that has ended is started again
//	demo.go            gavel demo
//	demo_directory.go  its temporary directory
//	demo_project.go    the project that it builds
//	demo_story.go      the narration of its builds
//	demo_leader.go     the leader is killed and restarted
//	demo_payments.go   the verdict and the payments
//	demo_proof.go      the proof, and a tampered copy
//	demo_audit.go      the audit of its log
//	demo_screen.go     its output in a terminal
//	demo_summary.go    its JSON summary, and the check of its own claims
package local
