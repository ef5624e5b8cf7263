//go:build linux

package protecteddirs

import (
	"fmt"
	"os"
	"os/user"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

// systemHomes are the homes of system accounts. They hold programs, and nobody's private files.
var systemHomes = []string{"/bin", "/sbin", "/lib", "/usr", "/usr/bin", "/usr/sbin", "/usr/lib", "/usr/games", "/usr/share", "/usr/local"}

// Check returns an error if a build could read one of a node's directories or files, also through a symlink or a bind
// mount. The directories need not exist yet. Files that do not exist are skipped.
func (v View) Check(dirs []string, files ...string) error {
	table, err := readMounts()
	if err != nil {
		return err
	}
	files = slices.DeleteFunc(slices.Clone(files), func(name string) bool {
		_, err := os.Stat(name)
		return err != nil
	})
	for _, name := range slices.Concat(dirs, files) {
		if name == "" {
			continue
		}
		shown, err := v.shows(table, name, true)
		if err != nil {
			return err
		}
		if shown != "" {
			return fmt.Errorf("builds on this machine can read %s, so they could read the keys and other private files in %s. Move it to a place that builds do not see, such as /var/lib/gavel or ~/gavel, and name that place with --farm, --dir or in the configuration", shown, name)
		}
	}
	return nil
}

// CheckHome returns an error if a build could read the home directory of this process's user.
func (v View) CheckHome() error {
	table, err := readMounts()
	if err != nil {
		return err
	}
	for _, home := range homes() {
		shown, err := v.shows(table, home, false)
		if err != nil {
			return err
		}
		if shown != "" {
			return fmt.Errorf("builds on this machine can read %s, so they could read your home directory %s. Run gavel as a user whose home and $HOME lie elsewhere, such as in /home, or use the sandbox docker or oci", shown, home)
		}
	}
	return nil
}

func readMounts() (mounts, error) {
	text, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return nil, fmt.Errorf("checking which directories builds can read: %w", err)
	}
	return parseMounts(string(text)), nil
}

// homes returns $HOME and the homes of this user and of the user who ran sudo. It omits those that do not exist, and those
// of system accounts.
func homes() []string {
	all := []string{os.Getenv("HOME")}
	if u, err := user.LookupId(fmt.Sprint(os.Geteuid())); err == nil {
		all = append(all, u.HomeDir)
	}
	if u, err := user.Lookup(os.Getenv("SUDO_USER")); err == nil && os.Geteuid() == 0 {
		all = append(all, u.HomeDir)
	}
	return slices.DeleteFunc(all, func(home string) bool {
		var st syscall.Stat_t
		real, err := resolve(home)
		if err != nil || syscall.Stat(home, &st) != nil || slices.Contains(systemHomes, real) {
			return true
		}
		return int(st.Uid) != os.Geteuid() && unix.Access(home, unix.W_OK) != nil // such as /usr/share/httpd
	})
}

// shows returns the path at which a build could read name, or "". If parts is true, a mount of any part of name counts too.
func (v View) shows(table mounts, name string, parts bool) (string, error) {
	real, err := resolve(name)
	if err != nil {
		return "", fmt.Errorf("checking whether builds can read %s: %w", name, err)
	}
	trees := v.Whole
	if info, err := os.Stat(real); err != nil || info.Mode()&0o004 != 0 {
		trees = slices.Concat(trees, v.Public)
	}
	private := table.locate(real)
	for _, tree := range trees {
		tree, err := resolve(tree)
		if err != nil {
			return "", fmt.Errorf("checking which directories builds can read: %w", err)
		}
		if within(real, tree) || private.within(table.locate(tree)) {
			return tree, nil
		}
		for _, m := range table {
			if within(m.point, tree) && (private.within(m.source) || parts && m.source.within(private)) {
				return m.point, nil
			}
		}
	}
	return "", nil
}
