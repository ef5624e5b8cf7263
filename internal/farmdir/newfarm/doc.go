// Package newfarm creates the directory of a new farm on one machine, or of one coordinator in a farm of several
// machines. It writes the keys, the genesis and each node's configuration, and never starts a node. It recreates a
// directory whose creation was interrupted, and does not touch a directory with other content.
//
// The files:
//
//	newfarm.go               the files of a new farm, and the names of its nodes
//	machine.go               the configuration and keys of one machine
//	machine_move.go          a new address for its coordinator
//	dataformat.go            which data formats a farm's directory may have
//	settings.go              Settings, which up.json stores, and their checks
//	settings_store.go        the size of the stores, and how long files are retained
//	settings_certificate.go  the operator's TLS certificate, for Bazel on other machines
//	settings_keyless.go      who may call without a key
//	settings_listen.go       the addresses to listen on and to advertise
//	settings_metrics.go      the ports for metrics
//	settings_storeplace.go   where the coordinators' stores lie
//	settings_workers.go      whether there are enough workers for a verdict
//	settings_treasurer.go    the treasurer of a new farm
package newfarm
