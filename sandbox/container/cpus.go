package container

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"gavel/sandbox"
	"gavel/sandbox/cpus"
)

// cpusDir is the directory in a Place with the simulated /proc and /sys files for each number of CPUs.
const cpusDir = "cpus"

// CPUs chooses the CPUs that each run's command sees and may use. It is safe for concurrent
// use.
type CPUs struct {
	spread *cpus.Spread
	place  *Place
	dir    string
}

// CPUs returns a CPU chooser that keeps its simulated /proc and /sys files in the Place.
func (p *Place) CPUs() (*CPUs, error) {
	spread, err := cpus.NewSpread()
	if err != nil {
		return nil, err
	}
	c := &CPUs{spread: spread, place: p, dir: filepath.Join(p.Dir, cpusDir)}
	// The machine's CPUs may have changed since these files were written.
	if err := os.RemoveAll(c.dir); err != nil {
		return nil, fmt.Errorf("removing an earlier worker's CPU files: %w", err)
	}
	return c, c.makeDir()
}

func (c *CPUs) makeDir() error {
	if err := errors.Join(os.MkdirAll(c.dir, 0o755), os.Chmod(c.dir, 0o755)); err != nil {
		return fmt.Errorf("creating the directory for CPU files: %w", err)
	}
	return nil
}

// For chooses the CPUs for s and returns their numbers, or none if the command may use all. dir contains the matching
// /proc and /sys files (see cpus.WriteFiles). A limit above the machine's number of CPUs means all CPUs. A variation
// with more CPUs than the machine has is an error.
func (c *CPUs) For(s sandbox.Spec) (taken []uint32, dir string, err error) {
	n := s.Surroundings().CPUs
	if s.Variation.CPUs == 0 {
		n = min(n, c.spread.Count())
	}
	if n > 0 {
		numbers, err := c.spread.Take(n)
		if err != nil {
			return nil, "", Unavailable(err)
		}
		for _, number := range numbers {
			taken = append(taken, uint32(number))
		}
	} else {
		n = c.spread.Count()
	}
	if dir, err = c.filesFor(n); err != nil {
		return nil, "", Unavailable(fmt.Errorf("creating the /proc and /sys files for %d CPUs: %w", n, err))
	}
	return taken, dir, nil
}

// filesFor returns the directory with the /proc and /sys files for n CPUs, and creates it if necessary.
func (c *CPUs) filesFor(n int) (string, error) {
	dir := filepath.Join(c.dir, strconv.Itoa(n))
	if _, err := os.Stat(dir); err == nil {
		return dir, nil
	}
	making, err := os.MkdirTemp(c.dir, "new-")
	if errors.Is(err, fs.ErrNotExist) { // another program removed the directory
		if err = errors.Join(c.place.repair(), c.makeDir()); err == nil {
			making, err = os.MkdirTemp(c.dir, "new-")
		}
	}
	if err != nil {
		return "", err
	}
	if err := cpus.WriteFiles(making, n, c.place.group); err != nil {
		return "", err
	}
	err = os.Rename(making, dir)
	if errors.Is(err, fs.ErrExist) { // another run was faster
		err = os.RemoveAll(making)
	}
	return dir, err
}

// CPUFiles maps each file in a directory that For returned to its mount target in the container. It is for containers
// with a complete /proc and /sys.
var CPUFiles = map[string]string{
	cpus.InfoFile:               "/proc/cpuinfo",
	cpus.StatFile:               "/proc/stat",
	cpus.SysDir + "/" + cpuTree: "/sys/" + cpuTree,
}

const cpuTree = "devices/system/cpu"
