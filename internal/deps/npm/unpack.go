package npm

import (
	"archive/tar"
	"bufio"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strings"

	"gavel/cas"
	"gavel/internal/deps/fetch"
)

// v1Package is a package from a lock file of version 1. Such a lock file lacks the metadata that npm needs, so the metadata
// must be read from the package's tarball. The tarball also has the metadata of the packages that it bundles.
type v1Package struct {
	release
	place string // of the file in the cache
	dir   string // in the file
}

// recordV1Packages records the packages of a lock file of version 1, each with the tarball that contains its package.json.
func (r *lockReader) recordV1Packages() {
	places := map[string]string{}
	for _, v := range r.found {
		places[v.where] = contentPath(v.sum)
		r.olds = append(r.olds, v1Package{v, contentPath(v.sum), "."})
	}
	for i := range r.entries {
		e := &r.entries[i]
		if !e.bundled || e.version == "" {
			continue
		}
		for above, _, inside := cutLast(e.where, "/node_modules/"); inside; above, _, inside = cutLast(above, "/node_modules/") {
			if place := places[above]; place != "" {
				v := release{name: e.name, version: e.version, asked: metadataURL(r.registryInBuild(e.name), e.name), tarball: tarballOf(r.registryInBuild(e.name), e.name, e.version), asks: true}
				r.olds = append(r.olds, v1Package{v, place, strings.TrimPrefix(e.where, above+"/")})
				break
			}
		}
	}
}

// readManifests reads the metadata of each package from the package.json in its fetched tarball.
func readManifests(ctx context.Context, olds []v1Package, got []fetch.Got) ([]release, error) {
	dirs := map[string][]string{} // by place
	for _, o := range olds {
		dirs[o.place] = append(dirs[o.place], o.dir)
	}
	found := make([]map[string]object, len(got))
	indices := map[string]int{}
	var wanted []int
	for i, g := range got {
		if len(dirs[g.Place]) > 0 {
			indices[g.Place] = i
			wanted = append(wanted, i)
		}
	}
	err := cas.Parallel(ctx, unpacking, wanted, func(_ context.Context, i int) error {
		var err error
		if found[i], err = manifests(got[i].Path, dirs[got[i].Place]); err != nil {
			return fmt.Errorf("%s names %s, whose file cannot be unpacked: %w", got[i].Lock, got[i].Label, err)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	var out []release
	for _, o := range olds {
		if i, here := indices[o.place]; here {
			o.about = found[i][o.dir]
			if o.version == "" { // the lock file has its URL instead
				o.name, o.version = o.about.text("name"), o.about.text("version")
			}
			out = append(out, o.release)
		}
	}
	return out, nil
}

// manifests returns the parsed package.json of each of the given directories in a tarball.
func manifests(name string, dirs []string) (map[string]object, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var content io.Reader = bufio.NewReader(f)
	if begin, _ := content.(*bufio.Reader).Peek(2); string(begin) == "\x1f\x8b" { // npm takes tarballs that are not packed too
		if content, err = gzip.NewReader(content); err != nil {
			return nil, err
		}
	}
	out := map[string]object{}
	missing := map[string]bool{}
	for _, dir := range dirs {
		missing[dir] = true
	}
	for archive := tar.NewReader(content); len(missing) > 0; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		_, at, _ := strings.Cut(path.Clean(header.Name), "/") // all is below one directory, whatever its name
		if path.Base(at) != "package.json" || !missing[path.Dir(at)] {
			continue
		}
		if out[path.Dir(at)], err = manifest(archive); err != nil {
			return nil, fmt.Errorf("%s: %w", at, err)
		}
		delete(missing, path.Dir(at))
	}
	return out, nil
}

// manifest parses a package.json, and adds the field hasInstallScript, as registries do.
func manifest(from io.Reader) (object, error) {
	text, err := io.ReadAll(io.LimitReader(from, maxManifestBytes))
	if err != nil {
		return nil, err
	}
	var o, scripts object
	if err := json.Unmarshal([]byte(strings.TrimPrefix(string(text), "\ufeff")), &o); err != nil {
		return nil, err
	}
	_ = json.Unmarshal(o["scripts"], &scripts) // what is no object has no scripts
	for _, event := range []string{"preinstall", "install", "postinstall"} {
		if present(scripts[event]) {
			o["hasInstallScript"] = json.RawMessage("true")
		}
	}
	return o, nil
}
