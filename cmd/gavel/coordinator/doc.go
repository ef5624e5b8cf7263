// Package coordinator has gavel coordinator, which runs a coordinator, and gavel store, which shows and cleans the
// coordinators' stores. Package cluster has the commands that add and remove coordinators.
package coordinator
