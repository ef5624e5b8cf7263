package fetch

import "testing"

func TestPackagesAreForTheWorkersProcessorUnlessAReleaseNamesOne(t *testing.T) {
	c := &Client{Processor: "riscv64"}
	if got := c.Arch(); got != "riscv64" {
		t.Errorf("packages are chosen for %s", got)
	}
	c.Release = &Release{Arch: "s390x"}
	if got := c.Arch(); got != "s390x" {
		t.Errorf("a release's packages are chosen for %s", got)
	}
}
