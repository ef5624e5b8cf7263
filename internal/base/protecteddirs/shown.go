package protecteddirs

import (
	"path/filepath"
	"slices"

	"gavel/internal/base/hostgo"
)

// ToolDirs are the directories of the machine that the native sandbox shows to a build without an image, besides /etc and
// GOROOT. A directory that is a symlink on the machine (with a merged /usr) is a symlink inside, too.
var ToolDirs = []string{"usr", "bin", "sbin", "lib", "lib32", "lib64", "libx32"}

// EtcKept are the entries of the machine's /etc that builds need and that contain no
// personal data: the dynamic linker's, alternatives, certificates, and settings of
// interpreters. They are patterns of filepath.Match. The sandbox copies their public files.
var EtcKept = []string{
	"alternatives", "ld.so.cache", "ld.so.conf", "ld.so.conf.d", "ssl", "pki", "ca-certificates", "ca-certificates.conf",
	"protocols", "services", "perl", "python3*", "java-*", "fonts", "debian_version", "os-release", "mime.types", "magic",
}

// EtcBound are public directories with hundreds of entries. They are mounted for each
// command, because copying them when the runner starts would take a noticeable part of a
// second.
var EtcBound = []string{"alternatives", "fonts", "ssl/certs"}

// View lists the paths of this machine that a sandbox shows.
type View struct {
	Whole  []string // a build reads these, with the rights of the worker's user unless that is root
	Public []string // a build gets a copy of the files in these that everybody may read
}

// Native returns the View of the native sandbox.
func Native() View {
	var v View
	for _, dir := range ToolDirs {
		v.Whole = append(v.Whole, "/"+dir)
	}
	for _, dir := range EtcBound {
		v.Whole = append(v.Whole, "/etc/"+dir)
	}
	if root := hostgo.Root(); root != "" {
		v.Whole = append(v.Whole, root)
	}
	for _, pattern := range EtcKept {
		found, _ := filepath.Glob("/etc/" + pattern) // the patterns are constants and well-formed
		v.Public = slices.Concat(v.Public, found)
	}
	return v
}
