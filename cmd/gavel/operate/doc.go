// Package operate has the commands for people who run a farm: builds, cluster, keys and image, and the commands
// coordinator and worker, which run a node. It defines their flags and their output. It never starts a node as a
// separate process; package local does that for gavel up.
//
// The files:
//
//	builds.go            gavel builds
//	cluster.go           gavel cluster and its status
//	cluster_handover.go  gavel cluster handover: a new group key
//	cluster_rules.go     gavel cluster rules
//	coordinator.go       gavel coordinator
//	daemon.go            the process that runs a coordinator or a worker
//	daemon_heap.go       the garbage collector's settings in that process
//	daemon_tether.go     that process ends with the one that started it
//	image.go             gavel image list, show, rm and gc
//	image_add.go         gavel image add
//	image_allow.go       gavel image allow: the registries that the farm pulls from
//	keys.go              gavel keys new and show
//	keys_rotate.go       gavel keys rotate, revoke and history
//	worker.go            gavel worker, which runs a worker
//	worker_list.go       gavel worker list, drain and remove
//	worker_kind.go       gavel worker kind
//	worker_rate.go       gavel worker rate
//	worker_reinstate.go  gavel worker reinstate
//	worker_stake.go      gavel worker stake and unstake
//	other.go             stand-ins for the commands that need Linux
//	slashes.go           the workers that have lost stake
//	store.go             gavel store
package operate
