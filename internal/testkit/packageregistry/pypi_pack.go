package packageregistry

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// selfBuilding is a build backend that packs the files beside it, for archives that need nothing
// else. The format has the project's file name and version.
const selfBuilding = `import base64, hashlib, os, zipfile

NAME, VERSION = %q, %q


def build_wheel(wheel_directory, config_settings=None, metadata_directory=None):
    info = "%%s-%%s.dist-info/" %% (NAME, VERSION)
    with open("PKG-INFO") as f:
        files = {info + "METADATA": f.read()}
    with open(NAME + ".py") as f:
        files[NAME + ".py"] = f.read()
    files[info + "WHEEL"] = "Wheel-Version: 1.0\nGenerator: kit\nRoot-Is-Purelib: true\nTag: py3-none-any\n"
    record = ""
    for name, text in files.items():
        digest = base64.urlsafe_b64encode(hashlib.sha256(text.encode()).digest()).decode().rstrip("=")
        record += "%%s,sha256=%%s,%%d\n" %% (name, digest, len(text.encode()))
    files[info + "RECORD"] = record + info + "RECORD,,\n"
    wheel = "%%s-%%s-py3-none-any.whl" %% (NAME, VERSION)
    with zipfile.ZipFile(os.path.join(wheel_directory, wheel), "w") as z:
        for name, text in files.items():
            z.writestr(zipfile.ZipInfo(name), text)
    return wheel


def get_requires_for_build_wheel(config_settings=None):
    return []
`

// pack returns the files of a version by their names.
func (p PyPIProject) pack() (map[string][]byte, error) {
	name := strings.ReplaceAll(pypiName(p.Name), "-", "_")
	files := map[string][]byte{}
	for _, tag := range p.Wheels {
		content, err := p.wheel(name, tag)
		if err != nil {
			return nil, err
		}
		files[fmt.Sprintf("%s-%s-%s.whl", name, p.Version, tag)] = content
	}
	if p.Source == NoSource {
		return files, nil
	}
	content, err := p.source(name)
	files[fmt.Sprintf("%s-%s.tar.gz", name, p.Version)] = content
	return files, err
}

// module is the code of every project. It says from which file it was installed.
func (p PyPIProject) module(file string) string {
	return fmt.Sprintf("VERSION = %q\nFILE = %q\n", p.Version, file)
}

var extra = regexp.MustCompile(`extra\s*==\s*["']([^"']+)["']`)

func (p PyPIProject) metadata() string {
	text := fmt.Sprintf("Metadata-Version: 2.1\nName: %s\nVersion: %s\n", p.Name, p.Version)
	if p.RequiresPython != "" {
		text += "Requires-Python: " + p.RequiresPython + "\n"
	}
	var extras []string
	for _, n := range p.Needs {
		if found := extra.FindStringSubmatch(n); found != nil && !slices.Contains(extras, found[1]) {
			extras = append(extras, found[1])
			text += "Provides-Extra: " + found[1] + "\n"
		}
		text += "Requires-Dist: " + n + "\n"
	}
	return text
}

// wheel packs a wheel with one module, the name of the project.
func (p PyPIProject) wheel(name, tag string) ([]byte, error) {
	info := fmt.Sprintf("%s-%s.dist-info/", name, p.Version)
	about := fmt.Sprintf("Wheel-Version: 1.0\nGenerator: kit\nRoot-Is-Purelib: %t\nTag: %s\n", strings.HasSuffix(tag, "-any"), tag)
	files := []struct{ name, text string }{{name + ".py", p.module(tag)}, {info + "METADATA", p.metadata()}, {info + "WHEEL", about}}
	record := ""
	for _, f := range files {
		record += f.name + ",,\n"
	}
	files = append(files, struct{ name, text string }{info + "RECORD", record + info + "RECORD,,\n"})
	var out bytes.Buffer
	archive := zip.NewWriter(&out)
	for _, f := range files {
		w, err := archive.Create(f.name)
		if err != nil {
			return nil, err
		}
		if _, err := w.Write([]byte(f.text)); err != nil {
			return nil, err
		}
	}
	err := archive.Close()
	return out.Bytes(), err
}

// source packs a source archive.
func (p PyPIProject) source(name string) ([]byte, error) {
	files := map[string]string{"PKG-INFO": p.metadata(), name + ".py": p.module("source")}
	setup := fmt.Sprintf("from setuptools import setup\n\nsetup(name=%q, version=%q, py_modules=[%q])\n", p.Name, p.Version, name)
	switch p.Source {
	case SelfBuilding:
		files["backend.py"] = fmt.Sprintf(selfBuilding, name, p.Version)
		files["pyproject.toml"] = "[build-system]\nrequires = []\nbuild-backend = \"backend\"\nbackend-path = [\".\"]\n"
	case SetupPy:
		files["setup.py"] = setup
	case Setuptools:
		files["setup.py"] = setup
		files["pyproject.toml"] = "[build-system]\nrequires = [\"setuptools>=40.8\", \"wheel\"]\nbuild-backend = \"setuptools.build_meta\"\n"
	}
	var out bytes.Buffer
	packed := gzip.NewWriter(&out)
	archive := tar.NewWriter(packed)
	for _, file := range slices.Sorted(maps.Keys(files)) {
		header := &tar.Header{Name: fmt.Sprintf("%s-%s/%s", name, p.Version, file), Mode: 0o644, Size: int64(len(files[file]))}
		if err := archive.WriteHeader(header); err != nil {
			return nil, err
		}
		if _, err := archive.Write([]byte(files[file])); err != nil {
			return nil, err
		}
	}
	if err := archive.Close(); err != nil {
		return nil, err
	}
	err := packed.Close()
	return out.Bytes(), err
}
