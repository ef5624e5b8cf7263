//go:build !js

package check

import (
	"encoding/hex"
	"maps"
	"path"
	"slices"
	"strings"

	"gavel/internal/base/packagelocks"
	"gavel/internal/proof/lineage"
	"gavel/verify/attest"
)

// addPackages puts the sources beside the step's packages, if the job has downloads or a lock file. own has the
// variables that the job itself sets.
func (d *derivation) addPackages(b *jobBook, env, own map[string]string) {
	var pins *packagelocks.Pins
	if locks := d.job.Locks(); len(locks) == 0 || !strings.EqualFold(locks[0], packagelocks.None) {
		pins = packagelocks.PinsOf(b.directoryOf(d), locks, d.Argv, namesToolchain(env))
		d.wrongPackages = pins.Compare(d.filled.packages)
		d.uncheckedPackages = len(d.filled.packages) == 0 && (len(locks) > 0 || pins.Open) // leaving all packages out is a choice too
	}
	locked := pins != nil && d.filled.recipe.Beside && d.takesPackages(env)
	if !locked && len(d.job.Downloads()) == 0 {
		return
	}
	d.Beside, d.WorkDir, d.PackageRoot = true, attest.SourceDir, lineage.DigestOf(nil)
	if locked {
		d.fillInPackages(env, own, pins.OnlyGo())
	}
	d.listDownloads()
	top := lineage.Directory{Directories: []lineage.File{{Path: attest.SourceDir, Digest: d.InputRoot}, {Path: attest.DependenciesDir, Digest: d.PackageRoot}}}
	d.InputRoot = d.store(&top)
}

// directoryOf returns the directory in which gavel run looks for a job's lock files. It has also the files that the job does
// not get as inputs.
func (b *jobBook) directoryOf(d *derivation) packagelocks.Commit {
	names := slices.Collect(maps.Keys(d.files))
	for own := range b.Checkout.files {
		if name, below := strings.CutPrefix(own, d.job.dir); below {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return packagelocks.Commit{Names: slices.Compact(names), Content: func(name string) []byte {
		own := d.job.dir + name
		f, committed := b.Checkout.files[own]
		input, isInput := d.files[name]
		replaced := isInput && (input.Target != "" || input.SHA256 != f.sum && input.SHA256 != f.written)
		if !committed || f.target != "" || replaced || d.release != "" && !isInput {
			return nil
		}
		if b.contents[own] == nil {
			b.contents[own] = b.read(own)
		}
		return b.contents[own]
	}}
}

// fillInPackages takes the step's packages, and the variables and files that lead a tool to them.
func (d *derivation) fillInPackages(env, own map[string]string, onlyGo bool) {
	ran := d.filled.recipe
	d.Packages, d.PackageRoot = slices.Clone(ran.Packages), ran.PackageRoot
	for _, v := range ran.Env {
		if _, overridden := own[v.Name]; packagelocks.MaySet(v.Name, env[v.Name], v.Value, overridden) {
			harmless := packagelocks.KeepsChecks(v.Name, v.Value)
			if harmless || !onlyGo { // gavel sets no other variable for Go
				env[v.Name] = v.Value
			}
			d.uncheckedPackages = d.uncheckedPackages || !harmless
		}
	}
	for name := range d.filled.packages { // a step may also leave out the variables
		d.uncheckedPackages = d.uncheckedPackages || !strings.HasPrefix(name, "go/")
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

// takesPackages reports whether gavel run may fetch packages for a job that has not turned them off.
func (d *derivation) takesPackages(env map[string]string) bool {
	for name := range d.files {
		if packagelocks.FoundAt(name) {
			return true
		}
	}
	return len(d.job.Locks()) > 0 || namesToolchain(env)
}

func namesToolchain(env map[string]string) bool { return strings.HasPrefix(env["GOTOOLCHAIN"], "go") }
