package rootfs

import (
	"fmt"
	"strings"

	"gavel/sandbox"
)

// The names with a special meaning in OCI layers.
const (
	whiteoutPrefix = ".wh."
	opaqueMarker   = ".wh..wh..opq"
)

// refuseEntry returns an error about an entry of a layer, which it calls by its name in the
// layer.
func refuseEntry(name, format string, args ...any) error {
	if len(name) > 200 {
		name = name[:200] + "..."
	}
	return fmt.Errorf("%w: the image's entry %q %s", sandbox.ErrRefused, name, fmt.Sprintf(format, args...))
}

// split returns the elements of an entry's name. The root has none. Slashes at the
// beginning (which some tools write) or at the end, double slashes and "./" are ignored. A
// name that leads out of the root is refused.
func split(name string) ([]string, error) {
	switch {
	case name == "":
		return nil, refuseEntry(name, "has no name")
	case len(name) > maxPath:
		return nil, refuseEntry(name, "has a path longer than %d bytes", maxPath)
	case strings.ContainsRune(name, 0):
		return nil, refuseEntry(name, "contains a NUL byte")
	}
	var elements []string
	for e := range strings.SplitSeq(name, "/") {
		switch {
		case e == "" || e == ".":
			continue
		case e == "..":
			return nil, refuseEntry(name, "has \"..\" in its path, which could lead out of the image")
		case len(e) > maxName:
			return nil, refuseEntry(name, "has a name longer than %d bytes", maxName)
		}
		elements = append(elements, e)
	}
	if len(elements) > maxDepth {
		return nil, refuseEntry(name, "is nested deeper than %d directories", maxDepth)
	}
	return elements, nil
}

// hiding is the effect of an entry on lower layers: whiteouts and opaque markers hide files there.
type hiding uint8

const (
	hidesNothing hiding = iota
	hidesName           // the file with the name after the prefix
	hidesContent        // everything in the directory of the entry
)

// whiteout returns what an entry's name hides in lower layers. For hidesName, it also returns the hidden name.
func whiteout(name string, elements []string) (hiding, string, error) {
	for i, e := range elements {
		rest, special := strings.CutPrefix(e, whiteoutPrefix)
		if !special {
			continue
		}
		switch {
		case i != len(elements)-1:
			return 0, "", refuseEntry(name, "uses a whiteout (a .wh. deletion marker) as a directory in its path")
		case e == opaqueMarker:
			return hidesContent, "", nil
		case rest == "" || rest == "." || rest == ".." || strings.HasPrefix(rest, whiteoutPrefix):
			return 0, "", refuseEntry(name, "is a whiteout (a .wh. deletion marker) for an invalid name")
		}
		return hidesName, rest, nil
	}
	return hidesNothing, "", nil
}
