// Package recovery brings a farm back from one coordinator's directory or from a backup, and lists what the recovery
// has lost. It starts no node.
package recovery
