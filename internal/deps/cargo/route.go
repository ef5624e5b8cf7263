package cargo

import (
	"fmt"
	"maps"
	"slices"
)

// cratesIOName is the name of crates.io in cargo's settings.
const cratesIOName = "crates-io"

// route is the chain of replace-with settings that leads from a source to the place from which its crates really come.
type route struct {
	names []string // [source.NAME], each replaced with the next one; none: no table is about the source
	end   source   // the place from which the crates come; its kind is empty if the last name is unknown
}

// route follows the chain of replace-with settings for a source of crates, as cargo does.
func (s *settings) route(from source) (*route, error) {
	r := &route{end: from}
	name, err := s.sourceName(from)
	if err != nil || name == "" {
		return r, err
	}
	for {
		if slices.Contains(r.names, name) {
			return nil, fmt.Errorf("cargo's settings replace [source.%s] with itself", name)
		}
		r.names = append(r.names, name)
		t := s.Source[name]
		if t != nil && t.ReplaceWith != "" {
			name = t.ReplaceWith
			continue
		}
		r.end, err = s.resolveName(name)
		return r, err
	}
}

// sourceName returns the NAME of the [source.NAME] table that describes a source, or "".
func (s *settings) sourceName(from source) (string, error) {
	if from == cratesIO {
		return cratesIOName, nil
	}
	for _, name := range slices.Sorted(maps.Keys(s.Source)) {
		if at, err := s.Source[name].location(); err != nil {
			return "", fmt.Errorf("cargo's settings: [source.%s]: %w", name, err)
		} else if at == from {
			return name, nil
		}
	}
	return "", nil
}

// resolveName returns the location of the source or registry with the given name. The result's kind is empty if the settings
// give no location.
func (s *settings) resolveName(name string) (source, error) {
	if t := s.Source[name]; t != nil {
		at, err := t.location()
		if err != nil {
			return source{}, fmt.Errorf("cargo's settings: [source.%s]: %w", name, err)
		}
		if at.kind != "" {
			return at, nil
		}
	}
	if name == cratesIOName {
		return cratesIO, nil
	}
	if r := s.Registries[name]; r != nil && r.Index != "" {
		return registryAt(r.Index)
	}
	return source{}, nil
}

// location returns the location that the table itself gives, ignoring replace-with. The result's kind is empty if the
// table gives none.
func (t *sourceTable) location() (source, error) {
	var all []source
	if t.Registry != "" {
		at, err := registryAt(t.Registry)
		if err != nil {
			return source{}, err
		}
		all = append(all, at)
	}
	if t.Git != "" {
		ref := ""
		switch {
		case t.Branch != "":
			ref = "branch=" + t.Branch
		case t.Tag != "":
			ref = "tag=" + t.Tag
		case t.Rev != "":
			ref = "rev=" + t.Rev
		}
		at, err := gitAt(t.Git, ref)
		if err != nil {
			return source{}, err
		}
		all = append(all, at)
	}
	if t.LocalRegistry != "" {
		all = append(all, source{kind: localRegistry, at: t.LocalRegistry})
	}
	if t.Directory != "" {
		all = append(all, source{kind: directory, at: t.Directory})
	}
	switch len(all) {
	case 0:
		return source{}, nil
	case 1:
		return all[0], nil
	}
	return source{}, fmt.Errorf("the section sets both %s and %s, but cargo allows only one location", all[0], all[1])
}
