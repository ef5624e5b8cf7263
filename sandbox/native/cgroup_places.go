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

// cgroupPlaces lists the directories in which this process may create cgroups, for one cgroup version.
type cgroupPlaces struct {
	unified bool              // version 2
	dirs    map[string]string // directories by controller; version 2 has only one, with the key ""
	unbound []string          // only with version 2: optional controllers that are missing there
}

// findCgroups returns the places for cgroups. It reads where the hierarchies are mounted,
// and this process's own groups, from the texts of /proc/self/mountinfo and
// /proc/self/cgroup (proc(5), cgroups(7)). It prefers version 1 if that has all
// controllers, because a machine with both versions ("hybrid") has its controllers in
// version 1.
func findCgroups(mountinfo, self string) ([]cgroupPlaces, error) {
	own := make(map[string]string) // path in the hierarchy by controller; "" is version 2
	for line := range strings.Lines(self) {
		f := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(f) != 3 {
			continue
		}
		for c := range strings.SplitSeq(f[1], ",") {
			own[c] = f[2]
		}
	}
	v1 := cgroupPlaces{dirs: make(map[string]string)}
	var found []cgroupPlaces
	for line := range strings.Lines(mountinfo) {
		front, back, ok := strings.Cut(strings.TrimSpace(line), " - ")
		f, b := strings.Fields(front), strings.Fields(back)
		if !ok || len(f) < 5 || len(b) < 3 {
			continue
		}
		root, point := unescape(f[3]), unescape(f[4])
		switch b[0] {
		case "cgroup2":
			// This process's own group comes first, because it may be delegated. Only root
			// can use the top group. The leaf of makeRoom stands for its parent.
			for _, dir := range slices.Compact([]string{strings.TrimSuffix(groupDir(point, root, own[""]), "/"+leafName), point}) {
				found = append(found, cgroupPlaces{unified: true, dirs: map[string]string{"": dir}})
			}
		case "cgroup":
			for c := range strings.SplitSeq(b[2], ",") {
				if slices.Contains(controllers, c) && v1.dirs[c] == "" {
					v1.dirs[c] = groupDir(point, root, own[c])
				}
			}
		}
	}
	if len(v1.dirs) == len(controllers) {
		return []cgroupPlaces{v1}, nil
	}
	if len(found) == 0 {
		return nil, errors.New("no cgroup file system with the memory, pids and cpu controllers is mounted")
	}
	return found, nil
}

// groupDir returns the directory of a cgroup below a mount point, or the mount point itself if the mount does not contain
// the group. In a container, a mount often shows only a part of the hierarchy, or shows it under another name.
func groupDir(point, root, group string) string {
	// In a cgroup namespace, the path of a group outside of it begins with "/..".
	if strings.HasPrefix(group+"/", "/../") {
		return point
	}
	rel, err := filepath.Rel(root, group)
	if err != nil || rel == ".." || strings.HasPrefix(rel, "../") {
		return point
	}
	return filepath.Join(point, rel)
}

// unescape replaces the octal escapes of mountinfo.
func unescape(s string) string {
	return strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace(s)
}

// openCgroups makes a runner's cgroups in the first place that works.
func openCgroups(name string) (*cgroups, error) {
	mountinfo, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return nil, err
	}
	self, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return nil, err
	}
	places, err := findCgroups(string(mountinfo), string(self))
	if err != nil {
		return nil, err
	}
	systemd := exists("/run/systemd/system") // sd_booted(3)
	var failures []error
	for _, p := range places {
		var err error
		if p.unified && systemd && os.Geteuid() == 0 { // other users can only write to groups that were given to them
			err = delegated(p.dirs[""], attribute)
		}
		if err == nil {
			var c *cgroups
			if c, err = openPlace(p, name); err == nil {
				return c, nil
			}
		}
		failures = append(failures, err)
	}
	return nil, errors.Join(failures...)
}

// delegated returns an error unless systemd delegated a version 2 group, or one above it.
// systemd marks delegated groups with an attribute. It manages all other groups alone and
// undoes what other programs do there (see its CGROUP_DELEGATION.md).
func delegated(dir string, attribute func(dir, name string) string) error {
	for at := dir; at != "/" && at != "."; at = filepath.Dir(at) {
		for _, name := range []string{"trusted.delegate", "user.delegate"} {
			if attribute(at, name) == "1" {
				return nil
			}
		}
	}
	return fmt.Errorf("systemd manages cgroup %s and has not delegated it to the worker: %s", dir, delegate)
}

// attribute returns the value of an extended attribute, or "" if there is none.
func attribute(dir, name string) string {
	var value [16]byte
	n, err := unix.Getxattr(dir, name, value[:])
	if err != nil {
		return ""
	}
	return string(value[:n])
}

