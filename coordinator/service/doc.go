// Package service implements one coordinator's gRPC services: the Farm service for requesters and workers, the
// Node service for its peers, and the rules by which accounts use the blob store. It changes the farm state only
// by proposing commands that their senders signed, and the state machine's Apply checks every decision about a
// build again.
//
// Before the verdict nobody can read a result here. Only the builder writes a build's log, and only the requester
// reads it. The service checks every output blob and gives the requester read access before it signs a statement
// that the outputs are stored.
package service
