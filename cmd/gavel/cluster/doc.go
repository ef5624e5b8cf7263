// Package cluster has gavel cluster, which creates a farm of several machines and shows and changes its coordinators,
// and gavel backup and restore. It starts no node. A coordinator's keys are generated on its machine and never leave
// it.
//
// The files:
//
//	cluster.go             gavel cluster, and its status
//	init.go                gavel cluster init
//	faults.go              the faults and warnings that a cluster's status shows
//	silence.go             why a farm does not answer, and what Kubernetes knows
//	invite.go              gavel cluster invite
//	invite_list.go         its flags --list and --revoke
//	join.go                gavel cluster join
//	join_network.go        the network on which a new coordinator reaches the farm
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