func openPlace(p cgroupPlaces, name string) (*cgroups, error) {
	if p.unified {
		var err error
		if p.unbound, err = checkControllers(p.dirs[""]); err != nil {
			return nil, err
		}
		if err := makeRoom(p.dirs[""], p.unbound); err != nil {
			return nil, err
		}
	}
	return newCgroups(p, name)
}

// delegate is the advice for the operator if a cgroup v2 group cannot be used.
const delegate = "start the worker in a scope of its own (systemd-run --scope -p Delegate=yes gavel worker ..., and --user before --scope unless you are root), or write Delegate=yes into the [Service] section of its unit"

// checkControllers returns the optional controllers that a cgroup v2 group lacks. Only cpu is optional, because many systems do
// not delegate it to users. It returns an error if another controller is missing, or if the group is for threads only.
func checkControllers(dir string) (unbound []string, err error) {
	// The top group has no such file. Its type is always domain.
	if b, err := os.ReadFile(filepath.Join(dir, "cgroup.type")); err == nil && strings.TrimSpace(string(b)) != "domain" {
		return nil, fmt.Errorf("cgroup %s has the type %q, in which memory cannot be limited; %s", dir, strings.TrimSpace(string(b)), delegate)
	}
	b, err := os.ReadFile(filepath.Join(dir, "cgroup.controllers"))
	if err != nil {
		return nil, fmt.Errorf("reading the controllers of cgroup %s: %w", dir, err)
	}
	var missing []string
	for _, c := range controllers {
		if !slices.Contains(strings.Fields(string(b)), c) {
			missing = append(missing, c)
		}
	}
	if slices.ContainsFunc(missing, func(c string) bool { return c != "cpu" }) {
		return nil, fmt.Errorf("cgroup %s lacks the controllers %s: %s", dir, strings.Join(missing, " and "), delegate)
	}
	return missing, nil
}

// OwnGroup returns the cgroup that systemd delegated to this process, as a path from the
// mount of version 2, and makes sure that groups can be made in it. It returns "" on
// machines without systemd and with cgroups of version 1. If systemd has delegated none,
// the error says what to do.
func OwnGroup() (string, error) {
	if !exists("/run/systemd/system") { // sd_booted(3)
		return "", nil
	}
	mountinfo, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return "", err
	}
	self, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return "", err
	}
	return ownGroup(string(mountinfo), string(self), attribute)
}

func ownGroup(mountinfo, self string, attribute func(dir, name string) string) (string, error) {
	places, err := findCgroups(mountinfo, self)
	if err != nil || !places[0].unified {
		return "", nil
	}
	dir, top := places[0].dirs[""], places[len(places)-1].dirs[""]
	if err := delegated(dir, attribute); err != nil {
		return "", err
	}
	unbound, err := checkControllers(dir)
	if err == nil {
		err = makeRoom(dir, unbound)
	}
	if err != nil {
		return "", err
	}
	return filepath.Rel(top, dir)
}

// sweepCgroups kills and removes what a dead runner with this name left.
func sweepCgroups(name string) error {
	mountinfo, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return err
	}
	self, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return err
	}
	places, err := findCgroups(string(mountinfo), string(self))
	if err != nil {
		return nil // without cgroups, none can be left
	}
	var failures []error
	for _, p := range places {
		for _, parent := range p.dirs {
			failures = append(failures, sweepGroup(filepath.Join(parent, name)))
		}
	}
	return errors.Join(failures...)
}

// sweepGroup kills the processes in the children of dir, and removes the children and dir.
func sweepGroup(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		if errors.Is(err, os.ErrNotExist) {
			return nil
		}
		return err
	}
	c := &cgroups{removeDir: unix.Rmdir}
	var failures []error
	for _, e := range entries {
		if !e.IsDir() {
			continue
		}
		child := filepath.Join(dir, e.Name())
		if kill := filepath.Join(child, "cgroup.kill"); exists(kill) {
			failures = append(failures, writeControl(kill, "1")) // kills all at once, including those that are started meanwhile
		} else if b, err := os.ReadFile(filepath.Join(child, "cgroup.procs")); err == nil {
			for field := range strings.FieldsSeq(string(b)) {
				if pid, err := strconv.Atoi(field); err == nil && pid > 1 {
					_ = unix.Kill(pid, unix.SIGKILL) // it may have ended already
				}
			}
		}
		failures = append(failures, c.removeSoon(child))
	}
	return errors.Join(append(failures, c.removeSoon(dir))...)
}

func exists(file string) bool {
	_, err := os.Stat(file)
	return err == nil
}
