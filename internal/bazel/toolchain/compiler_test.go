package toolchain

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// gccAnswer is a short answer of the probe.
const gccAnswer = `path /usr/bin/gcc
family gcc
version gcc (Debian 12.2.0-14) 12.2.0
triple x86_64-linux-gnu
tool ar /usr/bin/ar
tool ld /opt/binutils/ld
language c
language c++
accepts -lstdc++
accepts -std=c++17
accepts -std=c++14
accepts -fuse-ld=gold
include /usr/include
include /usr/lib/gcc/x86_64-linux-gnu/12/../../../../include/c++/12
include /usr/include/c++/12
`

func mustParse(t testing.TB, answer string) *Compiler {
	t.Helper()
	c, err := parseAnswer(answer)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestIncludeDirectoriesAreNormalisedAndListedOnce(t *testing.T) {
	if got := mustParse(t, gccAnswer).includes; !slices.Equal(got, []string{"/usr/include", "/usr/include/c++/12"}) {
		t.Errorf("the directories are %q", got)
	}
}

func TestUnusableAnswersAreRefusedWithTheirReason(t *testing.T) {
	for _, c := range []struct{ old, text, want string }{
		{gccAnswer, "", "none of gcc, clang and cc"},
		{"language c\n", "", "cannot compile and link a C program"},
		{"tool ar /usr/bin/ar\n", "", "ar is not in the PATH"},
		{"version gcc (Debian 12.2.0-14) 12.2.0\n", "", "does not print its version"},
		{"family gcc", `family "`, "names no compiler"},
		{"triple x86_64-linux-gnu", "triple riscv64-linux-gnu", "only for Linux on x86-64 and arm64"},
		{"triple x86_64-linux-gnu", "triple x86_64-w64-mingw32", "only for Linux on x86-64 and arm64"},
		{"path /usr/bin/gcc", "path gcc", "must be absolute"},
		{"include /usr/include\n", "include /%workspace%\n", "have no %"},
		{"12.2.0\n", "12.2.0\rfail()\n", "control character"},
		{"12.2.0\n", "12.2.0\xff\n", "control character"},
		{"family gcc\n", "family gcc\nload x\n", "unknown line"},
	} {
		if _, err := parseAnswer(strings.Replace(gccAnswer, c.old, c.text, 1)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("with %q for %q the error is %v, want %q", c.text, c.old, err, c.want)
		}
	}
}

// runProbe runs probe.sh on this machine.
func runProbe(t *testing.T, env ...string) (*Compiler, error) {
	probe := exec.Command("sh", slices.Concat([]string{"-c", probeScript, "probe.sh"}, probeArguments())...)
	probe.Dir = t.TempDir()
	probe.Env = env
	if out, err := probe.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	answer, err := os.ReadFile(filepath.Join(probe.Dir, answerFile))
	if err != nil {
		t.Fatal(err)
	}
	return parseAnswer(string(answer))
}

func TestProbeSucceedsAndAnswersNothingWithoutACompiler(t *testing.T) {
	if _, err := runProbe(t, "PATH="+t.TempDir(), "CC=nonesuch"); !errors.Is(err, errNoCompiler) {
		t.Errorf("the error is %v", err)
	}
}

func TestProbeReportsACompilerThatCannotLink(t *testing.T) {
	cc := filepath.Join(t.TempDir(), "own-cc")
	if err := os.WriteFile(cc, []byte("#!/bin/sh\nexit 1\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	if _, err := runProbe(t, "PATH=/usr/bin:/bin", "CC="+cc); err == nil || !strings.Contains(err.Error(), cc+" cannot compile and link") {
		t.Errorf("the error is %v", err)
	}
}

// No answer may add a line to a file, or an option to a command.
func FuzzAnswer(f *testing.F) {
	f.Add(gccAnswer)
	f.Add(gccAnswer + "accepts -fplugin=/x.so\ntool gcc /bin/sh\ninclude /a\"]\\\nversion '\"\\\n")
	f.Fuzz(func(t *testing.T, answer string) {
		c, err := parseAnswer(answer)
		if err != nil {
			return
		}
		s := settingsOf(imageTarget(), c, "")
		if strings.ContainsAny(s.Version, "\r\n") || s.Tools["gcc"] != c.Path {
			t.Errorf("the version is %q, and the compiler %q", s.Version, s.Tools["gcc"])
		}
		known := probeScript + strings.Join(slices.Concat(probeArguments(), withoutDates), " ") + " -Wall -fno-omit-frame-pointer -Wl,--pop-state"
		for _, option := range slices.Concat(s.Compile, s.CXX, s.Unfiltered, s.Link, s.OptLink, s.Libraries) {
			if !strings.Contains(known, option) && !strings.HasPrefix(option, "-B/") {
				t.Errorf("the toolchain has the option %q", option)
			}
		}
		for _, text := range slices.Concat(s.Includes, []string{s.Path, s.Triple}) {
			if back, err := strconv.Unquote(quote(text)); back != text { // Go reads these escapes as Starlark does
				t.Errorf("%q is quoted as %s: %v", text, quote(text), err)
			}
		}
	})
}
