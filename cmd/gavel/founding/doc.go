// Package founding makes the directory of a farm on one machine, or of one coordinator of a farm
// of several: keys, genesis, and what each node is told at its start. It never starts a node. A directory that it did not finish is
// made anew, and one that holds something else is left alone.
//
// The files:
//
//	founding.go              the files of a new farm, and the names of its nodes
//	machine.go               the configuration and keys of one machine
//	dataformat.go            which data formats a farm's directory may have
//	settings.go              Settings, which up.json stores, and their checks
//	settings_store.go        the size of the stores, and how long files are retained
//	settings_certificate.go  the TLS certificate of the web pages
//	settings_keyless.go      who may call without a key
//	settings_listen.go       the addresses to listen on and to advertise
//	settings_metrics.go      the ports for metrics
//	settings_storeplace.go   where the coordinators' stores lie
//	settings_workers.go      whether there are enough workers for a verdict
//	settings_treasurer.go    the treasurer of a new farm
package founding
