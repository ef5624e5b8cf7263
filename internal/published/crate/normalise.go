package crate

import (
	"maps"
	"path"
	"slices"
	"strings"

	"gavel/internal/published/ecosystem"
)

// The keys that cargo knows. It drops all others when it packs, so a published manifest may lack them.
var (
	topKeys = strings.Fields(`cargo-features package lib bin example test bench dependencies dev-dependencies build-dependencies target features
		lints profile hints`)
	packageKeys = strings.Fields(`name version edition rust-version authors build metabuild links exclude include publish default-run default-target
		forced-target description homepage documentation readme keywords categories license license-file repository resolver metadata`)
	// entryKeys are the keys that cargo knows in a target or a dependency.
	entryKeys = strings.Fields(`name path crate-type proc-macro test doctest bench doc doc-scrape-examples harness required-features edition filename
		version package features optional default-features public registry-index git branch tag rev base artifact lib target`)
)

// judgeManifest normalises the published Cargo.toml and the commit's, compares them, and records the verdict. It
// reports whether the crate has binary targets.
func (c *crate) judgeManifest(theirs table) (hasPrograms bool) {
	ours := c.source.inherited()
	c.placeDocuments(ecosystem.Sub(theirs, "package"), ecosystem.Sub(ours, "package"))
	c.normaliseBuildScript(ecosystem.Sub(theirs, "package"), ecosystem.Sub(ours, "package"))
	c.normaliseResolver(ecosystem.Sub(theirs, "package"), ecosystem.Sub(ours, "package"))
	hasPrograms = c.normaliseTargets(theirs, ours)
	c.source.normaliseDependencies(theirs, ours)
	for _, t := range []table{theirs, ours} {
		normaliseProfiles(ecosystem.Sub(t, "profile"))
		normaliseLints(ecosystem.Sub(t, "lints"))
		maps.DeleteFunc(t, func(key string, value any) bool {
			inner, ok := value.(table)
			return ok && len(inner) == 0 && slices.Contains(topKeys, key)
		})
	}
	differences := slices.DeleteFunc(ecosystem.Compare(theirs, ours), func(d ecosystem.Difference) bool {
		return d.Removed && (!slices.Contains(topKeys, d.Keys[0]) || d.Keys[0] == "package" && !slices.Contains(packageKeys, d.Keys[1]))
	})
	v := ecosystem.Judge(ecosystem.Agrees, "it means what the commit's Cargo.toml says")
	if len(differences) > 0 {
		v = ecosystem.Judge(ecosystem.Unread, "%s", ecosystem.Describe(differences))
	}
	if slices.ContainsFunc(differences, func(d ecosystem.Difference) bool { return !isSetAtPublishing(d) && !lacksUnknownKey(d) }) {
		v.Outcome = ecosystem.Contradicts
	}
	v.Against = path.Join(c.Root, manifestFile)
	c.Metadata[manifestFile] = v
	return hasPrograms
}

// isSetAtPublishing reports whether d concerns a value of Cargo.toml that may be set only when the crate is published.
// One such value is the crate's version. The other is the URL of a dependency's registry, for which the commit has only
// a name.
func isSetAtPublishing(d ecosystem.Difference) bool {
	return slices.Equal(d.Keys, []string{"package", "version"}) || d.Keys[len(d.Keys)-1] == "registry-index" && !d.Added && !d.Removed
}

// lacksUnknownKey reports whether d is a harmless omission in the published Cargo.toml. That is so if a target or a
// dependency has lost a key that cargo does not seem to know, such as "plugin". cargo drops such keys when it packs a
// crate.
func lacksUnknownKey(d ecosystem.Difference) bool {
	keys := d.Keys
	if keys[0] == "target" && len(keys) > 2 {
		keys = keys[2:]
	}
	isTarget := slices.ContainsFunc(targetKinds, func(kind targetKind) bool { return kind.key == keys[0] })
	return d.Removed && len(keys) == 3 && (isTarget || slices.Contains(dependencyKinds, keys[0])) && !slices.Contains(entryKeys, keys[2])
}

