//go:build linux

// Inside prints all that a build can see of its sandbox. Each line is a fact: a name, a tab and a value. A fact has one
// aspect of one thing, so that an allowed difference hides no other. It then leaves outputs of every kind.
//
// The Go runtime changes signals, limits and descriptors. So the shell that starts this program first copies its own
// to /tmp/first.
package main

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// init keeps main on the first thread, which alone may read all of /proc/self.
func init() { runtime.LockOSThread() }

func main() {
	if name, _ := os.Hostname(); name != "gavel" {
		fmt.Fprintln(os.Stderr, "this program runs only in a sandbox")
		os.Exit(2)
	}
	process()
	mounts()
	files()
	tools()
	changes()
	outputs()
	calls() // last, because some calls change this process
}

func fact(name string, values ...any) {
	text := strings.TrimSpace(fmt.Sprintln(values...))
	fmt.Printf("%s\t%s\n", name, strings.NewReplacer("\n", `\n`, "\t", " ").Replace(text))
}

// outcome returns "ok", or the name of an error's number.
func outcome(err error) string {
	switch e := err.(type) {
	case nil:
		return "ok"
	case unix.Errno:
		return unix.ErrnoName(e)
	case interface{ Unwrap() error }:
		return outcome(e.Unwrap())
	}
	return err.Error()
}

func content(path string) string {
	b, err := os.ReadFile(path)
	if err != nil {
		return outcome(err)
	}
	return string(b)
}

func squeezed(text string) string { return strings.Join(strings.Fields(text), " ") }

// statusKeys are the lines of /proc/self/status that neither count nor measure.
var statusKeys = []string{
	"Umask", "Uid", "Gid", "Groups", "TracerPid", "SigPnd", "ShdPnd", "SigBlk", "SigIgn", "CapInh", "CapPrm", "CapEff", "CapBnd", "CapAmb",
	"NoNewPrivs", "Seccomp", "Seccomp_filters",
}

func process() {
	for line := range strings.Lines(content("/tmp/first/status")) {
		if key, value, _ := strings.Cut(line, ":"); slices.Contains(statusKeys, key) {
			fact("status "+key, squeezed(value))
		}
	}
	for line := range strings.Lines(content("/tmp/first/limits")) {
		if name, ok := strings.CutPrefix(line, "Max "); ok {
			values := strings.Fields(name[21:])
			fact("limit "+strings.TrimSpace(name[:21])+" soft", values[0])
			fact("limit "+strings.TrimSpace(name[:21])+" hard", values[1])
		}
	}
	fact("descriptors", squeezed(content("/tmp/first/fd")))
	for fd := range 3 {
		var st unix.Stat_t
		flags, _ := unix.FcntlInt(uintptr(fd), unix.F_GETFL, 0)
		err := unix.Fstat(fd, &st)
		fact(fmt.Sprint("descriptor ", fd), outcome(err), fmt.Sprintf("type %o, access %d", st.Mode&unix.S_IFMT, flags&(unix.O_ACCMODE|unix.O_NONBLOCK)))
	}
	groups, err := unix.Getgroups()
	fact("groups", groups, outcome(err))
	fact("environment", strings.ReplaceAll(content("/tmp/first/environ"), "\x00", " "))
	dir, _ := os.Getwd()
	fact("directory", dir)
	fact("process number", os.Getpid())
	session, _ := unix.Getsid(0)
	fact("process parent", os.Getppid(), "leads its session:", session == os.Getpid())
	nice, _ := unix.Getpriority(unix.PRIO_PROCESS, 0)
	fact("process nice", 20-nice)
	var cpus unix.CPUSet
	err = unix.SchedGetaffinity(0, &cpus)
	fact("processors", outcome(err), cpus.Count())
	var uts unix.Utsname
	_ = unix.Uname(&uts) // never fails
	fact("uname host", unix.ByteSliceToString(uts.Nodename[:]))
	fact("uname domain", unix.ByteSliceToString(uts.Domainname[:]))
	fact("uname kernel", unix.ByteSliceToString(uts.Release[:]), unix.ByteSliceToString(uts.Machine[:]))
	for _, name := range []string{"self/uid_map", "self/gid_map", "self/setgroups", "self/personality", "self/oom_score_adj", "self/timerslack_ns", "1/comm", "cpuinfo"} {
		fact("proc "+name, squeezed(content("/proc/"+name)))
	}
	var interfaces []string
	for line := range strings.Lines(content("/proc/net/dev")) {
		if name, _, ok := strings.Cut(line, ":"); ok {
			interfaces = append(interfaces, strings.TrimSpace(name))
		}
	}
	fact("proc net/dev", interfaces)
}

// mounts prints the file system and the flags of each place that a build uses, and the list of all mounts.
func mounts() {
	for _, path := range []string{"/", "/build", "/tmp", "/etc", "/srv", "/usr", "/dev", "/dev/shm", "/dev/pts", "/dev/mqueue", "/proc", "/proc/sys", "/sys"} {
		var st unix.Statfs_t
		if err := unix.Statfs(path, &st); err != nil {
			continue
		}
		fact("mount "+path+" type", fmt.Sprintf("%x", st.Type))
		for name, flag := range map[string]int64{"ro": unix.ST_RDONLY, "nosuid": unix.ST_NOSUID, "nodev": unix.ST_NODEV, "noexec": unix.ST_NOEXEC} {
			fact("mount "+path+" "+name, st.Flags&flag != 0)
		}
		if path == "/tmp" || path == "/dev/shm" {
			fact("mount "+path+" bytes", int64(st.Blocks)*st.Bsize)
			fact("mount "+path+" inodes", st.Files)
		}
	}
	var points []string
	for line := range strings.Lines(content("/proc/self/mountinfo")) {
		points = append(points, strings.Fields(line)[4])
	}
	slices.Sort(points)
	fact("mount points", points)
}

// tools runs what ordinary builds run.
func tools() {
	for name, script := range map[string]string{
		"id":            "id",
		"ulimit":        "for o in c d f l m n s t v; do ulimit -$o; done; umask",
		"ls files":      "ls -ln --full-time in/data in/run in/link",
		"ls dirs":       "ls -lnd --full-time in in/dir",
		"ls image":      "ls -ln --full-time /srv/files",
		"tar inputs":    "tar -cf - in/data in/run in/link in/dir | md5sum",
		"tar directory": "tar -cf - many | md5sum",
		"tar image":     "tar -cf - /srv/files/root /srv/files/twin /srv/files/other /srv/files/secret /srv/files/link | md5sum",
		"cp inputs":     "cp -a in /tmp/in; stat -c '%n %a %u %g %Y' /tmp/in /tmp/in/data /tmp/in/run",
		"cp image":      "cp -a /srv/files/root /srv/files/suid /tmp; stat -c '%n %a %u %g %Y' /tmp/root /tmp/suid",
		"install":       "install -D -m 755 in/data /tmp/a/b; stat -c '%n %a %u %g' /tmp/a /tmp/a/b",
		"install -o0":   "install -o 0 in/data /tmp/c",
	} {
		out, err := exec.Command("sh", "-c", script).Output()
		fact("tool "+name, string(out), outcome(err))
	}
}
