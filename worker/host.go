package worker

import (
	"context"
	"fmt"
	"os"
	"strings"

	"gavel/raftfsm/build"
	"gavel/worker/load"
)

// bootIDFile contains a random id that the kernel generates at boot. All containers and namespaces of one
// machine share it. /etc/machine-id is unsuitable, because containers have their own and cloned machines
// share one.
const bootIDFile = "/proc/sys/kernel/random/boot_id"

// nameHost tells the farm which machine the worker runs on, once the farm's rules support that
// command. Attestations can then say which workers share a machine.
func (w *worker) nameHost(ctx context.Context) error {
	if err := w.awaitRule(ctx, build.RuleHostsNamed); err != nil {
		return err
	}
	var host build.Host // the zero value clears the host that an earlier process reported
	raw, err := os.ReadFile(bootIDFile)
	if id := strings.TrimSpace(string(raw)); err == nil && id != "" {
		host = build.HostOf(w.farm, id)
	} else {
		w.log.Warn("the kernel's boot id cannot be read, so attestations cannot say whether this worker shares a machine", "file", bootIDFile, "why", err)
	}
	memory := w.config.MemoryBytes
	if memory == 0 {
		memory, _ = load.Machine{}.TotalBytes() // 0 means unknown
	}
	if _, err := w.cluster.Do(ctx, build.TypeHost, &build.NameHost{Host: host, MemoryBytes: uint64(memory)}); err != nil {
		return fmt.Errorf("reporting the worker's machine to the farm: %w", err)
	}
	w.hostNamed.Store(true)
	return nil
}
