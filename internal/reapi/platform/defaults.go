package platform

import (
	"cmp"
	"slices"
	"strings"

	"gavel/raftfsm/build"
)

// InEffect returns the effective platform table: the admin's rows, followed by the default rows that they do not
// override.
func InEffect(own []build.PlatformRow) []build.PlatformRow {
	return slices.Concat(own, slices.DeleteFunc(slices.Clone(defaults), func(d build.PlatformRow) bool {
		return slices.ContainsFunc(own, func(r build.PlatformRow) bool {
			return r.Same(&d) || r.Value == "*" && strings.EqualFold(r.Name, d.Name)
		})
	}))
}

// Row returns a row of the platform table that matches a property, given as NAME or NAME=VALUE.
func Row(property string) build.PlatformRow {
	name, value, _ := strings.Cut(property, "=")
	return build.PlatformRow{Name: name, Value: cmp.Or(value, "*")}
}

// rows returns one entry of the platform table for each property in a list. The properties are separated by white
// space, and each is NAME or NAME=VALUE. Each entry is a copy of the argument `like`, with that property's name and
// value.
func rows(like build.PlatformRow, properties string) (all []build.PlatformRow) {
	for property := range strings.FieldsSeq(properties) {
		r := Row(property)
		like.Name, like.Value = r.Name, r.Value
		all = append(all, like)
	}
	return all
}

func mean(m build.Meaning, properties string) []build.PlatformRow {
	return rows(build.PlatformRow{Means: m}, properties)
}

func warn(why, properties string) []build.PlatformRow {
	return rows(build.PlatformRow{Means: build.MeansWarn, Why: why}, properties)
}

func refuse(why, properties string) []build.PlatformRow {
	return rows(build.PlatformRow{Means: build.MeansRefuse, Why: why}, properties)
}

// usualArchitecture is left out of an action, so that the action keeps the digest of its stored results.
const usualArchitecture = "linux/amd64"

// defaults holds the built-in entries of the platform table, which says what each platform property of an action means
// to the farm. The entries cover the properties that clients send to other build farms. A property that is only a hint
// is ignored. A property that asks for something that most actions can do without causes a warning. A property is
// refused if it demands other machines, or if ignoring it would silently change results.
var defaults = slices.Concat(
	mean(build.MeansImage, "container-image root"),
	mean(build.MeansIgnore, "container-image=none container-registry-username container-registry-password"),
	mean(build.MeansSilo, "cache-silo-key cache-silo reproxy-version lre-*"),
	mean(build.MeansPool, "Pool"), // build.Platforms.RoutesTo knows this row
	mean(build.MeansIgnore, "Pool=default choose-queue=default"),

	mean(build.MeansMemory, "memory max-mem"),
	mean(build.MeansMinMemory, "min-mem EstimatedMemory"),
	rows(build.PlatformRow{Means: build.MeansMinMemory, Unit: "KiB"}, "memory_kb"),
	rows(build.PlatformRow{Means: build.MeansMinMemory, Unit: "MiB"}, "memory_mb resources:memory"),
	rows(build.PlatformRow{Means: build.MeansMinMemory, Unit: "2.5GB"}, "EstimatedComputeUnits"),
	mean(build.MeansDisk, "disk"),
	mean(build.MeansMinDisk, "EstimatedFreeDiskBytes"),
	mean(build.MeansCPUs, "cpus cores max-cores"),
	mean(build.MeansPids, "pids"),
	mean(build.MeansTimeout, "default-timeout"),
	// An action may use all CPUs unless it has a limit, so a minimum changes nothing.
	mean(build.MeansIgnore, "min-cores cpu cpu_count EstimatedCPU resources:cpu cores=0 max-cores=0 max-mem=0"),

	// Hints for a scheduler, and for the reuse of containers and processes.
	mean(build.MeansIgnore, `label:* gceMachineType gceMachineType_* network_kbps disk_read_* disk_write_* priority
		affinity-routing use-self-hosted-executors debug-disable-* workflow-id hosted-bazel-affinity-key
		recycle-runner runner-recycling-* preserve-workspace clean-workspace-inputs nonroot-workspace overlayfs-workspace enable-vfs
		persistentWorker* persistent-workers dockerReuse termination-grace-period
		workload-isolation-type dockerRuntime dockerInit dockerUseURandom dockerDropCapabilities sandboxAllowed
		linux-sandbox fake-hostname tmpfs as-nobody process-wrapper skip-sleep`),

	// The machine.
	mean(build.MeansIgnore, "OSFamily=linux OS=linux platform=linux*"),
	refuse("this farm's table knows only Linux", "OSFamily OS platform"),
	rows(build.PlatformRow{Means: build.MeansKind, To: usualArchitecture}, `ISA=x86-64 ISA=x86_64 ISA=amd64 Arch=x86-64 Arch=x86_64 Arch=amd64
		cpu_arch=x86-64 cpu_arch=x86_64 cpu_arch=amd64`),
	rows(build.PlatformRow{Means: build.MeansKind, To: "linux/arm64"}, `ISA=arm-a64 ISA=arm64 ISA=aarch64 Arch=arm64 Arch=aarch64
		cpu_arch=arm64 cpu_arch=aarch64`),
	warn("gavel does not check the extensions of a worker's processor", "ISA=x86-*"),
	refuse("this farm's table knows only x86-64 and arm64", "ISA Arch cpu_arch"),
	mean(build.MeansIgnore, "gpu=0 gpu=false gpu_count=0"),
	refuse("the farm's table does not say which workers have it", "gpu gpu_count gpu_model cpu_vendor cpu_model kernel_version choose-queue resources:*"),

	// The sandbox.
	mean(build.MeansIgnore, `dockerNetwork=off dockerNetwork=none network=off network=none block-network=true
		dockerPrivileged=false dockerSiblingContainers=false dockerRunAsRoot=false init-dockerd=false enable-dockerd-tcp=false include-secrets=false`),
	warn("actions have no network", "dockerNetwork network block-network"),
	warn("actions get no capabilities", "dockerAddCapabilities"),
	warn("all actions run as the same user, without privileges", "dockerRunAsRoot dockerUser"),
	warn("all actions get the same shared memory and resource limits", "dockerShmSize shm_size dockerUlimits"),
	warn("the input root is always /build", "InputRootAbsolutePath dockerChrootPath"),
	warn("gavel adds no link to a JDK, so the JDK must be among the inputs or in the image", "JDK_SYMLINK"),
	refuse("actions get no privileges and no container engine", "dockerPrivileged dockerSiblingContainers init-dockerd enable-dockerd-tcp"),
	warn("gavel starts no wrapper around a command", "exec-policy execution-policy"),
	refuse("gavel adds nothing to a command's arguments and environment", "env-var* env-overrides* extra-args include-secrets"),
	refuse("the root file system is an image or the worker's own", "chrootRootDigest"),
)
