//go:build linux

// Package imageinodes estimates whether a disk has the inodes for an image, before the image is unpacked.
package imageinodes

import "gavel/internal/base/hostos"

// bytesPerInode is half of the mean size of a file in an image of Debian, so the estimate is seldom too low.
const bytesPerInode = 8 << 10

// Short reports whether the disk of dir probably has too few free inodes to unpack an image of the given size.
func Short(dir string, bytes int64) bool { return hostos.InodesOf(dir).Short(bytes / bytesPerInode) }
