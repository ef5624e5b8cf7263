// Package protecteddirs keeps a node's directories, its keys and its owner's home away from builds and from git.
//
// It never masks a path in a sandbox, because a build must see the same files on every worker. A node whose files lie
// where builds can read them does not start.
package protecteddirs
