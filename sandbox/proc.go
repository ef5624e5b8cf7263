package sandbox

// HiddenProc returns the paths in /proc that every sandbox shows as empty. They describe the whole
// machine, so a command could recognise one worker by them. Build tools need meminfo, loadavg, uptime,
// version and self/mountinfo, so these stay.
func HiddenProc() []string {
	paths := []string{
		// Container engines hide these.
		"acpi", "asound", "interrupts", "kcore", "keys", "latency_stats", "sched_debug", "scsi", "timer_list", "timer_stats",
		// The kernel and its start.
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
