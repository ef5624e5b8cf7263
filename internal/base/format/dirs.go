package format

import "path/filepath"

// Coordinator lists the directories that have a mark, given a coordinator's own and its store's.
// The log has its own, because operators copy or mount it separately. So had the action cache, and
// earlier builds look for that mark.
func Coordinator(dir, store string) []string {
	return []string{dir, Log(dir), store, filepath.Join(store, "actions")}
}

// Worker lists the directories that have a mark, given a worker's own.
func Worker(dir string) []string {
	return []string{dir, filepath.Join(dir, "cache"), filepath.Join(dir, "images")}
}

// Log is the directory of the transparency log, given a coordinator's own.
func Log(dir string) string { return filepath.Join(dir, "tlog") }

// Stores is the directory with a store for each coordinator, given the one that they were told to share.
func Stores(shared string) string { return filepath.Join(shared, "coordinators") }

// Engine is the directory of a store's engine.
func Engine(store string) string { return filepath.Join(store, "engine") }

// Files is the directory of a store's large blobs of one kind: blobs, kept or layers.
func Files(store, kind string) string { return filepath.Join(store, "files", kind) }

// MachineNode names the key, the directory and the configuration of a machine's only coordinator.
const MachineNode = "coordinator"
