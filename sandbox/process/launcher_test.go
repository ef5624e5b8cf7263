package process

import (
	"testing"

	"gavel/internal/testkit/threadtest"
)

// A launcher on another thread starts a command that outlives a killed supervisor.
func TestLauncherKeepsTheFirstThread(t *testing.T) {
	threadtest.KeepsFirst(t, launcherName)
}
