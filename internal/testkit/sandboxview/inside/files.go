//go:build linux

package main

import (
	"fmt"
	"os"
	"path"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// files describes the sandbox's own files, the inputs and the files of the image.
func files() {
	for _, name := range []string{"/", "/build", "/build/many", "/tmp", "/proc", "/sys", "/sys/devices/system/cpu", "/etc", "/etc/hosts", "/etc/hostname", "/etc/resolv.conf", "/etc/passwd"} {
		describe(name)
	}
	for _, top := range []string{"/dev", "/build/in", "/srv"} {
		walk(top)
	}
	for _, name := range []string{"/etc/hosts", "/etc/hostname", "/etc/resolv.conf", "/etc/passwd"} {
		fact("file "+name+" content", content(name))
	}
}

func walk(name string) {
	for _, entry := range describe(name) {
		walk(path.Join(name, entry))
	}
}

// describe prints the facts of one file, and returns the entries of a directory.
func describe(name string) (entries []string) {
	var st unix.Stat_t
	if err := unix.Lstat(name, &st); err != nil {
		return nil // its directory's entries show that
	}
	of, kind := "file "+name+" ", st.Mode&unix.S_IFMT
	if kind == unix.S_IFDIR {
		of = "dir " + name + " "
	}
	fact(of+"mode", fmt.Sprintf("%o", st.Mode))
	fact(of+"owner", st.Uid, st.Gid)
	fact(of+"time", st.Mtim.Sec, st.Mtim.Nsec)
	fact(of+"links", st.Nlink)
	fact(of+"size", st.Size)
	fact(of+"inode", st.Dev, st.Ino, st.Ctim.Sec, st.Blocks)
	if kind == unix.S_IFLNK {
		target, _ := os.Readlink(name)
		fact(of+"target", target)
		return nil
	}
	fact(of+"access", unix.Access(name, unix.R_OK) == nil, unix.Access(name, unix.W_OK) == nil, unix.Access(name, unix.X_OK) == nil)
	fact(of+"attributes", attributes(name))
	if kind == unix.S_IFCHR {
		fact(of+"device", unix.Major(st.Rdev), unix.Minor(st.Rdev))
	}
	if kind != unix.S_IFDIR || name == "/proc" {
		return nil
	}
	dir, err := os.Open(name)
	if err != nil {
		return nil
	}
	defer dir.Close()
	entries, _ = dir.Readdirnames(0)
	fact(of+"order", entries[:min(len(entries), 20)])
	slices.Sort(entries)
	fact(of+"entries", len(entries), entries[:min(len(entries), 20)])
	return entries
}

// attributes returns a file's extended attributes, without the labels of the machine's security modules.
func attributes(name string) (all []string) {
	list, value := make([]byte, 4096), make([]byte, 4096)
	n, _ := unix.Llistxattr(name, list)
	for _, attribute := range strings.FieldsFunc(string(list[:max(n, 0)]), func(r rune) bool { return r == 0 }) {
		if strings.HasPrefix(attribute, "security.") && attribute != "security.capability" {
			continue
		}
		n, err := unix.Lgetxattr(name, attribute, value)
		all = append(all, fmt.Sprintf("%s=%x(%s)", attribute, value[:max(n, 0)], outcome(err)))
	}
	slices.Sort(all)
	return all
}

// changes tries to change files in each place.
func changes() {
	for _, dir := range []string{"/", "/etc", "/srv", "/dev", "/dev/shm", "/tmp", "/build", "/build/in"} {
		name := path.Join(dir, "new")
		err := os.WriteFile(name, []byte("#!/bin/sh\n"), 0o777)
		fact("change "+dir+" create", outcome(err))
		if err != nil {
			continue
		}
		var st unix.Stat_t
		_ = unix.Stat(name, &st) // it was just made
		try := func(what string, err error) { fact("change "+dir+" "+what, outcome(err)) }
		fact("change "+dir+" new file", fmt.Sprintf("%o", st.Mode), st.Uid, st.Gid)
		try("execute", unix.Access(name, unix.X_OK))
		try("chown to self", unix.Chown(name, os.Getuid(), os.Getgid()))
		try("chown to root", unix.Chown(name, 0, 0))
		try("set-user bit", unix.Chmod(name, 0o6755))
		try("attribute", unix.Setxattr(name, "user.a", []byte("1"), 0))
		try("hard link", unix.Link(name, name+"-link"))
		try("fifo", unix.Mkfifo(name+"-fifo", 0o644))
		try("device", unix.Mknod(name+"-null", unix.S_IFCHR|0o644, int(unix.Mkdev(1, 3))))
	}
	try := func(what string, err error) { fact("change "+what, outcome(err)) }
	try("input by a hard link", unix.Link("/build/many/1", "/build/many/link"))
	try("input by writing", os.WriteFile("/build/many/2", nil, 0))
	try("input by renaming", unix.Rename("/build/many/3", "/build/many/renamed"))
	try("input directory by renaming", unix.Rename("/build/moved", "/build/renamed"))
	try("/tmp mode", unix.Chmod("/tmp", 0o1777))
	for _, name := range []string{"/dev/stdout", "/dev/stderr", "/dev/null", "/dev/tty", "/dev/ptmx"} {
		f, err := os.OpenFile(name, os.O_WRONLY|unix.O_NOCTTY, 0)
		fact("open "+name, outcome(err))
		f.Close()
	}
}

// outputs leaves what the driver declares. Its facts show what was collected, and so whether these steps worked.
func outputs() {
	for _, dir := range []string{"out/closed", "out/empty", "escapes", "shut/deep"} {
		_ = os.MkdirAll(dir, 0o700)
	}
	for name, mode := range map[string]uint32{"out/private": 0o600, "out/suid": 0o4711, "out/unreadable": 0, "out/closed/file": 0o666, "shut/deep/file": 0o644} {
		_ = os.WriteFile(name, []byte(name), 0o600)
		_ = unix.Chmod(name, mode)
	}
	_ = os.Link("out/private", "out/twin")
	_ = os.Symlink("private", "out/link")
	_ = os.Symlink("/etc/passwd", "escapes/link")
	_ = unix.Mkfifo("fifo", 0o644)
	_ = unix.Chmod("out/closed", 0)
	_ = unix.Chmod("shut/deep", 0)
	_ = unix.Chmod("shut", 0)
	_ = unix.Chmod(".", 0o644)
}
