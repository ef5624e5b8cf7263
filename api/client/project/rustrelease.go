package project

import (
	"cmp"
	"maps"
	"slices"
)

// excludeLockfileSince is the first cargo that packs a crate without asking the registry for its dependencies.
const excludeLockfileSince = "1.87"

// unlockedLibrary returns the project of a library that needs other crates and has no lock file, as most libraries have none. Nothing pins
// what it would be compiled with, so it is only packed.
func (c *crates) unlockedLibrary() *Project {
	if older(c.version, excludeLockfileSince) {
		c.version = excludeLockfileSince
	}
	selection, packed := c.packed()
	p := &Project{
		Command: append([]string{"cargo", "package", "--no-verify", "--exclude-lockfile", "--allow-dirty", "--target-dir", "target"}, selection...),
		Tools:   []Tool{tool("cargo", c.version)},
		Notes:   []string{"this library has no Cargo.lock, so the result is its crate, and nothing is compiled. To compile it, run `cargo fetch` in the project first"},
	}
	for _, name := range packed {
		p.Outputs = append(p.Outputs, "target/package/"+name)
	}
	if len(packed) == 0 {
		c.fail("Cargo.toml has no package that cargo can pack, and there is no Cargo.lock: run `cargo fetch` in the project first to create that file")
	}
	p.Release = c.published(p, "--exclude-lockfile")
	p.Release.Notes = []string{"`gavel run crate` packs the crates of a release, after a commit"}
	return p
}

// packed returns the flags that select the crates of a release, and the names of their files. Siblings are packed in one run, because cargo
// otherwise looks for a sibling's new version in the registry.
func (c *crates) packed() (flags, files []string) {
	var excluded []string
	all := c.manifests(c.root.table("workspace").texts("members"))
	if c.root["package"] != nil {
		all["."] = c.root
	}
	for _, dir := range slices.Sorted(maps.Keys(all)) {
		pkg := all[dir].table("package")
		switch name, version := pkg.text("name"), c.inherited(pkg, "version"); {
		case !plain(name):
		case len(all) > 1 && !c.publishable(all[dir]):
			excluded = append(excluded, "--exclude", name)
		default:
			if file := name + "-" + cmp.Or(version.text("version"), "0.0.0") + ".crate"; plain(file) {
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

// inherited returns the table that has a package's value for a key: its own, or that of the workspace.
func (c *crates) inherited(pkg table, key string) table {
	if pkg.table(key)["workspace"] == true {
		return c.root.table("workspace").table("package")
	}
	return pkg
}

// publishable reports whether a manifest allows publishing, and gives each sibling that it needs a version.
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

// dependency returns the table of a dependency, which may be the workspace's. It is nil if the manifest has only a version.
func (c *crates) dependency(all table, name string) table {
	if all.table(name)["workspace"] == true {
		return c.root.table("workspace").table("dependencies").table(name)
	}
	return all.table(name)
}

// published returns the archive of the programs, or else the crates.
func (c *crates) published(p *Project, flags ...string) *Release {
	out := c.releaseDir(p)
	selection, _ := c.packed()
	pack, crates := Line(slices.Concat([]string{"cargo", "package", "--no-verify", "--target-dir", "/tmp/target"}, flags, selection)), out+"/crate"
	crate := Job{Name: "crate", Outputs: []string{crates}, Script: lines(pack, "mkdir -p "+crates, "cp /tmp/target/package/*.crate "+crates)}
	crate.Manual = true // cargo refuses files that are not committed
	if len(c.programs) == 0 {
		return &Release{Jobs: []Job{crate}, Tools: p.Tools, Notes: []string{"a release has the crate in place of that library. `gavel run crate` tries it, after a commit"}}
	}
	copied := Line(slices.Concat([]string{"cp", "-R"}, p.Outputs, c.documents()))
	archive := binaryJob(cmp.Or(c.root.table("package").text("name"), c.programs[0]), out, copied+" "+packDir)
	archive.Needs, crate.Optional = []string{BuildJob}, true
	return &Release{Jobs: []Job{archive, crate}, Tools: p.Tools, Notes: []string{"a release has the archive of the programs. To publish the crate too, add crate to the jobs of [release]"}}
}
