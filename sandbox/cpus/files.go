package cpus

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// bootSeconds is the boot time in /proc/stat. It is the same on every machine.
const bootSeconds = 946684800 // the year 2000

// kept lists the lines of /proc/cpuinfo that are copied from the machine. They depend only on the CPU model, and
// programs use them to choose instructions and tuning.
var kept = []string{
	// x86
	"vendor_id", "cpu family", "model", "model name", "stepping", "cache size", "fpu", "fpu_exception", "cpuid level", "wp",
	"flags", "clflush size", "cache_alignment", "address sizes", "power management",
	// arm64
	"Features", "CPU implementer", "CPU architecture", "CPU variant", "CPU part", "CPU revision",
}

// computedLines maps the lines of /proc/cpuinfo that are not copied from the machine to functions that compute their values.
// cpu is the CPU's number, and n is the number of CPUs.
var computedLines = map[string]func(cpu, n int) string{
	"processor":      func(cpu, _ int) string { return strconv.Itoa(cpu) },
	"physical id":    func(int, int) string { return "0" },
	"siblings":       func(_, n int) string { return strconv.Itoa(n) },
	"core id":        func(cpu, _ int) string { return strconv.Itoa(cpu) },
	"cpu cores":      func(_, n int) string { return strconv.Itoa(n) },
	"apicid":         func(cpu, _ int) string { return strconv.Itoa(cpu) },
	"initial apicid": func(cpu, _ int) string { return strconv.Itoa(cpu) },
	"cpu MHz":        func(int, int) string { return "1000.000" }, // the real value changes all the time
	"bogomips":       func(int, int) string { return "2000.00" },  // the real value changes with each boot
	"BogoMIPS":       func(int, int) string { return "2000.00" },
}

// cpuInfo returns the content of /proc/cpuinfo for n CPUs that resemble this machine's first CPU. It omits the lines that
// are not in kept or computedLines, such as microcode, bugs and their mitigations.
func cpuInfo(n int, machine string) string {
	first, _, _ := strings.Cut(machine, "\n\n")
	var b strings.Builder
	for cpu := range n {
		for line := range strings.Lines(first) {
			name, _, _ := strings.Cut(line, ":")
			title := strings.TrimSpace(name)
			if value, ok := computedLines[title]; ok {
				fmt.Fprintf(&b, "%s: %s\n", name, value(cpu, n))
			} else if slices.Contains(kept, title) {
				b.WriteString(strings.TrimSuffix(line, "\n") + "\n")
			}
		}
		b.WriteString("\n")
	}
	return b.String()
}

// stat returns the content of /proc/stat for a machine with n CPUs, with no recorded activity.
func stat(n int) string {
	var b strings.Builder
	idle := " 0 0 0 0 0 0 0 0 0 0\n"
	b.WriteString("cpu " + idle)
	for cpu := range n {
		b.WriteString("cpu" + strconv.Itoa(cpu) + idle)
	}
	fmt.Fprintf(&b, "intr 0\nctxt 0\nbtime %d\nprocesses 0\nprocs_running 1\nprocs_blocked 0\nsoftirq 0 0 0 0 0 0 0 0 0 0 0\n", bootSeconds)
	return b.String()
}

// The files and the directory that WriteFiles makes, relative to its directory. The command
// sees them at the same paths below /.
const (
	InfoFile = "proc/cpuinfo"
	StatFile = "proc/stat"
	SysDir   = "sys" // shown as /sys; it has only devices/system/cpu
)

// WriteFiles writes the /proc and /sys files for n CPUs into the new directory dir. They are readable by everybody, and
// should be mounted read-only. owner is their host UID and GID, or -1 for those of this process.
func WriteFiles(dir string, n, owner int) error {
	if err := write(dir, n); err != nil {
		return err
	}
	return filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		return errors.Join(err, os.Lchown(path, owner, owner))
	})
}

func write(dir string, n int) error {
	machine, err := os.ReadFile("/proc/cpuinfo")
	if err != nil {
		return fmt.Errorf("reading the machine's CPUs: %w", err)
	}
	return writeFiles(dir, n, string(machine))
}

func writeFiles(dir string, n int, machine string) error {
	numbers := "0\n"
	if n > 1 {
		numbers = "0-" + strconv.Itoa(n-1) + "\n"
	}
	const system = SysDir + "/devices/system/cpu"
	files := map[string]string{
		InfoFile: cpuInfo(n, machine), StatFile: stat(n),
		system + "/online": numbers, system + "/possible": numbers, system + "/present": numbers,
		system + "/offline": "\n", system + "/kernel_max": strconv.Itoa(n-1) + "\n",
	}
	dirs := []string{"proc"}
	for cpu := range n { // old C libraries count these directories
		dirs = append(dirs, system+"/cpu"+strconv.Itoa(cpu))
	}
	for _, d := range dirs {
		if err := makeDirs(dir, d); err != nil {
			return fmt.Errorf("writing the /proc and /sys files for %d CPUs: %w", n, err)
		}
	}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o444); err != nil {
			return fmt.Errorf("writing the /proc and /sys files for %d CPUs: %w", n, err)
		}
		// Independent of the worker's umask.
		if err := os.Chmod(filepath.Join(dir, name), 0o444); err != nil {
			return fmt.Errorf("writing the /proc and /sys files for %d CPUs: %w", n, err)
		}
	}
	return nil
}

// makeDirs makes a path below dir that everybody can enter, independent of the worker's
// umask.
func makeDirs(dir, path string) error {
	if err := os.MkdirAll(filepath.Join(dir, path), 0o755); err != nil {
		return err
	}
	for ; path != "."; path = filepath.Dir(path) {
		if err := os.Chmod(filepath.Join(dir, path), 0o755); err != nil {
			return err
		}
	}
	return os.Chmod(dir, 0o755)
}
