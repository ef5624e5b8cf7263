package format

import "path/filepath"

// Coordinator lists the directories that have a mark, given a coordinator's own and its store's.
// The log and the action cache have their own, because operators copy or mount them separately.
func Coordinator(dir, store string) []string {
	return []string{dir, filepath.Join(dir, "tlog"), store, filepath.Join(store, "actions")}
}

// Worker lists the directories that have a mark, given a worker's own.
func Worker(dir string) []string {
	return []string{dir, filepath.Join(dir, "cache"), filepath.Join(dir, "images")}
}
