package bazelcall

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
)

// With --script_path, bazel run builds its program and writes a script that starts it. So gavel can check the program first.

func (b *Bazel) scriptFile() string {
	if runtime.GOOS == "windows" {
		return filepath.Join(b.Dir, "run.bat")
	}
	return filepath.Join(b.Dir, "run.sh")
}

// RunProgram starts the program that the command run has built, with the user's terminal, and returns its exit status. If the user
// has asked for a script with --script_path, it writes that script and starts nothing.
func (b *Bazel) RunProgram(ctx context.Context, e *Events) (status int, _ error) {
	if name := e.usersFile("script_path", b.scriptFile(), e.Run.WorkingDirectory); name != "" {
		return 0, writeScript(b.scriptFile(), name)
	}
	if e.isOff("run") {
		return 0, nil
	}
	script, err := os.ReadFile(b.scriptFile())
	if err != nil {
		return 0, fmt.Errorf("reading the script of bazel run: %w", err)
	}
	command := []string{b.scriptFile()}
	firstLine, _, _ := strings.Cut(string(script), "\n")
	if interpreter, found := strings.CutPrefix(firstLine, "#!"); found { // the temporary directory may forbid programs
		command = append(strings.Fields(interpreter), command...)
	}
	return call(ctx, command[0], command[1:], b.Stdin, b.Stdout, b.Stderr)
}

func writeScript(from, to string) error {
	if err := copyFile(from, to, 0o777); err != nil {
		return fmt.Errorf("writing the file of --script_path: %w", err)
	}
	info, err := os.Stat(to)
	if err != nil || info.Mode()&0o100 != 0 || !info.Mode().IsRegular() {
		return err
	}
	return os.Chmod(to, info.Mode()|0o111) // the file was there before, as one of mktemp is
}
