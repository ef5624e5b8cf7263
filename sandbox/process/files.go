package process

import (
	"path/filepath"
	"strings"

	"gavel/internal/base/hostgo"
)

// tools are the machine's files that a command may read and run, as patterns of filepath.Glob. /usr/src is left out,
// because containers keep their projects there. Of /etc a command gets the public files that tools need. Landlock
// keeps it from the memory, the environment and the descriptors of other processes in /proc.
var tools = []string{
	"/bin", "/sbin", "/lib*", "/usr/bin", "/usr/sbin", "/usr/lib*", "/usr/include", "/usr/share", "/usr/local", "/usr/*-linux-*",
	"/etc/ld.so.*", "/etc/passwd", "/etc/group", "/etc/nsswitch.conf", "/etc/os-release", "/etc/debian_version", "/etc/mime.types", "/etc/magic",
	"/etc/protocols", "/etc/services", "/etc/ssl/openssl.cnf", "/etc/perl", "/etc/python3*", "/etc/java-*", "/etc/fonts",
	"/proc", "/sys/devices/system/cpu",
}

// devices may be read and written.
var devices = []string{"/dev/null", "/dev/zero", "/dev/full", "/dev/random", "/dev/urandom"}

// readable returns the tools that this machine has, and its Go, without symlinks.
func readable() (paths []string) {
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

// treeWith returns the tree that holds dir, or "".
func treeWith(trees []string, dir string) string {
	for _, tree := range trees {
		if strings.HasPrefix(dir+"/", tree+"/") {
			return tree
		}
	}
	return ""
}
