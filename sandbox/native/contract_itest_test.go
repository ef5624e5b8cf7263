//go:build itest || race

package native

import (
	"testing"

	"gavel/internal/testkit/part"
)

// make test tries a part of it.
func TestWholeContract(t *testing.T) {
	t.Parallel()
	contract(t, true, func(*Runner) {})
}

// The contract holds as well on kernels where inputs must be copied.
func TestContractWithCopiedInputs(t *testing.T) {
	part.Long(t)
	t.Parallel()
	contract(t, false, func(r *Runner) { r.copies = true })
}
