// Package packageregistry is a test kit: registries of packages that real package managers can use. Each
// constructor takes the packages themselves and returns an HTTP handler, which a test serves on
// loopback. It keeps everything in memory, never asks another registry, and equal packages give
// equal bytes.
package packageregistry
