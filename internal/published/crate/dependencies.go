package crate

import (
	"maps"
	"slices"
	"strings"

	"gavel/internal/published/ecosystem"
)

var dependencyKinds = []string{"dependencies", "build-dependencies", "dev-dependencies"}

// normaliseDependencies rewrites the dependencies of the published manifest (theirs) and the commit's manifest (ours)
// into the form that cargo publishes.
func (s *source) normaliseDependencies(theirs, ours table) {
	rewriteDependencies(theirs, func(_, _ string, d table) table { return d })
	dropped, kept := map[string]bool{}, map[string]bool{}
	rewriteDependencies(ours, func(kind, name string, d table) table {
		if inherits(d) {
			d = s.inheritDependency(name, d)
		}
		if kind == "dev-dependencies" && d["version"] == nil {
			dropped[name] = true
			return nil
		}
		kept[name] = true
		if d["version"] == nil { // cargo refuses to pack it. Without its source, it would mean any version in the registry
			return d
		}
		for _, key := range []string{"path", "base", "git", "branch", "tag", "rev"} {
			delete(d, key)
		}
		if registry := d["registry"]; registry != nil && registry != "crates-io" { // cargo writes its address, which the commit need not have
			d["registry-index"] = registry
		}
		delete(d, "registry")
		return d
	})
	// A new cargo also drops what a feature says about a dropped dependency.
	for _, features := range []table{ecosystem.Sub(theirs, "features"), ecosystem.Sub(ours, "features")} {
		for feature, value := range features {
			if list, ok := value.([]any); ok {
				features[feature] = slices.DeleteFunc(list, func(item any) bool {
					name, _, ofDependency := strings.Cut(ecosystem.Text(item), "/")
					name = strings.TrimSuffix(name, "?")
					return ofDependency && dropped[name] && !kept[name]
				})
			}
		}
	}
}

// rewriteDependencies replaces each dependency in a manifest with the result of rewrite, including platform-specific
// ones. A nil result drops the dependency.
func rewriteDependencies(t table, rewrite func(kind, name string, d table) table) {
	rewriteKinds(t, rewrite)
	platforms := ecosystem.Sub(t, "target")
	for name := range platforms {
		if platform := ecosystem.Sub(platforms, name); platform != nil {
			rewriteKinds(platform, rewrite)
			if len(platform) == 0 {
				delete(platforms, name)
			}
		}
	}
}

func rewriteKinds(t table, rewrite func(kind, name string, d table) table) {
	respell(t, dependencyKinds...)
	for _, kind := range dependencyKinds {
		all := ecosystem.Sub(t, kind)
		for name, value := range all {
			if d := rewrite(kind, name, detailed(value)); d != nil {
				all[name] = withoutDefaults(d)
			} else {
				delete(all, name)
			}
		}
		if all != nil && len(all) == 0 {
			delete(t, kind)
		}
	}
}

// detailed returns a copy of a dependency as a table.
func detailed(value any) table {
	d, ok := value.(table)
	if !ok {
		return table{"version": value}
	}
	d = maps.Clone(d)
	respell(d, "default-features")
	return d
}

func withoutDefaults(d table) table {
	if d["default-features"] == true {
		delete(d, "default-features")
	}
	if d["optional"] == false {
		delete(d, "optional")
	}
	if features, ok := d["features"].([]any); ok && len(features) == 0 {
		delete(d, "features")
	}
	return d
}

func (s *source) inheritDependency(name string, own table) table {
	d := detailed(ecosystem.Sub(s.top, "workspace", "dependencies")[name])
	shared, _ := d["features"].([]any)
	more, _ := own["features"].([]any)
	d["features"] = slices.Concat(shared, more)
	if own["default-features"] == true { // a member can only turn them on
		d["default-features"] = true
	}
	for _, key := range []string{"optional", "public"} {
		if value, has := own[key]; has {
			d[key] = value
		}
	}
	return d
}
