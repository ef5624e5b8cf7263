// Package hostid identifies the computer that this process runs on. It reads the kernel's boot id, which all containers
// and namespaces of a computer share, and which changes with each start of the computer. /etc/machine-id is unsuitable,
// because containers have their own and cloned machines share one.
package hostid

import (
	"fmt"
	"os"
	"strings"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

const bootIDFile = "/proc/sys/kernel/random/boot_id"

// Read returns this computer's host, as the given farm knows it.
func Read(cluster build.ID) (build.Host, error) {
	raw, err := os.ReadFile(bootIDFile)
	if err != nil {
		return 0, err
	}
	id := strings.TrimSpace(string(raw))
	if id == "" {
		return 0, fmt.Errorf("%s is empty", bootIDFile)
	}
	return build.HostOf(cluster, id), nil
}

// Machine returns the name of the machine of an operator's workers on a host. Workers that join at the same moment get
// the same name. It depends on the operator, because the farm refuses a machine that belongs to another operator.
func Machine(host build.Host, operator string) string {
	sum := wire.NewHasher("machine-name").U64(uint64(host)).Text(operator).Sum()
	return fmt.Sprintf("host-%x", sum[:6])
}
