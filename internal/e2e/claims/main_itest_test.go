//go:build itest || race

package claims

import (
	"testing"

	"gavel/internal/testkit/farmtest"
)

func TestMain(m *testing.M) { farmtest.Main(m) }
