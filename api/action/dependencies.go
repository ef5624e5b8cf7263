package action

import (
	"errors"
	"fmt"
	"strings"

	"gavel/cas"
	"gavel/verify/attest"
)

// These are the platform properties of a build with dependencies. They need
// build.RulesDependencies.
const (
	propertyDependencies = "dependencies" // digest of attest.DependenciesDir, as HASH/SIZE
	propertyDependency   = "dependency"   // URL HASH/SIZE; once for each package
)

func (a *Action) readDependency(value string) error {
	url, text, _ := strings.Cut(value, " ")
	d, err := cas.ParseDigest(text)
	if err != nil {
		return err
	}
	a.Dependencies = append(a.Dependencies, attest.Dependency{URL: url, Digest: blob(d)})
	return nil
}

// checkDependencies checks the form of an action's dependencies. It does not check that they
// are among the inputs; Absent does that.
func (a *Action) checkDependencies() error {
	if a.DependencyRoot == (cas.Digest{}) {
		if len(a.Dependencies) > 0 {
			return errors.New("the action lists dependencies, but the digest of their directory is missing")
		}
		return nil
	}
	if first, _, _ := strings.Cut(a.WorkDir, "/"); first != attest.SourceDir {
		return fmt.Errorf("the working directory %q must be in %s, because the action has dependencies", a.WorkDir, attest.SourceDir)
	}
	return attest.CheckDependencies(a.Dependencies)
}

// Absent returns the first dependency whose digest is not in files, or nil if all are present. files lists all files
// below InputRoot.
func (a *Action) Absent(files []cas.Digest) *attest.Dependency {
	have := make(map[attest.Digest]bool, len(files))
	for _, f := range files {
		have[blob(f)] = true
	}
	for i := range a.Dependencies {
		if d := &a.Dependencies[i]; !have[d.Digest] {
			return d
		}
	}
	return nil
}
