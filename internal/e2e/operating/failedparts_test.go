package operating

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
)

// hiddenFailures has jobs whose last command succeeds.
const hiddenFailures = `[jobs.piped]
command = "cat greeting absent | gzip >piped"
outputs = "piped"

[jobs.head]
command = "yes | head -1"

[jobs.reported]
command = "echo '<testsuite><testcase name=\"sums\" status=\"fail\"/></testsuite>' >failed.xml"
reports = "failed.xml"

[jobs.commitless]
git = false
command = "echo '<testsuite errors=\"1\"/>' >commitless.xml"
reports = "commitless.xml"

[jobs.cut]
command = "echo '<testsuite><testcase name=\"sums\"/>' >cut.xml"
reports = "cut.xml"

[jobs.sound]
command = "cat greeting | tr h H >sound"
outputs = "sound"

[jobs.app]
needs = ["reported", "sound"]
command = "cp sound app"
outputs = "app"
`

// A failed test behind | tee was released, with a warning.
func TestAFailureThatTheLastCommandHidesStopsARunAndARelease(t *testing.T) {
	f := farmtest.New(t, "--coordinators", "1", "--workers", "3", "--private")
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	dir := projectWith(t, map[string]string{"gavel.toml": hiddenFailures, "greeting": "hello\n", ".gitignore": "*.xml\nsound\n"})
	t.Chdir(dir)
	says := func(status int, args []string, wants ...string) {
		t.Helper()
		code, out, said := farmtest.Call(t.Context(), append(args, "--farm", f.Dir)...)
		for _, want := range wants {
			if code != status || !strings.Contains(strings.Join(strings.Fields(out+said), " "), want) {
				t.Fatalf("%q gives status %d, want %d and %q:\n%s%s", args, code, status, want, out, said)
			}
		}
	}
	failures := []string{"FAILED piped", "`producer | head`", "These tests failed: sums", "FAILED commitless", "cannot read 1 report", "ok sound", "skipped app"}
	says(client.ExitFailed, []string{"run"}, failures...)
	says(client.ExitFailed, []string{"run"}, append(failures, "FAILED reported cached", "FAILED cut cached")...)
	if said := f.Cli(client.ExitFailed, "run", "commitless"); strings.Contains(said, "cached") {
		t.Errorf("a failure without a commit was reused:\n%s", said)
	}
	has(t, "sound", "Hello")

	id := func(key string, args ...string) string {
		return regexp.MustCompile(`(?m)^` + key + ` +(\w{64})`).FindStringSubmatch(f.Cli(client.ExitDone, args...))[1]
	}
	releaser := fmt.Sprintf("farm = %q\naccount = %q\n", id("cluster", "cluster", "status"), id("account", "keys", "history", "requester"))
	tag := func(name, job string, recipe int) {
		files.Write(t, dir, map[string]string{"gavel.toml": hiddenFailures + fmt.Sprintf("[release]\njobs = %q\n%srecipe = %d\n", job, releaser, recipe)})
		files.GitIn(t, dir, "commit", "-am", name)
		files.GitIn(t, dir, "tag", name)
	}
	tag("v1", "sound", 2)
	says(client.ExitUsage, []string{"release"}, "recipe = 3")
	tag("v2", "piped", 3)
	says(client.ExitFailed, []string{"release"}, "FAILED piped")
	tag("v3", "app", 3)
	says(client.ExitFailed, []string{"release"}, "FAILED reported", "skipped app")
	if _, err := os.Stat("release"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the failed releases have left a folder: %v", err)
	}
	tag("v4", "sound", 3)
	says(client.ExitDone, []string{"release"}, "Released v4")
	has(t, "release/v4/sound", "Hello")
}
