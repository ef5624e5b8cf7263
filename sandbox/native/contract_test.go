//go:build linux

package native

import (
	"testing"

	"gavel/internal/testkit/longtest"
)

// TestContract tries a part of it.
func TestWholeContract(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	contract(t, true, func(*Runner) {})
}

// The contract holds as well on kernels where inputs must be copied.
func TestContractWithCopiedInputs(t *testing.T) {
	longtest.Long(t)
	t.Parallel()
	contract(t, false, func(r *Runner) { r.copies = true })
}

// A program of a plain go build has no init binary. This test is not parallel, so no other runner starts meanwhile.
func TestContractWithoutTheInitBinary(t *testing.T) {
	longtest.Slow(t)
	embedded := initBinary
	initBinary = nil
	t.Cleanup(func() { initBinary = embedded })
	contract(t, false, func(*Runner) {})
}
