//go:build linux

package pipefail

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/internal/testkit/machineneeds"
)

// run runs a command in an empty directory, with a PATH that has only the given programs. It returns the output and the exit status.
func run(t *testing.T, programs map[string]string, command []string) (string, int) {
	t.Helper()
	bin := t.TempDir()
	for name, program := range programs {
		found, err := exec.LookPath(program)
		if err != nil {
			t.Fatalf("the test needs %s: %v", program, err)
		}
		if err := os.Symlink(found, filepath.Join(bin, name)); err != nil {
			t.Fatal(err)
		}
	}
	c := exec.Command("env", append([]string{"PATH=" + bin}, command...)...)
	c.Dir = t.TempDir()
	out, _ := c.CombinedOutput() // the status tells
	return string(out), c.ProcessState.ExitCode()
}

// A failed test behind | tee passed its job, and was released.
func TestAGuardedPipelineFailsWithItsPart(t *testing.T) {
	machineneeds.Programs(t, "dash", "bash", "busybox")
	for _, programs := range []map[string]string{{"sh": "dash", "bash": "bash"}, {"sh": "dash", "busybox": "busybox"}, {"sh": "bash"}, {"sh": "busybox"}} {
		programs["env"] = "env"
		programs["xargs"] = "xargs"
		programs["find"] = "find"
		for _, command := range [][]string{
			line("PART | :"), line("true\n: | PART | :\ntrue"), line("x=$( PART | :)"), line("x=`PART | :`"), line("f() { PART | :; }; f"), line("eval 'PART | :'"),
			line("PART | :; set -o pipefail"), line("sh -c 'PART | :'"), line(`x=1; env sh -e -c "PART | : $x" | :; sh -c ': | :'`), line("x=`sh -c 'PART | :'`"),
			line(`sh -c "sh -c 'PART | :'"`), line(`sh -c 'sh -c "sh -c '\''PART | :'\''"'`), line(`sh -c "x='a  b'; test \"\$x\" = 'a  b' && sh -c 'PART | :'"`),
			line("sh <<END\nPART | :\nEND"), line("env A=b sh -es one <<'END'\ntest \"$1\" = one\nPART | :\nEND"), line("sh<<-END\n\tx=\\$( PART | :)\n\tEND"),
			line("sh -c 'sh <<END\nPART | :\nEND'"), line(`sh -c 'PART'\ \|\ :`), line(`trap 'PART | : || exit 7' EXIT`),
			line(`echo a >list; xargs -I{} sh -c 'test {} = a && PART | :' <list || exit 7`), line(`echo a >list; xargs -I % sh -c 'test % = a && PART | :' <list || exit 7`),
			line(`find . -prune -exec sh -c : \; -exec sh -c 'PART | :' sh {} + || exit 7`),
			{"sh", "-c", "PART | :"}, {"env", "A=b", "sh", "-o", "nounset", "-c", "--", `test "$1" = one && PART | :`, "name", "one"},
		} {
			for part, want := range map[string]int{"(exit 7)": 7, "true": 0} {
				typed := slices.Clone(command)
				for i := range typed {
					typed[i] = strings.ReplaceAll(typed[i], "PART", part)
				}
				if out, status := run(t, programs, guard(t, typed)); status != want {
					t.Errorf("with %v, %q gives status %d, want %d: %s", programs, typed, status, want, out)
				}
			}
		}
	}
}

func TestBashKeepsItsLongOptions(t *testing.T) {
	machineneeds.Programs(t, "dash", "bash", "busybox")
	command := []string{"bash", "--posix", "-c", "shopt -qo posix && (exit 7) |& :"}
	if out, status := run(t, map[string]string{"bash": "bash"}, guard(t, command)); status != 7 {
		t.Errorf("status %d: %s", status, out)
	}
	if got := WithoutLauncher(guard(t, command)); !slices.Equal(got, command) {
		t.Errorf("without the launcher it is %q", got)
	}
}

func TestBashPrintsWhatDashWouldPrint(t *testing.T) {
	machineneeds.Programs(t, "dash", "bash", "busybox")
	programs, command := map[string]string{"sh": "dash", "bash": "bash", "cat": "cat"}, line(`echo -n 'a\tb' {c,d} | cat; x=$(false; echo on); echo "$x"`)
	want, wantStatus := run(t, programs, command)
	if got, status := run(t, programs, guard(t, command)); got != want || status != wantStatus {
		t.Errorf("got %q with status %d, want %q with status %d", got, status, want, wantStatus)
	}
}

func TestAPipelineFailsIfNoShellHasPipefail(t *testing.T) {
	machineneeds.Programs(t, "dash", "bash", "busybox")
	old := filepath.Join(t.TempDir(), "sh") // newer versions of dash have pipefail
	if err := os.WriteFile(old, []byte("#!/bin/sh\ntest \"$2\" != pipefail && exec /bin/sh \"$@\"\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	programs := map[string]string{"sh": old}
	if out, status := run(t, programs, guard(t, line("echo ran; : | :"))); status != 1 || !strings.HasPrefix(out, "error: the job has a pipeline") {
		t.Errorf("status %d: %s", status, out)
	}
}
