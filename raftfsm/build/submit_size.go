package build

import (
	"fmt"

	"gavel/raftfsm/wire"
)

// Size is the time and resources that a requester expects a build to need. Bidders in every lane see it. A pool that pays
// by time derives the build's escrow, stake and time limit from it. The zero Size declares nothing. Sizes exist only under
// RuleDeclaredSize.
type Size struct {
	Millis      int64  // how long the command runs; of a shift, the sum over its rows
	CPUMillis   uint32 // thousandths of a core that the command may use; of a shift, each row
	MemoryBytes uint64 // that the command may use; 0 for the action's own limit
	Rows        uint32 // of a shift; 0 for any other action
}

// These constants limit a declared Size, so that no cost computed from it overflows.
const (
	MaxCPUMillis   = 1024_000
	MaxMemoryBytes = 1 << 44
)

// Declared reports whether s declares a size, that is, whether it is not the zero Size.
func (s Size) Declared() bool { return s != Size{} }

// Code encodes or decodes the value in its canonical form.
func (s *Size) Code(c *wire.Coder) {
	s.codeFields(c)
	s.refuseEmpty(c)
}

func (s *Size) codeFields(c *wire.Coder) {
	c.I64(&s.Millis)
	c.U32(&s.CPUMillis)
	c.U64(&s.MemoryBytes)
	c.U32(&s.Rows)
}

func (s *Size) refuseEmpty(c *wire.Coder) {
	if c.Err() == nil && !s.Declared() {
		c.Refuse("an empty size must be omitted")
	}
}

// validate checks the ranges of a size, for a build with this timeout.
func (s Size) validate(timeoutMillis int64) error {
	switch {
	case !s.Declared():
	case s.Millis < 1 || s.Millis > timeoutMillis:
		return fmt.Errorf("the expected time is %d ms, want 1 ms to the timeout of %d ms", s.Millis, timeoutMillis)
	case s.CPUMillis < 1 || s.CPUMillis > MaxCPUMillis:
		return fmt.Errorf("the build terms declare %d thousandths of a core, want 1 to %d", s.CPUMillis, MaxCPUMillis)
	case s.MemoryBytes > MaxMemoryBytes:
		return fmt.Errorf("the build terms declare %d bytes of memory, want at most %d", s.MemoryBytes, uint64(MaxMemoryBytes))
	case s.Rows > MaxRows:
		return fmt.Errorf("the build terms declare %d rows, want at most %d", s.Rows, MaxRows)
	}
	return nil
}
