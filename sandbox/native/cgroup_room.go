package native

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// leafName is the child of a version 2 group into which makeRoom moves gavel's own processes.
const leafName = "gavel-worker"

// roomAttempts bounds how often makeRoom moves processes. gavel up may start further ones meanwhile.
const roomAttempts = 20

// makeRoom enables controllers for the children of a cgroup v2 group. The kernel refuses that while the group itself
// contains processes. If all of them belong to gavel, as in a service or a container, makeRoom moves them into a child
// group.
func makeRoom(dir string, unbound []string) error {
	leaf, head := filepath.Join(dir, leafName), topGavelProcess()
	for attempt := 0; ; attempt++ {
		err := enableControllers(dir, unbound)
		if err == nil || attempt == roomAttempts {
			return err
		}
		b, err := os.ReadFile(filepath.Join(dir, "cgroup.procs"))
		if err != nil {
			return fmt.Errorf("reading the processes of cgroup %s: %w", dir, err)
		}
		pids := strings.Fields(string(b))
		if slices.ContainsFunc(pids, func(pid string) bool { return isForeign(pid, head) }) {
			return fmt.Errorf("the worker needs its own cgroup, but cgroup %s has other processes: %s", dir, delegate)
		}
		if err := os.Mkdir(leaf, 0o755); err != nil && !errors.Is(err, os.ErrExist) {
			return fmt.Errorf("creating cgroup %s: %w", leaf, err)
		}
		for _, pid := range pids {
			if err := writeControl(filepath.Join(leaf, "cgroup.procs"), pid); err != nil && !errors.Is(err, unix.ESRCH) {
				return fmt.Errorf("moving into cgroup %s: %w", leaf, err)
			}
		}
	}
}

// topGavelProcess returns the PID of this process, or of its parent if the parent runs the same program, as with gavel up.
func topGavelProcess() string {
	parent := strconv.Itoa(os.Getppid())
	own, err := os.Stat("/proc/self/exe")
	if theirs, theirErr := os.Stat("/proc/" + parent + "/exe"); err == nil && theirErr == nil && os.SameFile(own, theirs) {
		return parent
	}
	return strconv.Itoa(os.Getpid())
}

// isForeign reports whether the process pid is neither head nor a descendant of head. It returns false for a process that
// has ended.
func isForeign(pid, head string) bool {
	for at := pid; at != head; {
		stat, err := os.ReadFile("/proc/" + at + "/stat")
		fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:])) // state, parent, …
		if err != nil || len(fields) < 2 {
			return at != pid || pid == "0" // 0 is the parent of PID 1, and stands for processes of other namespaces
		}
		at = fields[1]
	}
	return false
}
