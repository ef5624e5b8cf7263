package native

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"gavel/sandbox"
	"gavel/sandbox/native/box"
)

// chooseUsers reports whether sandboxes can get their own range of the machine's user ids, which begins at IDBase. For
// that, this process must be root in a user namespace that contains these ids.
//
// Otherwise commands run as the worker's own user. chooseUsers returns an error if that user is the machine's root,
// because the kernel lets root access machine-wide files in /proc.
func chooseUsers(uid int, idMaps ...string) (ranged bool, err error) {
	if uid != 0 {
		return false, nil
	}
	ranged = true
	for _, m := range idMaps {
		ranged = ranged && covers(m, box.HostBase, box.HostBase+box.Users-1)
	}
	if !ranged && isRoot(idMaps[0]) {
		return false, fmt.Errorf("this worker runs as root in a user namespace that lacks user ids %d to %d; start the worker as an ordinary user, or add these ids to the namespace", box.HostBase, box.HostBase+box.Users-1)
	}
	return ranged, nil
}

// profiles returns the sandbox profiles that the runner supports, the preferred one first. A profile is a version of
// the sandbox's behaviour as a command sees it.
func (r *Runner) profiles() []sandbox.Profile {
	all := []sandbox.Profile{{Number: 2}, {Number: 2, OneUser: true}, {Number: 1}, {Number: 1, OneUser: true}}
	return slices.DeleteFunc(all, func(p sandbox.Profile) bool { return !r.ranged && !p.OneUser })
}

// rooted reports whether the sandbox of s has the full range of users, including root. If not, the command's user is
// the only one.
func (r *Runner) rooted(s sandbox.Spec) bool { return r.ranged && !s.Profile.OneUser }

// hostUID returns the host UID of the command's user. It is valid only if the runner maps a range of host users
// (Runner.ranged).
func hostUID(s sandbox.Spec) int {
	if s.Profile.OneUser {
		return box.HostSingle
	}
	return IDBase + s.Surroundings().UID
}

// Profiles returns the profiles that a runner of this process would give. It starts no runner.
func Profiles() ([]sandbox.Profile, error) {
	users, groups, err := readIDMaps()
	if err != nil {
		return nil, err
	}
	ranged, err := chooseUsers(os.Getuid(), users, groups)
	return (&Runner{ranged: ranged}).profiles(), err
}

// readIDMaps reads which users and groups this process's user namespace has.
func readIDMaps() (users, groups string, err error) {
	u, err := os.ReadFile("/proc/self/uid_map")
	if err != nil {
		return "", "", fmt.Errorf("reading the users of this user namespace: %w", err)
	}
	g, err := os.ReadFile("/proc/self/gid_map")
	if err != nil {
		return "", "", fmt.Errorf("reading the groups of this user namespace: %w", err)
	}
	return string(u), string(g), nil
}

// isRoot returns whether the namespace's root is also root in the namespace around it.
func isRoot(idMap string) bool {
	for line := range strings.Lines(idMap) {
		if f := strings.Fields(line); len(f) == 3 && f[0] == "0" && f[1] == "0" {
			return true
		}
	}
	return false
}

// ownerOptions returns the mount options that make uid the owner of a file system. It returns "" if the sandbox has only one
// user.
func ownerOptions(rooted bool, uid int) string {
	if !rooted {
		return ""
	}
	return fmt.Sprintf(",uid=%d,gid=%d", uid, uid)
}

// covers returns whether one line of a map (user_namespaces(7)) contains all ids from first
// to last.
func covers(idMap string, first, last uint64) bool {
	for line := range strings.Lines(idMap) {
		var inside, outside, length uint64
		if n, err := fmt.Sscan(line, &inside, &outside, &length); err != nil || n != 3 {
			continue
		}
		if inside <= first && last < inside+length {
			return true
		}
	}
	return false
}
