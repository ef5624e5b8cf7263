package bazelcall

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
)

// With --script_path, bazel run builds its program and writes a script that starts it. So gavel can check the program first.

func (b *Bazel) scriptFile() string {
	if runtime.GOOS == "windows" {
		return filepath.Join(b.Dir, "run.bat")
	}
	return filepath.Join(b.Dir, "run.sh")
}

// RunProgram starts the program that the command run has built, and returns its exit status. On Unix the program takes the place of this
// process. If the user has asked for a script with --script_path, RunProgram writes that script and starts nothing.
func (b *Bazel) RunProgram(ctx context.Context, e *Events) (status int, _ error) {
	if name := e.usersFile("script_path", b.scriptFile(), e.Run.WorkingDirectory); name != "" {
		return 0, writeScript(b.scriptFile(), name)
	}
	if e.isOff("run") {
		return 0, nil
	}
	return b.startScript(ctx)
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
