//go:build itest || race

package native

import (
	"testing"

	"gavel/internal/testkit/longtest"
)

// make test tries a part of it.
func TestWholeContract(t *testing.T) {
	t.Parallel()
	contract(t, true, func(*Runner) {})
}

// The contract holds as well on kernels where inputs must be copied.
func TestContractWithCopiedInputs(t *testing.T) {
	longtest.Long(t)
	t.Parallel()
	contract(t, false, func(r *Runner) { r.copies = true })
}
