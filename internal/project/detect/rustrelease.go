package detect

import (
	"cmp"
	"maps"
	"slices"
)

// excludeLockfileSince is the first version of cargo that can pack a crate without asking the registry about its
// dependencies.
const excludeLockfileSince = "1.87"

// unlockedLibrary returns the Project for a library that has dependencies but no lock file, as is usual for libraries.
// Nothing pins its dependencies, so the library is only packed, not compiled.
func (c *crates) unlockedLibrary() *Project {
	if older(c.version, excludeLockfileSince) {
		c.version = excludeLockfileSince
	}
	selection, packed := c.packageSelection()
	p := &Project{
		Command: append([]string{"cargo", "package", "--no-verify", "--exclude-lockfile", "--allow-dirty", "--target-dir", "target"}, selection...),
		Tools:   []Tool{tool("cargo", c.version)},
		Notes:   []string{"this library has no Cargo.lock, so the result is its crate, and nothing is compiled. To compile it, run `cargo fetch` in the project first"},

		Untested: "they need other crates, and there is no Cargo.lock that pins them. `cargo fetch` writes that file",
		stamped:  true, // a crate has the file .cargo_vcs_info.json
	}
	for _, name := range packed {
		p.Outputs = append(p.Outputs, "target/package/"+name)
	}
	if len(packed) == 0 {
		c.fail("Cargo.toml has no package that cargo can pack, and there is no Cargo.lock: run `cargo fetch` in the project first to create that file")
	}
	p.Release = c.releaseJobs(p, "--exclude-lockfile")
	p.Release.Notes = []string{"`gavel run crate` packs the crates of a release, after a commit"}
	return p
}

// packageSelection returns the cargo flags that select the crates of a release, and the names of their files. The crates of a
// workspace are packed in one run, because cargo otherwise looks in the registry for the new version of a sibling
// crate.
func (c *crates) packageSelection() (flags, files []string) {
	var excluded []string
	all := c.packages()
	for _, dir := range slices.Sorted(maps.Keys(all)) {
		pkg := all[dir].table("package")
		switch name, version := pkg.text("name"), c.inherited(pkg, "version"); {
		case !isSafePath(name):
		case len(all) > 1 && !c.publishable(all[dir]):
			excluded = append(excluded, "--exclude", name)
		default:
			if file := name + "-" + cmp.Or(version.text("version"), "0.0.0") + ".crate"; isSafePath(file) {
				files = append(files, file)
			}
		}
	}
	switch {
	case c.root["package"] != nil && len(all) == 1:
		return nil, files
	case len(files) == 0: // cargo then says what it refuses
		return []string{"--workspace"}, nil
	}
	return append([]string{"--workspace"}, excluded...), files
}

// packages returns the Cargo.toml of each package, keyed by its directory.
func (c *crates) packages() map[string]table {
	all := c.manifests(c.root.table("workspace").texts("members"))
	if c.root["package"] != nil {
		all["."] = c.root
	}
	return all
}

// inherited returns the table that holds a package's value for a key: the package's own table, or the workspace's if
// the value is inherited.
func (c *crates) inherited(pkg table, key string) table {
	if pkg.table(key)["workspace"] == true {
		return c.root.table("workspace").table("package")
	}
	return pkg
}

// publishable reports whether a crate can be published: its manifest must allow publishing, and must give a version for
// each path dependency.
func (c *crates) publishable(t table) bool {
	for _, key := range []string{"dependencies", "build-dependencies"} {
		for name := range t.table(key) {
			if d := c.dependency(t.table(key), name); d.text("path") != "" && d.text("version") == "" {
				return false
			}
		}
	}
	return c.inherited(t.table("package"), "publish")["publish"] != false
}

// dependency returns the table that declares a dependency, from the workspace if the dependency is inherited. It
// returns nil if the manifest gives only a version string.
func (c *crates) dependency(all table, name string) table {
	if all.table(name)["workspace"] == true {
		return c.root.table("workspace").table("dependencies").table(name)
	}
	return all.table(name)
}

// releaseJobs returns the release jobs of a Rust project. They publish an archive of its programs, or its crates if it
// has no programs.
func (c *crates) releaseJobs(p *Project, flags ...string) *Release {
	out := c.releaseDir(p)
	selection, _ := c.packageSelection()
	pack, crates := Line(slices.Concat([]string{"cargo", "package", "--no-verify", "--target-dir", "/tmp/target"}, flags, selection)), out+"/crate"
	crate := Job{Name: crateJob, Outputs: []string{crates}, Script: lines(pack, "mkdir -p "+crates, "cp /tmp/target/package/*.crate "+crates)}
	crate.Manual = true // cargo refuses files that are not committed
	if len(c.programs) == 0 {
		for _, t := range c.packages() {
			if version := c.inherited(t.table("package"), "version").text("version"); version != "" && c.publishable(t) {
				p.versions = append(p.versions, version)
			}
		}
		return &Release{Jobs: []Job{crate}, Tools: p.Tools, Notes: []string{"a release has the crate in place of that library. `gavel run crate` tries it, after a commit"}}
	}
	copied := Line(slices.Concat([]string{"cp", "-R"}, p.Outputs, c.documents()))
	archive := binaryJob(cmp.Or(c.root.table("package").text("name"), c.programs[0]), out, copied+" "+packDir)
	archive.Needs, crate.Optional = []string{BuildJob}, true
	return &Release{Jobs: []Job{archive, crate}, Tools: p.Tools, Notes: []string{"a release has the archive of the programs. To publish the crate too, add crate to the jobs of [release]"}}
}
