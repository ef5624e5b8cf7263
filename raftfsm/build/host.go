package build

import (
	"encoding/binary"
	"fmt"

	"gavel/raftfsm/wire"
)

// Host stands for the running kernel below a worker, so workers on one machine have the same, whatever
// their names. It is the worker's own claim, and 0 if it has made none. No draw or verdict depends on it.
type Host uint64

// HostOf derives a host from the kernel's boot id: the first 8 bytes of H("host" ‖ cluster ‖ boot id).
// Two farms cannot tell from it that they share a machine.
func HostOf(cluster ID, bootID string) Host {
	sum := wire.NewHasher("host").Fixed(cluster).Text(bootID).Sum()
	return Host(binary.BigEndian.Uint64(sum[:]))
}

// String returns 16 hex digits, or "" for no claim.
func (h Host) String() string {
	if h == 0 {
		return ""
	}
	return fmt.Sprintf("%016x", uint64(h))
}

// Code is the canonical encoding.
func (h *Host) Code(c *wire.Coder) { c.U64((*uint64)(h)) }

// NameHost is the payload of TypeHost.
type NameHost struct {
	Host Host
	// MemoryBytes is what the worker's builds can have together, or 0 if it does not know. Only the admin's
	// tools read it.
	MemoryBytes uint64
}

// Code is the canonical encoding.
func (m *NameHost) Code(c *wire.Coder) { m.Host.Code(c); c.U64(&m.MemoryBytes) }
