// Package image reads container images from an archive of docker save, an OCI layout, a registry, a directory, or
// debootstrap. It finds, selects and decompresses an image, but never unpacks it or runs anything in it. It writes only
// its own temporary files and the layout that it is asked to write. No input can make it read a file outside that
// input.
//
// Configs are preserved byte for byte, so an image has the same name wherever it was read from. A directory gives the
// same name on every machine with the same tree.
//
// Errors that wrap sandbox.ErrRefused are about the input, and say what to do.
package image
