package format

import "path/filepath"

// Coordinator lists the directories that have a mark, given a coordinator's own and its store's.
// The log and the action cache have their own, because operators copy or mount them separately.
func Coordinator(dir, store string) []string {
	return []string{dir, Log(dir), store, filepath.Join(store, "actions")}
}

// Worker lists the directories that have a mark, given a worker's own.
func Worker(dir string) []string {
	return []string{dir, filepath.Join(dir, "cache"), filepath.Join(dir, "images")}
}

// Log is the directory of the transparency log, given a coordinator's own.
func Log(dir string) string { return filepath.Join(dir, "tlog") }

// MachineNode names the key, the directory and the configuration of a machine's only coordinator.
const MachineNode = "coordinator"
