package worker

import (
	"context"
	"fmt"
	"os"
	"strings"

	"gavel/raftfsm/build"
	"gavel/worker/load"
)

// bootIDFile has a random id that the kernel makes when it starts. Containers and namespaces of one machine
// share it. /etc/machine-id would not do: containers have their own, and cloned machines have the same.
const bootIDFile = "/proc/sys/kernel/random/boot_id"

// nameHost tells the farm on which machine the worker runs, once the farm's rules know the command.
// Attestations then say which workers share a machine.
func (w *worker) nameHost(ctx context.Context) error {
	if err := w.awaitRule(ctx, build.RuleHostsNamed); err != nil {
		return err
	}
	var host build.Host // 0 takes back the claim of an earlier process
	raw, err := os.ReadFile(bootIDFile)
	if id := strings.TrimSpace(string(raw)); err == nil && id != "" {
		host = build.HostOf(w.farm, id)
	} else {
		w.log.Warn("the kernel's boot id cannot be read, so attestations cannot say whether this worker shares a machine", "file", bootIDFile, "why", err)
	}
	memory := w.config.MemoryBytes
	if memory == 0 {
		memory, _ = load.Machine{}.TotalBytes() // 0 says that it is not known
	}
	if _, err := w.cluster.Do(ctx, build.TypeHost, &build.NameHost{Host: host, MemoryBytes: uint64(memory)}); err != nil {
		return fmt.Errorf("telling the farm on which machine the worker runs: %w", err)
	}
	w.hostNamed.Store(true)
	return nil
}
