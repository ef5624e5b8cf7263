package crate

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"gavel/internal/published/ecosystem"
)

// targetKind describes a kind of cargo target: its key in the manifest, the key that turns off its automatic discovery,
// and the directory in which cargo discovers it.
type targetKind struct{ key, auto, dir string }

var targetKinds = []targetKind{
	{"lib", "autolib", ""}, {"bin", "autobins", "src/bin"}, {"example", "autoexamples", "examples"}, {"test", "autotests", "tests"}, {"bench", "autobenches", "benches"},
}

// normaliseTargets makes the targets of the published manifest (theirs) and the commit's manifest (ours) comparable. It
// reports whether the crate has binary targets.
//
// A recent cargo writes all targets into the published manifest, except those whose source files it does not pack. So
// in both manifests, the targets are replaced by a table of all targets that cargo would find, keyed by name.
func (c *crate) normaliseTargets(theirs, ours table) (hasPrograms bool) {
	for _, kind := range targetKinds {
		published, committed := kind.targets(theirs, c.shipped), kind.targets(ours, c.committed)
		for _, name := range slices.Sorted(maps.Keys(committed)) {
			target := ecosystem.Sub(committed, name)
			file := ecosystem.Text(target["path"])
			if target == nil || c.shipped.Has(file) {
				continue
			}
			if (kind.key == "lib" || kind.key == "bin") && !c.source.excludes(file) {
				c.hazard("it lacks %q, the source of the target %q", file, name)
			}
			if listed := ecosystem.Sub(published, name); listed == nil {
				delete(committed, name)
			} else if listed["path"] == "" { // an old cargo keeps the entry
				listed["path"] = file
			}
		}
		theirs[kind.key], ours[kind.key] = published, committed
		delete(ecosystem.Sub(theirs, "package"), kind.auto)
		delete(ecosystem.Sub(ours, "package"), kind.auto)
	}
	return len(ecosystem.Sub(theirs, "bin")) > 0
}

// targets returns a crate's cargo targets of the kind k, such as its binaries, by name. They include the targets that
// the manifest t declares, and those that cargo would discover among the files.
func (k targetKind) targets(t table, files ecosystem.Paths) table {
	pkg := ecosystem.Sub(t, "package")
	name := ecosystem.Text(pkg["name"])
	declared, isList := t[k.key].([]any)
	if !isList && t[k.key] != nil {
		declared = []any{t[k.key]}
	}
	found := k.discover(name, files)
	all, taken := table{}, map[string]bool{}
	for _, value := range declared {
		target, ok := value.(table)
		own, file := ecosystem.Text(target["name"]), ecosystem.Text(target["path"])
		if k.key == "lib" {
			own, file = cmp.Or(own, libraryName(name)), cmp.Or(file, "src/lib.rs")
		}
		if !ok || own == "" || all[own] != nil || isList == (k.key == "lib") {
			return table{"": declared} // cargo refuses it, so it equals only itself
		}
		if file = cmp.Or(file, found[own]); file == "" && k.key == "bin" && files.Has("src/main.rs") {
			file = "src/main.rs"
		}
		if file != "" {
			file = path.Clean(strings.ReplaceAll(file, `\`, "/"))
		}
		respell(target, "crate-type", "proc-macro")
		target["name"], target["path"] = own, file
		all[own], taken[file] = target, true
	}
	isOld := cmp.Or(ecosystem.Text(pkg["edition"]), "2015") == "2015"
	if pkg[k.auto] == false || len(declared) > 0 && (k.key == "lib" || isOld && pkg[k.auto] != true) {
		return all
	}
	for own, file := range found {
		if all[own] == nil && !taken[file] {
			all[own] = table{"name": own, "path": file}
		}
	}
	return all
}

func libraryName(pkg string) string { return strings.ReplaceAll(pkg, "-", "_") }

// discover returns the files that cargo takes for targets, by their names.
func (k targetKind) discover(pkg string, files ecosystem.Paths) map[string]string {
	found := map[string]string{}
	if k.key == "lib" {
		if files.Has("src/lib.rs") {
			found[libraryName(pkg)] = "src/lib.rs"
		}
		return found
	}
	if k.key == "bin" && files.Has("src/main.rs") {
		found[pkg] = "src/main.rs"
	}
	for _, file := range ecosystem.Below(files, k.dir) {
		name, ok := strings.CutSuffix(file, "/main.rs")
		if !ok {
			name, ok = strings.CutSuffix(file, ".rs")
		}
		if ok && !strings.Contains(name, "/") && !strings.HasPrefix(file, ".") {
			found[name] = k.dir + "/" + file
		}
	}
	return found
}
