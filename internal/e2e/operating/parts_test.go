package operating

import (
	"os"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
)

// Two projects had a job named test, and gavel explain reported their differences as changes.
func TestExplainComparesAJobWithinItsProject(t *testing.T) {
	f := farmtest.New(t, "--coordinators", "1", "--workers", "3", "--private")
	t.Chdir(t.TempDir())
	run := func(project, data string) {
		files.Write(t, project, map[string]string{"data.txt": data, "gavel.toml": "[jobs.test]\ncommand = 'echo " + project + "'\n"})
		f.Cli(client.ExitDone, "run", "--file", project+"/gavel.toml")
	}
	run("apple", "1")
	run("pear", "2")
	run("apple", "2")
	t.Chdir("apple")
	if said := f.Cli(client.ExitDone, "explain", "test"); strings.Contains(said, "pear") || !strings.Contains(said, "data.txt") {
		t.Errorf("gavel explain says:\n%s", said)
	}
}

func TestAPartIsReleasedFromTheTopWithTheVersionOfItsTag(t *testing.T) {
	f := farmtest.New(t, "--coordinators", "1", "--workers", "3", "--private")
	f.AddImage("tools", farmtest.Busybox(t, "tools\n"))
	t.Chdir(projectWith(t, map[string]string{
		"lib/package/package.json": `{"version": "1.0.0"}`, "lib/build.sh": "busybox tar cf lib.tgz package/package.json\n",
	}))
	code, _, said := farmtest.Call(t.Context(), "init", "--write", "--image", "tools", "--output", "lib.tgz", "--farm", f.Dir, "lib")
	if code != client.ExitDone || !strings.Contains(said, "release --farm "+f.Dir+" --file lib/gavel.toml") {
		t.Fatalf("gavel init ends with %d: %s", code, said)
	}
	release := func(tag string, want int, saying string, flags ...string) {
		t.Helper()
		for _, command := range []string{"add lib", "commit --allow-empty -m " + tag, "tag " + tag} {
			files.GitIn(t, ".", strings.Fields(command)...)
		}
		code, out, said := farmtest.Call(t.Context(), append([]string{"release", "--farm", f.Dir}, flags...)...)
		_, missing := os.Stat("release/" + tag)
		if code != want || !strings.Contains(out+said, saying) || (missing == nil) != (want == client.ExitDone) {
			t.Fatalf("%s: exit status %d, the folder: %v\n%s%s", tag, code, missing, out, said)
		}
	}
	release("v0.9.0", client.ExitUsage, "--file: lib/gavel.toml")
	release("v1.0.0", client.ExitDone, "Released", "--file", "lib/gavel.toml")
	f.Cli(client.ExitDone, "verify", "release/v1.0.0")
	release("v1.1.0", client.ExitFailed, `lib.tgz has the version "1.0.0"`, "--file", "lib/gavel.toml")
	jobs, err := os.ReadFile("lib/gavel.toml")
	if err != nil {
		t.Fatal(err)
	}
	files.Write(t, "lib", map[string]string{"gavel.toml": strings.Replace(string(jobs), "[jobs.build]\n", "[jobs.build]\nown-version = true\n", 1)})
	release("v1.2.0", client.ExitDone, "Released", "--file", "lib/gavel.toml")
}
