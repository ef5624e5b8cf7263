package local

import (
	"context"
	"errors"
	"strings"

	"gavel/cmd/gavel/internal/doctor"
	"gavel/internal/protocol/trial"
	"gavel/verify/typed"
	"gavel/worker/engine"
)

// trySandbox has the doctor try the workers' sandbox. A new farm gets the sandbox process if the native one does not
// start, unless the user has chosen one or other machines reach the farm. An existing farm keeps its own, and starts
// whatever the verdict is, because its coordinators must also start on a full disk.
func (f *upFarm) trySandbox(ctx context.Context, chosen bool) error {
	kind := typed.Word(f.settings.Sandbox)
	if !engine.ShowsTools(kind) {
		return nil // each worker says why its engine or runtime fails
	}
	asTrial := *f.settings
	asTrial.Sandbox = trial.Sandbox
	v, err := doctor.Try(ctx, kind, string(f.dir), !f.made && !chosen && asTrial.Validate() == nil)
	switch {
	case err != nil && f.made:
		f.say("the sandbox was not tried: %v", err)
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
