package sandbox

// HiddenProc returns the paths in /proc that every sandbox shows as empty. These files describe the whole
// machine, so a command could use them to tell which worker it runs on. Build tools need meminfo, loadavg,
// uptime, version and self/mountinfo, so those files stay visible.
func HiddenProc() []string {
	paths := []string{
		// Container engines hide these.
		"acpi", "asound", "interrupts", "kcore", "keys", "latency_stats", "sched_debug", "scsi", "timer_list", "timer_stats",
		// These describe the kernel and its boot.
		"sys/kernel/random/boot_id", "cmdline", "bootconfig", "config.gz", "kallsyms", "modules", "key-users",
		// Disks.
		"diskstats", "partitions", "swaps", "mdstat", "fs",
		// Devices, memory and the true number of CPUs.
		"bus", "devices", "driver", "iomem", "ioports", "irq", "buddyinfo", "zoneinfo", "schedstat", "softirqs",
	}
	for i := range paths {
		paths[i] = "/proc/" + paths[i]
	}
	return paths
}
