package up

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/doctor"
	"gavel/internal/base/userinput"
	"gavel/internal/farmdir"
	"gavel/internal/protocol/trialfarm"
	"gavel/worker/engine"
)

// trySandbox tests the workers' sandbox.
//
// If the native sandbox does not start, a new farm falls back to the weak sandbox "process", unless the user has chosen
// a sandbox or other machines can reach the farm. An existing farm keeps its sandbox and starts even if the test fails,
// because its coordinators must also start on a full disk.
func (f *upFarm) trySandbox(ctx context.Context, chosen bool) error {
	kind := userinput.Word(f.settings.Sandbox)
	if !engine.ShowsTools(kind) {
		return nil // each worker says why its engine or runtime fails
	}
	asTrial := *f.settings
	asTrial.Sandbox = trialfarm.Sandbox
	v, err := doctor.Try(ctx, kind, string(f.Dir), !f.made && !chosen && asTrial.Validate() == nil)
	switch {
	case err != nil && f.made:
		f.Say("the sandbox was not tried: %v", err)
	case err != nil:
		return err
	case f.made:
		f.verdict = *v
	case v.Sandbox == "":
		return noSandbox(v)
	default:
		f.verdict, f.settings.Sandbox = *v, v.Sandbox
	}
	return nil
}

func noSandbox(v *doctor.Verdict) error {
	return errors.New("nothing was started, because " + strings.Join(v.Lines, "\nAnd "))
}

// checkPrivate refuses a farm's directory that the builds in that kind of sandbox could read.
func checkPrivate(dir farmdir.Dir, kind string) error {
	keys, _ := filepath.Glob(filepath.Join(dir.Keys(), "*")) // each may be a link
	if err := engine.CheckPrivate(userinput.Word(kind), []string{string(dir), dir.Keys(), dir.Store()}, keys...); err != nil {
		return cli.Refused(fmt.Errorf("nothing was started, because %w", err))
	}
	return nil
}
