package operating

import (
	"testing"

	"gavel/internal/testkit/farmtest"
)

func TestMain(m *testing.M) { farmtest.Main(m) }
