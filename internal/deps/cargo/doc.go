// Package cargo finds the crates that a Cargo.lock lists, works out where the user's cargo would download each, and
// configures a build to find them without a network. In the build, each registry is replaced by a local registry that
// has the lock file's crates as they were published.
//
// The package never runs cargo, and never changes the project or the user's settings. It sends a registry's token only
// to that registry.
package cargo
