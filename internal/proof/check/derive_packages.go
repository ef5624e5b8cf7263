//go:build !js

package check

import (
	"encoding/hex"
	"path"
	"slices"
	"strings"

	"gavel/internal/base/packagelocks"
	"gavel/internal/proof/lineage"
	"gavel/verify/attest"
)

// addPackages puts the sources beside the step's packages, if the job has downloads or a lock file. own has the
// variables that the job itself sets.
func (d *derivation) addPackages(env, own map[string]string) {
	ran := d.filled.recipe
	locked := ran.Beside && d.takesPackages(env)
	if !locked && len(d.job.Downloads()) == 0 {
		return
	}
	d.Beside, d.WorkDir, d.PackageRoot = true, attest.SourceDir, lineage.DigestOf(nil)
	if locked {
		d.fillInPackages(env, own)
	}
	d.listDownloads()
	top := lineage.Directory{Directories: []lineage.File{{Path: attest.SourceDir, Digest: d.InputRoot}, {Path: attest.DependenciesDir, Digest: d.PackageRoot}}}
	d.InputRoot = d.store(&top)
}

// fillInPackages takes the step's packages, and the variables and files that lead a tool to them.
func (d *derivation) fillInPackages(env, own map[string]string) {
	ran := d.filled.recipe
	d.Packages, d.PackageRoot = slices.Clone(ran.Packages), ran.PackageRoot
	for _, v := range ran.Env {
		if _, overridden := own[v.Name]; packagelocks.MaySet(v.Name, env[v.Name], v.Value, overridden) {
			env[v.Name] = v.Value
			d.uncheckedPackages = d.uncheckedPackages || !packagelocks.KeepsChecks(v.Name, v.Value)
		}
	}
	if _, fetchesGo := own["GOTOOLCHAIN"]; fetchesGo && env["GOTOOLCHAIN"] != "local" { // go.sum does not have the toolchain
		d.uncheckedPackages = true
	}
	isForeign := func(name string) bool { return !packagelocks.MayCopy(name) && !slices.Contains(d.job.Locks(), name) }
	if len(d.filled.copied) > 0 && !slices.ContainsFunc(d.filled.copied, isForeign) {
		d.Argv, d.uncheckedPackages = slices.Concat(packagelocks.CopyCommand, d.Argv), true
	}
}

// listDownloads adds the job's downloads to the action's list of packages.
func (d *derivation) listDownloads() {
	for _, download := range d.job.Downloads() {
		d.Packages = append(d.Packages, attest.Dependency{
			URL:    packagelocks.PackageURL(path.Base(download.Path), download.URL, hex.EncodeToString(download.SHA256[:])),
			Digest: attest.Digest{SHA256: download.SHA256, SizeBytes: d.files[download.Path].SizeBytes},
		})
	}
	slices.SortFunc(d.Packages, attest.CompareDependencies)
	d.Packages = slices.Compact(d.Packages)
}

// takesPackages reports whether gavel run may fetch packages for the job.
func (d *derivation) takesPackages(env map[string]string) bool {
	if locks := d.job.Locks(); len(locks) > 0 {
		return !strings.EqualFold(locks[0], packagelocks.None)
	}
	for name := range d.files {
		if packagelocks.FoundAt(name) {
			return true
		}
	}
	return strings.HasPrefix(env["GOTOOLCHAIN"], "go")
}
