//go:build linux

package doctor

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"gavel/internal/base/userns"
)

// machine holds the properties of this machine that can explain a weak sandbox.
type machine struct {
	Kernel    string `json:"kernel"`
	User      int    `json:"user"`
	Container string `json:"container,omitempty"` // kubernetes, docker or podman
	Systemd   bool   `json:"systemd"`
	Cgroups   int    `json:"cgroups"` // the version that has the controllers; 0 if none is mounted
	ReadOnly  bool   `json:"cgroups_read_only"`
	Seccomp   bool   `json:"seccomp"` // this process's system calls are filtered
}

func thisMachine() machine {
	exists := func(path string) bool { _, err := os.Stat(path); return err == nil }
	m := machine{User: os.Geteuid(), Container: userns.Container(), Systemd: exists("/run/systemd/system")}
	var name unix.Utsname
	if unix.Uname(&name) == nil {
		m.Kernel = unix.ByteSliceToString(name.Release[:])
	}
	for _, dir := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/memory"} {
		var fs unix.Statfs_t
		if unix.Statfs(dir, &fs) != nil {
			continue
		}
		if version := map[int64]int{unix.CGROUP_SUPER_MAGIC: 1, unix.CGROUP2_SUPER_MAGIC: 2}[int64(fs.Type)]; version > 0 {
			m.Cgroups, m.ReadOnly = version, fs.Flags&unix.ST_RDONLY != 0
		}
	}
	mode, _ := unix.PrctlRetInt(unix.PR_GET_SECCOMP, 0, 0, 0, 0) // a kernel without seccomp filters nothing
	m.Seccomp = mode == unix.SECCOMP_MODE_FILTER
	return m
}

func (m machine) String() string {
	text := fmt.Sprintf("Linux %s, user %d", m.Kernel, m.User)
	if m.Container != "" {
		text += ", in a container of " + m.Container
	}
	if m.Systemd {
		text += ", systemd"
	}
	switch {
	case m.Cgroups == 0:
		return text + ", no cgroups"
	case m.ReadOnly:
		return text + fmt.Sprintf(", cgroups v%d (read-only)", m.Cgroups)
	}
	return text + fmt.Sprintf(", cgroups v%d", m.Cgroups)
}

// changes returns advice on how to give the native sandbox usable cgroups on this machine.
func (m machine) changes() []string {
	switch {
	case m.ReadOnly && m.Container != "":
		return []string{userns.Privilege(m.Container)}
	case m.ReadOnly:
		return []string{"remove ProtectControlGroups= from the worker's unit"}
	case m.Cgroups == 0:
		return []string{"mount cgroups: mount -t cgroup2 cgroup2 /sys/fs/cgroup"}
	case m.Cgroups == 1 && m.User != 0:
		return []string{"boot with systemd.unified_cgroup_hierarchy=1, because only root can use cgroups v1"}
	case m.Systemd:
		return []string{"use the unit gavel-worker@NAME or gavel-farm, which get cgroups from systemd"}
	}
	return nil
}
