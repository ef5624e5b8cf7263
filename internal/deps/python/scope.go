package python

import (
	"maps"
	"strings"

	"deps.dev/util/pypi"
)

// scope lists the indexes and directories in which pip looks for the packages of one requirements file. It combines the
// file's options with the user's settings.
type scope struct {
	indexes, findLinks []string
	noIndex            bool
	trusted            []string // hosts whose certificates do not matter
	formats            formats
}

func (s settings) scope() *scope {
	c := &scope{noIndex: s.on("no-index"), findLinks: s.list("find-links"), trusted: s.list("trusted-host")}
	c.formats = c.formats.with(source, s["no-binary"]).with(wheel, s["only-binary"])
	index := s["index-url"]
	if index == "" {
		index = pypiIndex
	}
	c.indexes = append([]string{strings.TrimSpace(index)}, s.list("extra-index-url")...)
	return c
}

// apply applies the options of one line to the scope. local resolves a directory that the line names.
func (c *scope) apply(o *options, local func(string) string) {
	c.noIndex = c.noIndex || o.noIndex
	if len(o.indexes) > 0 {
		c.indexes = o.indexes[len(o.indexes)-1:] // the extra indexes of the settings do not count then
	}
	c.indexes = append(c.indexes[:len(c.indexes):len(c.indexes)], o.extraIndexes...)
	for _, at := range o.findLinks {
		c.findLinks = append(c.findLinks, local(at))
	}
	c.trusted = append(c.trusted, o.trusted...)
	for _, names := range o.noBinary {
		c.formats = c.formats.with(source, names)
	}
	for _, names := range o.onlyBinary {
		c.formats = c.formats.with(wheel, names)
	}
}

type format int

const (
	either format = iota
	source
	wheel
)

// everyName is the value of --no-binary or --only-binary that selects all packages. noName is the value that clears the
// earlier selections.
const (
	everyName = ":all:"
	noName    = ":none:"
)

// formats records, by package name, the formats that --no-binary and --only-binary have selected.
type formats map[string]format

// with returns the formats after one more --no-binary or --only-binary option. The last option that names a package
// wins.
func (f formats) with(wanted format, names string) formats {
	f = maps.Clone(f)
	if f == nil {
		f = formats{}
	}
	for name := range strings.SplitSeq(names, ",") {
		switch name = strings.TrimSpace(name); name {
		case "":
		case everyName:
			f = formats{everyName: wanted}
		case noName:
			maps.DeleteFunc(f, func(_ string, has format) bool { return has == wanted })
		default:
			f[pypi.CanonPackageName(name)] = wanted
		}
	}
	return f
}

func (f formats) formatOf(name string) format {
	if wanted := f[name]; wanted != either {
		return wanted
	}
	return f[everyName]
}
