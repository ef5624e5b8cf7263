package dataformat

import "path/filepath"

// Coordinator lists a coordinator's directories that contain a format mark, given its data directory and its store's
// directory. The transparency log has its own mark, because operators copy or mount it separately. The action cache's
// directory has a mark because earlier builds of Gavel look for it.
func Coordinator(dir, store string) []string {
	return []string{dir, Log(dir), store, filepath.Join(store, "actions")}
}

// Worker lists a worker's directories that contain a format mark, given its data directory.
func Worker(dir string) []string {
	return []string{dir, filepath.Join(dir, "cache"), filepath.Join(dir, "images")}
}

// Log returns the directory of the transparency log, given a coordinator's data directory.
func Log(dir string) string { return filepath.Join(dir, "tlog") }

// Stores returns the directory that contains one store for each coordinator, given the directory that the coordinators
// share.
func Stores(shared string) string { return filepath.Join(shared, "coordinators") }

// Engine is the directory of a store's engine.
func Engine(store string) string { return filepath.Join(store, "engine") }

// Files returns the directory in which a store keeps large blobs, one file for each. kind is "blobs" for ordinary
// blobs, "kept" for those that proofs need, or "layers" for the layers of images.
func Files(store, kind string) string { return filepath.Join(store, "files", kind) }

// MachineNode is the name used for the key, the directory and the configuration of a coordinator that is the only one
// on its machine.
const MachineNode = "coordinator"
