package operating

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/machineneeds"
	"gavel/verify/dossier"
)

// prints runs gavel, and fails unless it ends with a status and prints each text.
func prints(t *testing.T, want int, line string, texts ...string) {
	t.Helper()
	code, out, said := farmtest.Call(t.Context(), strings.Fields(line)...)
	for _, text := range texts {
		if !strings.Contains(out+said, text) {
			t.Errorf("gavel %s does not say %q:\n%s%s", line, text, out, said)
		}
	}
	if code != want {
		t.Fatalf("gavel %s ends with %d, want %d:\n%s%s", line, code, want, out, said)
	}
}

func git(t *testing.T, commands ...string) {
	for _, command := range commands {
		files.GitIn(t, ".", strings.Fields(command)...)
	}
}

// A program with a library of its own was released as loose files, and could not start. A reader who had downloaded one
// file was asked for a farm.
func TestAReleaseShipsWhatTheProjectShips(t *testing.T) {
	machineneeds.Programs(t, "cc")
	f := farmtest.New(t, "--coordinators", "1", "--workers", "3", "--private")
	t.Chdir(t.TempDir())
	t.Setenv("GAVEL_FARM", f.Dir)
	files.Write(t, ".", map[string]string{
		"lib.c":  `const char *word(void) { return "hello"; }`,
		"main.c": "#include <stdio.h>\nconst char *word(void);\nint main(void) { return puts(word()) < 0; }\n",
		"Makefile": "greet: main.c libwords.so\n\t$(CC) -o greet main.c -L. -lwords\nlibwords.so: lib.c\n\t$(CC) -shared -fPIC -o libwords.so lib.c\n" +
			"install: greet\n\tinstall -D greet $(DESTDIR)/usr/local/bin/greet\n\tinstall -D libwords.so $(DESTDIR)/usr/local/lib/libwords.so\n",
	})
	git(t, "init")
	prints(t, client.ExitDone, "init --write", "gcc:14")
	git(t, "add .", "commit -m first", "tag v1.0.0")
	downloads := t.TempDir()
	prints(t, client.ExitDone, "release -o "+downloads)
	t.Setenv("GAVEL_FARM", "")

	archives, _ := filepath.Glob(filepath.Join(downloads, "greet-1.0.0-linux-*.tar.gz"))
	if len(archives) != 1 {
		t.Fatalf("the release has %s", output(t, "ls", downloads))
	}
	if said := output(t, "sh", "-c", `"$0"/*/usr/local/bin/greet`, untar(t, archives[0])); said != "hello" {
		t.Errorf("the released program says %q", said)
	}
	prints(t, client.ExitUnverified, "verify "+archives[0], "gavel rebuild", dossier.AllowTrialVariable+"=1")
	t.Setenv(dossier.AllowTrialVariable, "1")
	prints(t, client.ExitDone, "verify "+archives[0], "is from tag v1.0.0")
	prints(t, client.ExitDone, "rebuild --published "+archives[0], "equal  v1.0.0", "1 of 1 file\n")

	// The check of published files never stands in for a missing proof, and a proof does not change its answer.
	prints(t, client.ExitFailed, "rebuild --published "+downloads, "not built      SHA256SUMS, release.proof")
	newer := filepath.Join(downloads, "greet-2.0.0.tar.gz")
	output(t, "mv", archives[0], newer)
	prints(t, client.ExitFailed, "verify "+newer, "was released as greet-1.0.0")
	prints(t, client.ExitFailed, "rebuild --published "+newer, "not built      greet-2.0.0.tar.gz", "have also made greet-1.0.0")
	output(t, "rm", filepath.Join(downloads, "release.proof"))
	prints(t, client.ExitUsage, "rebuild "+downloads, "add --published")
}

// gavel run passed with files that git did not track, and gavel release then failed without them.
func TestARunRehearsesTheRelease(t *testing.T) {
	f := farmtest.New(t, "--coordinators", "1", "--workers", "3", "--private")
	t.Chdir(t.TempDir())
	t.Setenv("GAVEL_FARM", f.Dir)
	const sees = "{ env | sort; git describe --tags --always; git archive HEAD | tar t; ls -lR --full-time . .git; } >/tmp/seen 2>&1 || true; mv /tmp/seen seen\n"
	files.Write(t, ".", map[string]string{"build.sh": sees, ".gitignore": "ignored\n"})
	git(t, "init")
	prints(t, client.ExitDone, "init --write --output seen")
	git(t, "add .", "commit -m first", "tag v1")
	files.Write(t, ".", map[string]string{"ignored": "", ".gavelignore": "!ignored\n", ".cache/package": ""})
	prints(t, client.ExitDone, "run", "uncommitted changes, which a release would leave out: .cache/, .gavelignore, ignored\n")
	has(t, "seen", "GAVEL_GIT_DESCRIBE=v1\n")

	output(t, "rm", "-r", ".cache", ".gavelignore")
	prints(t, client.ExitDone, "run")
	prints(t, client.ExitDone, "release")
	rehearsed, err := os.ReadFile("seen")
	if err != nil || !strings.Contains(string(rehearsed), "\nbuild.sh\n") {
		t.Fatalf("git archive has failed in the run (%v):\n%s", err, rehearsed)
	}
	has(t, "release/v1/seen", string(rehearsed))
}
