package reapi

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/longtest"
)

// declaresLogs writes the package of testdata/logs, whose libraries get these exec_properties.
func (c *checkout) declaresLogs(properties string) {
	if err := os.MkdirAll(filepath.Join(c.dir, "logs"), 0o755); err != nil {
		c.t.Fatal(err)
	}
	c.replace("logs/logs.bzl", string(must(os.ReadFile("testdata/logs/logs.bzl"))(c.t)))
	c.replace("logs/BUILD", strings.ReplaceAll(string(must(os.ReadFile("testdata/logs/BUILD.in"))(c.t)), "DECLARED", properties))
}

// says runs gavel bazel. It wants an exit status without a repair, and some texts in what the command prints.
func (c *checkout) says(want int, line string, texts ...string) string {
	c.t.Helper()
	status, said := statusOf(c.t, c.gavel(nil, strings.Fields(line)...))
	ok := status == want && !strings.Contains(said, "Bazel runs again")
	for _, text := range texts {
		ok = ok && strings.Contains(said, text)
	}
	if !ok {
		c.t.Errorf("gavel bazel %s ends with %d, want %d and %q without a repair:\n%s", line, status, want, texts, said)
	}
	return said
}

// The parts share one farm and one server of Bazel, whose start takes most of the time.
func TestGavelBazelKeepsLogsAndAPage(t *testing.T) {
	longtest.Long(t)
	f := farmtest.New(t, "--private", "--workers", "3", "--coordinators", "1")
	c := newCheckout(t, f, filepath.Join(f.Dir, "keys", "local"))
	c.confirmsALibraryBesideItsLog()
	c.refusesALogThatIsUsed()
	c.getsItsPage()
}

func (c *checkout) confirmsALibraryBesideItsLog() {
	const declared = `{"gavel-logs": "CMake.log"}`
	c.declaresLogs("{}")
	c.says(statusNotConfirmed, "build //logs:app", "lib_foreign_cc/CMake.log: only this output differs", "in //logs:lib: exec_properties = "+declared)
	c.declaresLogs(declared)
	for range 2 { // the second time, Bazel asks the farm nothing
		c.says(0, "build //logs:app", "all results held (")
		c.says(0, "build --output_groups=logs //logs:lib", "apart from declared logs", "unverified: 1 declared log", "lib_foreign_cc/CMake.log")
	}
	log := c.file("logs/lib_foreign_cc/CMake.log")
	c.bazel("clean")
	c.says(0, "build --output_groups=+logs //logs:lib", "cache hit", "unverified: 1 declared log")
	if cached := c.file("logs/lib_foreign_cc/CMake.log"); cached != log || !strings.HasPrefix(log, "done after") {
		c.t.Errorf("the log is %q, and %q from the cache", log, cached)
	}
}

func (c *checkout) refusesALogThatIsUsed() {
	c.says(statusNotConfirmed, "build //logs:shipper", "declared log, but this one is a default output", "--accept //logs:shipper")
	c.says(0, "--accept //logs:shipper build //logs:shipper", "accepted: //logs:shipper, with 1 result")
	c.says(statusNotConfirmed, "build //logs:summary", "declared log, but this one is an input of a step", "built from these: 1 result")
}

func (c *checkout) getsItsPage() {
	c.failing = true
	said := c.says(statusTestFailed, "test --build_metadata=BRANCH_NAME=topic //:sh_test", "the page of this run: ")
	page := logInWith(c.t, c.farm, "--key", c.key)
	for _, pattern := range []string{`topic`, `//:sh_test failed`, `1 test FAILED`} { // the branch, the test and the console
		page.shows(said, pattern)
	}
}
