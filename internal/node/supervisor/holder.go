//go:build linux

package supervisor

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"gavel/internal/base/hostos"
)

// Holder returns the process that has locked a file with flock, or nil if the file is not locked.
func Holder(path string) (*os.Process, error) {
	file, err := os.Lstat(path)
	if err != nil {
		return nil, err
	}
	if !file.Mode().IsRegular() { // a link could lead to the lock of any other program
		return nil, fmt.Errorf("%s is not a regular file, so gavel up did not make it", path)
	}
	locks, err := os.ReadFile("/proc/locks")
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(string(locks)) { // 1: FLOCK ADVISORY WRITE PID DEVICE:INODE 0 EOF
		fields := strings.Fields(line)
		if len(fields) < 5 || fields[1] != "FLOCK" || fields[3] != "WRITE" {
			continue
		}
		pid, err := strconv.Atoi(fields[4])
		if err != nil || pid <= 0 {
			continue
		}
		// The handle is taken before the check, so a later process with the same pid gets no signal.
		p, err := os.FindProcess(pid)
		if err != nil {
			continue
		}
		if holds(pid, file) {
			return p, nil
		}
		_ = p.Release() // it never fails on Linux
	}
	if held, err := hostos.Locked(path); err != nil || !held {
		return nil, err
	}
	return nil, errors.New("the farm's gavel up process runs in another container, on another machine or as another user. Stop it there")
}

// holds reports whether the process pid holds a flock on file. It inspects the process's descriptors, because on some
// file systems /proc/locks and stat report different devices.
func holds(pid int, file os.FileInfo) bool {
	dir := fmt.Sprint("/proc/", pid)
	descriptors, _ := os.ReadDir(filepath.Join(dir, "fd")) // none, if the process has ended or is another user's
	for _, d := range descriptors {
		info, err := os.ReadFile(filepath.Join(dir, "fdinfo", d.Name()))
		if err != nil || !bytes.Contains(info, []byte("FLOCK")) {
			continue
		}
		if open, err := os.Stat(filepath.Join(dir, "fd", d.Name())); err == nil && os.SameFile(open, file) {
			return true
		}
	}
	return false
}

// Ended reports whether a process has ended, also if its parent has not waited for it yet.
func Ended(p *os.Process) bool {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.Pid))
	if err != nil || p.Signal(syscall.Signal(0)) != nil {
		return true
	}
	return bytes.HasPrefix(stat[bytes.LastIndexByte(stat, ')')+1:], []byte(" Z"))
}
