package faketime

import (
	"testing"

	"gavel/internal/testkit/threadtest"
)

// A launcher on another thread starts a command that nobody traces.
func TestLauncherKeepsTheFirstThread(t *testing.T) {
	threadtest.KeepsFirst(t, launcherName)
}
