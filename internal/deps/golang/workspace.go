package golang

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"

	"golang.org/x/mod/modfile"

	"gavel/internal/base/atomicdir"
	"gavel/internal/base/hostos"
)

// completeSum returns a workspace's go.work.sum with the missing hashes added. Hashes can be missing because modules in
// a workspace can together select versions that none of their go.sum files lists, and many projects do not commit
// go.work.sum. completeSum runs the go command on a temporary copy of go.work, so the new hashes are verified according
// to the user's settings.
func (p *project) completeSum(ctx context.Context, dir string, work *modfile.WorkFile, sum []byte) ([]byte, error) {
	root, err := filepath.Abs(filepath.Join(p.dir, dir))
	if err != nil {
		return nil, err
	}
	whole := func(at string) string {
		if filepath.IsAbs(at) {
			return at
		}
		return filepath.Join(root, at)
	}
	var text strings.Builder
	if work.Go != nil {
		fmt.Fprintf(&text, "go %s\n", work.Go.Version)
	}
	for _, u := range work.Use {
		fmt.Fprintf(&text, "use %q\n", whole(u.Path))
	}
	for _, r := range work.Replace {
		to := r.New.Path
		if r.New.Version == "" {
			to = whole(to)
		}
		fmt.Fprintf(&text, "replace %q %s => %q %s\n", r.Old.Path, r.Old.Version, to, r.New.Version)
	}
	temporary, err := atomicdir.Scratch("gavel-go")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(temporary)
	copied := filepath.Join(temporary, "go.work")
	if err := errors.Join(os.WriteFile(copied, []byte(text.String()), 0o600), os.WriteFile(copied+".sum", sum, 0o600)); err != nil {
		return nil, err
	}
	c := exec.CommandContext(ctx, "go", "list", "-e", "all")
	c.Dir = root
	c.Env = append(os.Environ(), "PWD="+root, "GOWORK="+copied, "GOFLAGS=-buildvcs=false", "GO111MODULE=on", "GOTOOLCHAIN=local", "GOOS=linux", "GOARCH="+hostos.WorkerArch(), "CGO_ENABLED=1")
	if _, err := c.Output(); err != nil {
		// The sums may be complete. If they are and a proxy is down, the downloads fail too.
		p.notes = append(p.notes, fmt.Sprintf("%s may lack modules, because go list cannot check it here: %v. If the build misses one, run `go list all` in the workspace, and keep the file", path.Join(dir, "go.work.sum"), stderrError(err)))
		return sum, ctx.Err()
	}
	return os.ReadFile(copied + ".sum")
}

// stderrError returns the standard error output of a failed go command as a one-line error, or else err.
func stderrError(err error) error {
	if failed := new(exec.ExitError); errors.As(err, &failed) && len(failed.Stderr) > 0 {
		return errors.New(strings.Join(strings.Fields(string(failed.Stderr)), " "))
	}
	return err
}
