package deb

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// helper is apt's program that downloads a file in the way apt does.
const helper = "/usr/lib/apt/apt-helper"

// FindMirror replaces p.Mirror with one mirror if it is a list of mirrors
// (apt-transport-mirror(1)), which debootstrap cannot read.
func (a *Apt) FindMirror(ctx context.Context, p *Package) error {
	at, ok := strings.CutPrefix(p.Mirror, "mirror")
	if !ok || !strings.HasPrefix(at, ":") && !strings.HasPrefix(at, "+") {
		return nil
	}
	list, err := a.mirrorlist(ctx, strings.TrimSuffix(at, "/"))
	if err != nil {
		return fmt.Errorf("reading apt's mirror list %s: %w", p.Mirror, err)
	}
	architecture := p.Architecture
	if architecture == "all" {
		architecture = ""
	}
	mirror := pickMirror(list, architecture)
	if mirror == "" {
		return fmt.Errorf("%w: apt's mirror list %s has no complete mirror with an http, https or file address; choose an image to build in with --image", ErrPackage, p.Mirror)
	}
	p.Mirror = mirror
	return nil
}

// mirrorlist reads or downloads a list of mirrors. `at` is the part of a source's URI after "mirror": +SCHEME:PLACE, or
// ://HOST/PATH for http.
func (a *Apt) mirrorlist(ctx context.Context, at string) (string, error) {
	scheme, place, _ := strings.Cut(strings.TrimPrefix(at, "+"), ":")
	path := "/" + strings.TrimLeft(place, "/")
	switch scheme {
	case "file", "copy":
	case "", "http", "https":
		if scheme == "" {
			scheme = "http"
		}
		path = filepath.Join(a.dir, "mirrorlist")
		if _, err := a.run(ctx, "", helper, "download-file", scheme+":"+place, path); err != nil {
			return "", err
		}
	default:
		return "", fmt.Errorf("gavel cannot read a mirror list over %q, only over file, copy, http and https", scheme)
	}
	info, err := os.Stat(path)
	if err == nil && info.Size() > maxSourcesBytes {
		err = fmt.Errorf("%s has %d bytes, at most %d are allowed", path, info.Size(), maxSourcesBytes)
	}
	if err != nil {
		return "", err
	}
	text, err := os.ReadFile(path)
	return string(text), err
}

// pickMirror chooses one mirror from an apt mirror list. It considers only mirrors that debootstrap can read, and that
// have the whole archive for the architecture. Of those it returns the one that apt would try first, or "" if there is
// none.
func pickMirror(list, architecture string) string {
	best, first := "", math.MaxInt
	for line := range strings.Lines(list) {
		fields := strings.Fields(line)
		if len(fields) == 0 || strings.HasPrefix(fields[0], "#") {
			continue
		}
		scheme, place, _ := strings.Cut(fields[0], ":")
		priority, whole := parseMirrorMetadata(fields[1:], architecture)
		if whole && place != "" && slices.Contains([]string{"http", "https", "file"}, scheme) && (best == "" || priority < first) {
			best, first = fields[0], priority
		}
	}
	return best
}

// parseMirrorMetadata parses the metadata of an entry in a mirror list. It returns the mirror's priority, of which the lowest number
// is tried first, and whether the mirror has the whole archive for an architecture.
func parseMirrorMetadata(metadata []string, architecture string) (priority int, whole bool) {
	priority, whole = math.MaxInt, true
	limited, has := false, false
	for _, item := range metadata {
		switch key, value, _ := strings.Cut(item, ":"); key {
		case "priority":
			if n, err := strconv.Atoi(value); err == nil && n >= 0 {
				priority = n
			}
		case "arch":
			limited, has = true, has || value == architecture
		case "lang": // of translations alone
		default: // the mirror has only some components, suites or kinds of file
			whole = false
		}
	}
	return priority, whole && (!limited || has)
}
