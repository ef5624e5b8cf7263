package client

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"gavel/internal/base/imageenv"
	"gavel/sandbox"
	"gavel/verify/attest"
)

// applyImageConfig copies the image's environment variables into the action, so that every worker and every later rebuild
// uses the same values. A variable set with --env overrides the image's value.
func (f *Farm) applyImageConfig(ctx context.Context, o *Order) error {
	if o.Action.Root == sandbox.HostRoot {
		return nil
	}
	img, found, err := f.storedImage(ctx, o.Action.Root)
	if err != nil {
		return err
	}
	if found == nil {
		f.Tell("the farm's store does not have image %s, so its variables (ENV, PATH) are not used: set them with --env", o.Action.Root)
		return nil
	}
	s, err := imageenv.Of(img.Config)
	if err != nil {
		return fmt.Errorf("reading the environment of image %s: %w", o.Action.Root, err)
	}
	o.addImageEnv(s, f.Tell)
	return nil
}

// addImageEnv adds an image's environment variables to the action, except those that the action already sets. If the
// command's program is not in o.Dir, addImageEnv may also rewrite the command to run that program from the image's
// working directory.
func (o *Order) addImageEnv(s imageenv.Settings, say func(format string, args ...any)) {
	a := &o.Action
	given := func(name string) bool {
		return slices.ContainsFunc(a.Env, func(v attest.EnvVar) bool { return v.Name == name })
	}
	for _, kv := range s.Env {
		if name, value, _ := strings.Cut(kv, "="); !given(name) {
			a.Env = append(a.Env, attest.EnvVar{Name: name, Value: value})
		}
	}
	slices.SortFunc(a.Env, func(a, b attest.EnvVar) int { return strings.Compare(a.Name, b.Name) })
	if !given("HOME") {
		for _, line := range s.Left {
			say("%s", line)
		}
	}
	command := s.Command(a.Argv, func(p string) bool {
		_, err := os.Lstat(filepath.Join(o.Dir, a.WorkDir, filepath.FromSlash(p)))
		return err == nil
	})
	if command[0] != a.Argv[0] {
		say("%s is not in %s, so the build runs %s from the image's working directory", a.Argv[0], o.Dir, command[0])
	}
	a.Argv = command
}
