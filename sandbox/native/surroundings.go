package native

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"gavel/sandbox"
	"gavel/sandbox/cpus"
	"gavel/sandbox/native/box"
)

// namedFiles are the files of /etc that contain the host name. Programs look in any of
// them, so a varied name must be in all.
var namedFiles = []string{"hostname", "hosts"}

// writtenName returns the step that writes one file of the sandbox's /etc, such as hosts or resolv.conf. The given host
// name replaces the default one in the file's text. The file is written to a tmpfs, which the mount of the inputs later
// hides.
func writtenName(name, hostname string) box.Step {
	content := strings.ReplaceAll(etcWritten[name], sandbox.Hostname, hostname)
	return box.Step{Op: box.Content, Target: etcTree + "/" + name, Options: content}
}

// variedNames returns the steps that cover /etc/hostname and /etc/hosts in the sandbox with files that contain the
// given host name. It returns no steps for the default host name.
func variedNames(hostname string) []box.Step {
	if hostname == sandbox.Hostname {
		return nil
	}
	steps := []box.Step{directory(etcTree)}
	for _, name := range namedFiles {
		steps = append(steps, writtenName(name, hostname),
			box.Step{Op: box.Bind, Source: etcTree + "/" + name, Target: "etc/" + name, Flags: readOnly})
	}
	return steps
}

// imageNames returns the steps that overlay namedFiles and resolvConf on an image's /etc, where they may be missing or
// be symlinks. With the machine's network, resolvConf is the machine's file. If the image's /etc is not a directory, it
// is left unchanged.
func (r *Runner) imageNames(dir, hostname string, network bool) ([]box.Step, error) {
	info, err := os.Lstat(filepath.Join(dir, "etc"))
	if err == nil && !info.IsDir() {
		return nil, nil
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	steps := []box.Step{directory(etcTree)}
	for _, name := range append(slices.Clone(namedFiles), resolvConf) {
		steps = append(steps, writtenName(name, hostname))
	}
	if err == nil {
		// /etc of the image is already mounted here. The overlay uses it as its source and
		// covers it.
		steps = append(steps, box.Step{Op: box.Alike, Source: "etc", Target: etcTree},
			box.Step{Op: box.Layers, Source: "etc", Target: "etc", Options: etcTree})
	} else {
		steps = append(steps, directory("etc"), box.Step{Op: box.Bind, Source: etcTree, Target: "etc", Flags: readOnly})
	}
	if network {
		steps = append(steps, tree(filepath.Join(r.dir, resolvConf), "etc/"+resolvConf))
	}
	return steps, nil
}

// cpusFor chooses the CPUs for s and returns their numbers, or none if the command may use all. n is the number of CPUs
// that the command sees. A limit above the machine's number of CPUs means all CPUs. A variation with more CPUs than the
// machine has is an error.
func (r *Runner) cpusFor(s sandbox.Spec) (taken []int, n int, err error) {
	n = s.Surroundings().CPUs
	if s.Variation.CPUs == 0 {
		n = min(n, r.spread.Count())
	}
	if n == 0 {
		return nil, r.spread.Count(), nil
	}
	taken, err = r.spread.Take(n)
	return taken, n, unavailable(err)
}

// cpuSteps returns the steps that mount the simulated /proc and /sys files in dir, which Runner.cpuDir returns.
func cpuSteps(dir string) []box.Step {
	return []box.Step{
		directory(cpuTree), tree(dir, cpuTree), directory(cpus.SysDir),
		{Op: box.Bind, Source: cpuTree + "/" + cpus.SysDir, Target: cpus.SysDir, Flags: readOnly},
		{Op: box.Bind, Source: cpuTree + "/" + cpus.InfoFile, Target: cpus.InfoFile, Flags: readOnly},
		{Op: box.Bind, Source: cpuTree + "/" + cpus.StatFile, Target: cpus.StatFile, Flags: readOnly},
	}
}

// cpuDir returns the directory with the simulated /proc and /sys files for n CPUs. It creates the files on first use.
func (r *Runner) cpuDir(n int) (string, error) {
	dir := filepath.Join(r.dir, "cpus", strconv.Itoa(n))
	if _, err := os.Stat(dir); err == nil {
		return dir, nil
	}
	making, err := os.MkdirTemp(filepath.Join(r.dir, "cpus"), "new-")
	if err != nil {
		return "", err
	}
	owner := -1
	if r.ranged {
		owner = IDBase
	}
	if err := cpus.WriteFiles(making, n, owner); err != nil {
		return "", err
	}
	err = os.Rename(making, dir)
	if errors.Is(err, fs.ErrExist) { // another run was faster
		err = os.RemoveAll(making)
	}
	return dir, err
}
