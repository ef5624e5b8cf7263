package process

import (
	"path/filepath"

	"gavel/internal/base/hostgo"
)

// tools lists the host files that a command may read and run, as filepath.Glob patterns. It omits /usr/src, because
// container images often keep a project's source there. From /etc it includes only the public files that tools need. /proc
// is safe to include, because Landlock blocks access to other processes' memory, environment and file descriptors.
var tools = []string{
	"/bin", "/sbin", "/lib*", "/usr/bin", "/usr/sbin", "/usr/lib*", "/usr/include", "/usr/share", "/usr/local", "/usr/*-linux-*",
	"/etc/ld.so.*", "/etc/passwd", "/etc/group", "/etc/nsswitch.conf", "/etc/os-release", "/etc/debian_version", "/etc/mime.types", "/etc/magic",
	"/etc/protocols", "/etc/services", "/etc/ssl/openssl.cnf", "/etc/perl", "/etc/python3*", "/etc/java-*", "/etc/fonts",
	"/proc", "/sys/devices/system/cpu",
}

// devices lists the device files that a command may read and write.
var devices = []string{"/dev/null", "/dev/zero", "/dev/full", "/dev/random", "/dev/urandom"}

// Readable returns the host paths that commands may read: the existing matches of `tools`, with symlinks resolved, and
// GOROOT.
func Readable() (paths []string) {
	for _, pattern := range tools {
		found, _ := filepath.Glob(pattern) // the patterns are constants and well-formed
		for _, path := range found {
			if path, err := filepath.EvalSymlinks(path); err == nil {
				paths = append(paths, path)
			}
		}
	}
	if root := hostgo.Root(); root != "" {
		paths = append(paths, root)
	}
	return paths
}
