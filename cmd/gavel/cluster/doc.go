// Package cluster has the commands that create a farm of several machines and change its coordinators: gavel cluster
// init, join, prepare and remove. It starts no node. A coordinator's keys are generated on its machine and never leave
// it.
//
// The files:
//
//	init.go                gavel cluster init
//	join.go                gavel cluster join
//	prepare.go             gavel cluster prepare
//	prepare_kubernetes.go  the same in a pod of the Helm chart
//	remove.go              gavel cluster remove
//	rules.go               the admin's command that switches the rules
//	rules_old.go           gavel up switches a private farm whose rules take no new builds
//	wait.go                waiting until a change of the coordinators is complete
//	faults.go              the faults and warnings that a cluster's status shows
//	backup.go              gavel backup
//	stream.go              a backup on standard input or output
//	restore.go             gavel restore
//	recover.go             gavel cluster recover
//	report.go              the report of a recovery
//	accept.go              gavel cluster accept
//	vouch*.go              gavel keys vouch
//	oldkey.go              the advice to keep a replaced key
//	other.go               the refusals on macOS and Windows
package cluster
