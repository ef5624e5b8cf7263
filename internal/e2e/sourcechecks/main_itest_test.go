//go:build itest || race

package sourcechecks

import (
	"testing"

	"gavel/internal/testkit/farmtest"
)

func TestMain(m *testing.M) { farmtest.Main(m) }
