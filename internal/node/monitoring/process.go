package monitoring

import (
	"os"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"

	"gavel/internal/base/hostos"
)

// Process adds metrics about this process, under the names that Prometheus' own clients
// use. Where the system does not tell one, it is missing. The library's own collectors would change the
// help texts and add dozens of metrics.
func (r *Registry) Process() {
	began := float64(time.Now().UnixMilli()) / 1000
	r.Gauge("process_start_time_seconds", "Start of the process, in seconds since 1970.", nil, func(set Set) { set(began) })
	r.Gauge("go_goroutines", "Goroutines that exist now.", nil, func(set Set) { set(float64(runtime.NumGoroutine())) })
	r.Total("process_cpu_seconds_total", "Processor time that the process has used.", nil, func(set Set) {
		var use syscall.Rusage
		if syscall.Getrusage(syscall.RUSAGE_SELF, &use) == nil {
			set(time.Duration(use.Utime.Nano() + use.Stime.Nano()).Seconds())
		}
	})
	r.Gauge("process_resident_memory_bytes", "Memory that the process has in RAM.", nil, func(set Set) {
		text, _ := os.ReadFile("/proc/self/statm") // only Linux has it
		if fields := strings.Fields(string(text)); len(fields) > 1 {
			if pages, err := strconv.ParseInt(fields[1], 10, 64); err == nil {
				set(float64(pages * int64(os.Getpagesize())))
			}
		}
	})
	r.Gauge("process_open_fds", "Files and connections that the process has open.", nil, func(set Set) {
		if open, err := os.ReadDir("/proc/self/fd"); err == nil {
			set(float64(len(open) - 1)) // one is the directory itself
		}
	})
}

// Version adds the metric whose label is the program's version.
func (r *Registry) Version(version string) {
	r.Gauge("gavel_version_info", "Always 1. The label is the version of this node's program.", []string{"version"}, func(set Set) { set(1, version) })
}

// Free adds a gauge of the free bytes on the file system that contains dir.
func (r *Registry) Free(name, help, dir string) {
	r.Gauge(name, help, nil, func(set Set) {
		if _, free, err := hostos.Room(dir); err == nil {
			set(float64(free))
		}
	})
}

// Inodes adds the gauges PREFIX_inodes and PREFIX_free_inodes for the file system that contains dir. disk is that file
// system's name in the help texts.
func (r *Registry) Inodes(prefix, disk, dir string) {
	r.Gauge(prefix+"_inodes", "Inodes of "+disk+", or 0 if it has no limit.", nil, func(set Set) { set(float64(hostos.InodesOf(dir).Total)) })
	r.Gauge(prefix+"_free_inodes", "Free inodes of "+disk+", or 0 if it has no limit.", nil, func(set Set) { set(float64(hostos.InodesOf(dir).Free)) })
}
