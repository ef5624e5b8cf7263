// Package cluster has gavel cluster, which creates a farm of several machines and shows and changes its coordinators,
// and gavel backup and restore. It starts no node. A coordinator's keys are generated on its machine and never leave
// it.
//
// The files:
//
//	cluster.go             gavel cluster, and its status
//	init.go                gavel cluster init
//	faults.go              the faults and warnings that a cluster's status shows
//	invite.go              gavel cluster invite
//	join.go                gavel cluster join
//	prepare.go             gavel cluster prepare
//	prepare_kubernetes.go  the same in a pod of the Helm chart
//	remove.go              gavel cluster remove
//	wait.go                waiting until a change of the coordinators is complete
//	handover.go            gavel cluster handover
//	rules.go               gavel cluster rules
//	rules_old.go           gavel up switches a private farm whose rules take no new builds
//	backup.go              gavel backup
//	stream.go              a backup on standard input or output
//	restore.go             gavel restore
//	recover.go             gavel cluster recover
//	report.go              the report of a recovery
//	accept.go              gavel cluster accept
//	other.go               the refusals on macOS and Windows
package cluster