// placeDocuments rewrites the manifests' README and licence paths to the paths that these files have in the crate.
// cargo copies a file from outside the package's directory to the crate's top.
func (c *crate) placeDocuments(theirs, ours table) {
	for _, key := range []string{"readme", "license-file"} {
		if ours[key] == true {
			ours[key] = "README.md"
		}
		if name := ecosystem.Text(theirs[key]); name != "" {
			theirs[key] = path.Clean(name)
		}
		name, dir := ecosystem.Text(ours[key]), c.Root
		if name == "" {
			continue
		}
		if inherits(ecosystem.Sub(c.source.own, "package")[key]) {
			dir = c.source.topDir
		}
		whole := path.Join(dir, strings.ReplaceAll(name, `\`, "/"))
		if inside := ecosystem.Below([]string{whole}, c.Root); len(inside) == 1 {
			ours[key] = inside[0]
			continue
		}
		base := path.Base(whole)
		if !c.committed.Has(base) {
			c.copied[base] = whole
		}
		ours[key] = base
		if theirs[key] == path.Clean(name) { // an old cargo keeps the path
			theirs[key] = base
		}
	}
	if _, named := ours["readme"]; !named {
		found := ecosystem.Text(theirs["readme"])
		if theirs["readme"] == false || slices.Contains([]string{"README.md", "README.txt", "README"}, found) && c.committed.Has(found) {
			delete(theirs, "readme")
		}
	}
}

func buildScript(pkg table, files ecosystem.Paths) any {
	switch build := pkg["build"]; {
	case build == true, build == nil && files.Has("build.rs"):
		return "build.rs"
	case build == nil:
		return false
	case ecosystem.Text(build) != "":
		return path.Clean(ecosystem.Text(build))
	default:
		return build
	}
}

func (c *crate) normaliseBuildScript(theirs, ours table) {
	theirs["build"], ours["build"] = buildScript(theirs, c.shipped), buildScript(ours, c.committed)
	script := ecosystem.Text(ours["build"])
	switch isShipped, isExcluded := c.shipped.Has(script), c.source.excludes(script); {
	case script == "":
	case isShipped && isExcluded:
		c.hazard("it has the build script %q, which the commit's Cargo.toml excludes", script)
	case isShipped:
		c.note("cargo runs the build script %q when it compiles the crate", script)
	case !isExcluded:
		c.hazard("it lacks the commit's build script %q", script)
	}
	if script != "" && !c.shipped.Has(script) && theirs["build"] == false {
		ours["build"] = false
	}
}

// normaliseResolver removes the key "resolver" where it only repeats the workspace's resolver or the edition's default.
// cargo writes the workspace's resolver into a member whose edition implies a different one.
func (c *crate) normaliseResolver(theirs, ours table) {
	if _, own := ours["resolver"]; !own && theirs["resolver"] == c.source.resolver() {
		delete(theirs, "resolver")
	}
	for _, pkg := range []table{theirs, ours} {
		if pkg["resolver"] == resolverOf(pkg["edition"]) {
			delete(pkg, "resolver")
		}
	}
}

// normaliseProfiles writes each level of debug information as a number, as cargo does since 1.71.
func normaliseProfiles(t table) {
	switch t["debug"] {
	case false, "none":
		t["debug"] = int64(0)
	case "limited":
		t["debug"] = int64(1)
	case true, "full":
		t["debug"] = int64(2)
	}
	for key := range t {
		normaliseProfiles(ecosystem.Sub(t, key))
	}
}

// normaliseLints removes the default priority, which cargo writes into each lint that is a table.
func normaliseLints(tools table) {
	for tool := range tools {
		for name := range ecosystem.Sub(tools, tool) {
			if lint := ecosystem.Sub(tools, tool, name); lint["priority"] == int64(0) {
				delete(lint, "priority")
			}
		}
	}
}

// respell renames each key's old spelling with underscores to the spelling with hyphens. A table with both spellings
// keeps both, so that the comparison reports it.
func respell(t table, keys ...string) {
	for _, key := range keys {
		old := strings.ReplaceAll(key, "-", "_")
		if value, has := t[old]; has && t[key] == nil {
			t[key] = value
			delete(t, old)
		}
	}
}
