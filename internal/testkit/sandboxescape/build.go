package sandboxescape

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Build compiles the static program that runs inside sandboxes, and puts it in dir. It
// needs the Go toolchain, and must be called in a directory of this module.
func Build(ctx context.Context, dir string) (program string, err error) {
	program = filepath.Join(dir, "inside")
	c := exec.CommandContext(ctx, "go", "build", "-trimpath", "-ldflags", "-s -w", "-o", program, "gavel/internal/testkit/sandboxescape/inside")
	c.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := c.CombinedOutput(); err != nil {
		return "", fmt.Errorf("building the probes' program: %w: %s", err, out)
	}
	return program, nil
}

// Attempts returns the names of the attempts that the program can make.
func Attempts(ctx context.Context, program string) ([]string, error) {
	out, err := exec.CommandContext(ctx, program, "-list").Output()
	if err != nil {
		return nil, fmt.Errorf("asking %s for its attempts: %w", program, err)
	}
	return strings.Fields(string(out)), nil
}
