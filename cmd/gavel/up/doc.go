// Package up has gavel up, down and demo, which run the nodes of this machine: a whole farm, or one machine's part of a
// farm. It stops every process that it has started. Package internal/farmdir/newfarm creates the farm's directory, and
// internal/node/supervisor runs the processes.
//
// The files:
//
//	up.go               gavel up
//	up_nodes.go         a whole farm on this machine, and when it is ready
//	up_machine.go       one machine of a farm of several: --machines and --join
//	up_machineflags.go  the flags that such a machine takes and remembers
//	up_newcomers.go     the first machine invites the others, and reports who has joined
//	up_founder.go       what the founder must do next, and what her farm still lacks
//	up_seller.go        a seller's rate and stake, and what she must do next
//	up_move.go          its coordinator loses its address, and moves to another
//	up_follow.go        it follows a coordinator that has moved: --join HOST:PORT
//	up_sandbox.go       the choice of its sandbox
//	demo.go             gavel demo
//	demo_directory.go   its temporary directory
//	demo_project.go     the projects that it builds
//	demo_story.go       the narration of its builds
//	demo_leader.go      the leader is killed and restarted
//	demo_payments.go    the verdict and the payments
//	demo_proof.go       the proof of an archive, and its offline check
//	demo_audit.go       the audit of its log
//	demo_screen.go      its output in a terminal
//	demo_summary.go     its summary as text and JSON, and the check of its own claims
//	down.go             gavel down
//	down_drain.go       the wait for a seller's builds
package up
