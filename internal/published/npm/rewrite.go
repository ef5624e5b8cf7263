package npm

import (
	"maps"
	"path"
	"slices"
	"strings"

	"gavel/internal/published/ecosystem"
)

var (
	installScripts  = []string{"preinstall", "install", "postinstall"}
	dependencyKinds = []string{"dependencies", "optionalDependencies", "peerDependencies", "devDependencies"}
	// activeKeys are the keys of a package.json that affect an installer, Node.js or a bundler.
	activeKeys = strings.Fields(`name version type main module browser exports imports bin man directories dependencies optionalDependencies
		peerDependencies peerDependenciesMeta dependenciesMeta bundleDependencies bundledDependencies os cpu libc engines gypfile config
		sideEffects react-native`)
)

// packer describes how a packaging tool (npm, yarn or pnpm) rewrites a package.json.
type packer struct {
	overrides []string // the keys that publishConfig replaces
	drops     []string // keys, or scripts after "scripts.", that some of its versions remove
	resolves  bool     // it replaces workspace: and catalog:
}

// packers are npm, yarn and pnpm.
var packers = []packer{
	{},
	{overrides: strings.Fields("type main module browser exports imports bin"), resolves: true},
	{
		overrides: strings.Fields("type main module browser exports imports bin types typings typesVersions esnext es2015 unpkg umd:main os cpu libc engines"),
		drops:     strings.Fields("packageManager pnpm scripts.prepublishOnly scripts.prepack scripts.prepare scripts.postpack scripts.publish scripts.postpublish"),
		resolves:  true,
	},
}

// judge compares a published package.json with the commit's file at the path `against`. npm, yarn and pnpm each rewrite
// that file differently when they pack. judge tries all three, and returns the most favourable verdict.
func (w *workspace) judge(published table, against string) ecosystem.Verdict {
	published = normalised(published)
	committed, _ := readManifest(w.commit, against) // readWorkspace has read it
	var best ecosystem.Verdict
	for _, p := range packers {
		expected := w.rewritten(committed, ecosystem.Dir(against), p)
		if _, has := published["gitHead"]; has { // lerna writes it
			expected["gitHead"] = w.commit.ID
		}
		differences := slices.DeleteFunc(ecosystem.Compare(published, expected), p.explains)
		v := ecosystem.Judge(ecosystem.Agrees, "it means what the commit's package.json says")
		if len(differences) > 0 {
			v = ecosystem.Judge(ecosystem.Unread, "%s", ecosystem.Describe(differences))
		}
		if slices.ContainsFunc(differences, func(d ecosystem.Difference) bool { return w.contradicts(d, published, committed) }) {
			v.Outcome = ecosystem.Contradicts
		}
		if best.Outcome == 0 || v.Outcome < best.Outcome || v.Outcome == best.Outcome && len(v.Why) < len(best.Why) {
			best = v
		}
	}
	best.Against = against
	return best
}

func (p packer) explains(d ecosystem.Difference) bool {
	if !d.Removed {
		return false
	}
	if d.Keys[0] == "publishConfig" && len(d.Keys) > 1 {
		return slices.Contains(p.overrides, d.Keys[1])
	}
	return slices.Contains(p.drops, d.Keys[0]) || slices.Contains(p.drops, strings.Join(d.Keys, "."))
}

// contradicts reports whether a difference between the manifests is serious. It is not if it is only a version that was
// set at publishing, or a removed development setting.
func (w *workspace) contradicts(d ecosystem.Difference, published, committed table) bool {
	key := d.Keys[0]
	switch {
	case key == "version", key == "gitHead":
		return false
	case d.Removed && key == "scripts":
		return len(d.Keys) > 1 && slices.Contains(installScripts, d.Keys[1])
	case d.Removed:
		return slices.Contains(activeKeys, key)
	case !d.Added && len(d.Keys) == 2 && slices.Contains(dependencyKinds, key) && ecosystem.Text(published["version"]) != ecosystem.Text(committed["version"]):
		// Siblings get the new version together.
		wanted := strings.TrimLeft(ecosystem.Text(ecosystem.Sub(published, key)[d.Keys[1]]), "^~")
		return len(w.byName[d.Keys[1]]) == 0 || wanted != ecosystem.Text(published["version"])
	}
	return true
}

func (w *workspace) rewritten(committed table, dir string, p packer) table {
	out := maps.Clone(committed)
	for _, key := range p.overrides {
		if value, has := ecosystem.Sub(committed, "publishConfig")[key]; has {
			out[key] = value
		}
	}
	for _, kind := range dependencyKinds {
		ranges := maps.Clone(ecosystem.Sub(committed, kind))
		for name, value := range ranges {
			if written, ok := value.(string); ok && p.resolves {
				ranges[name] = w.publishedRange(dir, name, written)
			}
			out[kind] = ranges
		}
	}
	return normalised(out)
}

// normalised returns a manifest without empty lists of dependencies, and with bin as an object. yarn changes both.
func normalised(t table) table {
	t = maps.Clone(t)
	for _, key := range append([]string{"scripts"}, dependencyKinds...) {
		if inner := ecosystem.Sub(t, key); inner != nil && len(inner) == 0 {
			delete(t, key)
		}
	}
	programs := maps.Clone(ecosystem.Sub(t, "bin"))
	if file, ok := t["bin"].(string); ok {
		programs = table{path.Base(ecosystem.Text(t["name"])): file}
	}
	for name, value := range programs {
		if file, ok := value.(string); ok {
			programs[name] = strings.TrimPrefix(file, "./")
		}
		t["bin"] = programs
	}
	return t
}
