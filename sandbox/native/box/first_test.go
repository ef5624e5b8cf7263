package box

import (
	"os"
	"testing"

	"gavel/internal/testkit/threadtest"
)

func TestMain(m *testing.M) {
	threadtest.MaybeReport()
	os.Exit(m.Run())
}

// A box on another thread names only that thread, and its command reads "exe" in /proc/1/comm.
func TestRolesKeepTheFirstThread(t *testing.T) {
	threadtest.KeepsFirst(t, boxName)
	threadtest.KeepsFirst(t, SpawnerName)
}
