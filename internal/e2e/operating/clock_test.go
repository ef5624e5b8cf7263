package operating

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
)

// A program with the year of its build in it was released as reproduced.
func TestInitSetsUpReleasesThatVaryTheClock(t *testing.T) {
	f := farmtest.New(t, "--coordinators", "1", "--workers", "3", "--private")
	f.AddImage("tools", farmtest.Busybox(t, "tools\n"))
	t.Chdir(t.TempDir())
	release := func(tag, script string, want int) string {
		files.Write(t, ".", map[string]string{"build.sh": "mkdir -p site/v; " + script + " >site/v/year\n"})
		if _, err := os.Stat("gavel.toml"); err != nil {
			f.Cli(client.ExitDone, "init", "--write", "--image", "tools", "--output", "site")
		}
		for _, command := range []string{"init", "add .", "commit -m " + tag, "tag " + tag} {
			files.GitIn(t, ".", strings.Fields(command)...)
		}
		code, out, said := farmtest.Call(t.Context(), "release", "--farm", f.Dir)
		if code != want {
			t.Fatalf("%s: exit status %d: %s%s", tag, code, out, said)
		}
		return out + said
	}
	if said := release("v1", "busybox date +%Y", client.ExitFailed); !strings.Contains(said, "SOURCE_DATE_EPOCH") {
		t.Errorf("a dated release: %s", said)
	}
	if said := release("v2", "busybox date -d @$SOURCE_DATE_EPOCH +%Y", client.ExitDone); strings.Contains(said, "clock") {
		t.Errorf("a release with the commit's date: %s", said)
	}
	has(t, filepath.Join("release", "v2", "site-v-year"), "2")
}
