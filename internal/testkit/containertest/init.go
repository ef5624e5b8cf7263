package containertest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// initDir is the directory that BuildInit has made, or empty.
var initDir string

// BuildInit builds PID 1 of a container, and returns its path. Call it once, and let TestMain call RemoveInit.
func BuildInit() (path string, err error) {
	if initDir, err = os.MkdirTemp("", "gavel-init-"); err != nil {
		return "", err
	}
	path = filepath.Join(initDir, "init")
	build := exec.Command("go", "build", "-trimpath", "-ldflags", "-s -w", "-o", path, "gavel/sandbox/container/init")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("building the init program: %w\n%s", err, out)
	}
	return path, nil
}

// RemoveInit removes the program that BuildInit has made, if there is one.
func RemoveInit() {
	_ = os.RemoveAll(initDir) // a file that stays does no harm
}
