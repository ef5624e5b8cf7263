package bazel

import (
	"io"
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
)

func TestPlatformCommandsRefuseBadArgumentsBeforeTheyConnect(t *testing.T) {
	for args, says := range map[string]string{
		"set a gpu":                          "unknown meaning",
		"set a= ignore":                      "nothing follows",
		"set a kind=":                        "nothing follows",
		"set a*b ignore":                     "may end with one *",
		"set a ignore=1":                     "does not accept a value",
		"set a memory=lots":                  "such as 512MiB",
		"set a memory --unit cups":           "such as 512MiB",
		"set a cpus --unit KiB":              "a unit is allowed only when",
		"set a ignore --why no":              `only with "warn" and "refuse"`,
		"unset =b":                           "not empty",
		"limits --timeout 0s":                "such as 90s",
		"limits --max-timeout 25h":           "24h",
		"limits --memory 1KiB":               "16MiB",
		"limits --memory 2G --max-memory 1G": "above the maximum",
	} {
		c := PlatformCommand()
		c.SetArgs(append(strings.Fields(args), "--farm", t.TempDir()))
		c.SetOut(io.Discard)
		c.SetErr(io.Discard)
		if err := c.Execute(); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: %v, want an error with %q", args, err, says)
		}
	}
}

func TestADefaultMemoryMustFitSomeWorker(t *testing.T) {
	info := &gavelv1.InfoResponse{Pools: []*gavelv1.Pool{{Name: "mine", LeastMemoryBytes: 4e9, MostMemoryBytes: 8e9}, {Name: "empty"}}}
	for memory, warned := range map[uint64]int{0: 0, 4e9: 0, 8e9: 1} {
		if warnings, err := shortOfMemory(info, memory); err != nil || len(warnings) != warned {
			t.Errorf("%d bytes: %q, %v", memory, warnings, err)
		}
	}
	if _, err := shortOfMemory(info, 9e9); err == nil || !strings.Contains(err.Error(), "no worker has") {
		t.Errorf("more than any worker has: %v", err)
	}
}
