package client

import (
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
)

// The warning once said "may get only 4096 MiB", and a run then went to a machine with 600 MiB.
func TestAPrivatePoolWarnsOfASizeThatItLacks(t *testing.T) {
	private := &gavelv1.Pool{Name: "own", Lane: build.LaneHouse.String(), CommonCpuMillis: 1000, CommonMemoryBytes: 8 << 30}
	for _, c := range []struct {
		pool *gavelv1.Pool
		need build.Need
		want string
	}{
		{private, build.Need{MemoryBytes: 8 << 30}, ""},
		{private, build.Need{CPUMillis: 2500, MemoryBytes: 4 << 30}, "too few machines of pool own have 2.5 processors and 4096 MiB of memory, so a run of this build may get less (gavel worker list shows their sizes)"},
		{private, build.Need{MemoryBytes: 9 << 30}, "too few machines of pool own have 9216 MiB of memory, so a run of this build may get less (gavel worker list shows their sizes)"},
		{&gavelv1.Pool{Lane: private.Lane}, build.Need{CPUMillis: 64_000}, ""}, // an earlier release
		{&gavelv1.Pool{Lane: build.LaneRate.String(), CommonCpuMillis: 1000}, build.Need{CPUMillis: 64_000}, ""},
	} {
		if got := sizeWarning(c.pool, c.need); got != c.want {
			t.Errorf("%v in %v: got %q, want %q", c.need, c.pool, got, c.want)
		}
	}
}
