package packageregistry

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"html"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// PyPIProject is one version of a project on a package index for Python.
type PyPIProject struct {
	Name, Version string
	// Wheels are the tags of its wheels, such as py3-none-any or cp311-cp311-manylinux_2_17_x86_64.
	Wheels []string
	Source PyPISource
	// Needs are its requirements, such as "idna>=2" or `pysocks; extra == "socks"`.
	Needs          []string
	RequiresPython string
	Yanked         string // why it was taken back, if it was
}

// PyPISource says what is needed to build a project's source archive.
type PyPISource int

const (
	// NoSource means that the project has wheels only.
	NoSource PyPISource = iota
	// SelfBuilding is an archive with its own build backend.
	SelfBuilding
	// SetupPy is an archive with a setup.py and no pyproject.toml, which pip builds with setuptools.
	SetupPy
	// Setuptools is an archive whose pyproject.toml names setuptools and wheel.
	Setuptools
)

// PyPI is a package index for pip, with the simple API in HTML and JSON.
type PyPI struct {
	// User and Password, if set, must come with every request.
	User, Password string
	// OnlyHTML leaves out the newer form of the API, and Hashless the hashes.
	OnlyHTML, Hashless bool

	projects map[string][]pypiFile // by normalised name
	files    map[string][]byte     // by file name
}

type pypiFile struct {
	name, version string
	project       PyPIProject
}

// NewPyPI returns an index with these projects.
func NewPyPI(projects ...PyPIProject) (*PyPI, error) {
	r := &PyPI{projects: map[string][]pypiFile{}, files: map[string][]byte{}}
	for _, p := range projects {
		files, err := p.pack()
		if err != nil {
			return nil, fmt.Errorf("packing %s %s: %w", p.Name, p.Version, err)
		}
		name := pypiName(p.Name)
		for _, file := range slices.Sorted(maps.Keys(files)) {
			r.projects[name] = append(r.projects[name], pypiFile{name: file, version: p.Version, project: p})
		}
		maps.Copy(r.files, files)
	}
	return r, nil
}

var separators = regexp.MustCompile(`[-_.]+`)

func pypiName(name string) string { return separators.ReplaceAllString(strings.ToLower(name), "-") }

// PipSettings returns the variables by which pip uses the index that is served at a URL, such as
// http://127.0.0.1:1234, and nothing else.
func (r *PyPI) PipSettings(at string) map[string]string {
	index, err := url.Parse(at)
	if err != nil {
		return nil
	}
	host := index.Host
	if r.User != "" {
		index.User = url.UserPassword(r.User, r.Password)
	}
	return map[string]string{
		"PIP_INDEX_URL": index.JoinPath("simple").String() + "/", "PIP_TRUSTED_HOST": host,
		"PIP_EXTRA_INDEX_URL": "", "PIP_FIND_LINKS": "", "PIP_NO_INDEX": "", "PIP_CONFIG_FILE": "/dev/null",
	}
}

// File returns a file of the index by its name, or nil.
func (r *PyPI) File(name string) []byte { return r.files[name] }

// Locked returns a requirement with the hashes of all files of a version, as pip-compile writes it.
func (r *PyPI) Locked(name, version string) string {
	line := name + "==" + version
	for _, f := range r.projects[pypiName(name)] {
		if f.version == version {
			line += " \\\n    --hash=sha256:" + pypiSum(r.files[f.name])
		}
	}
	return line + "\n"
}

func pypiSum(content []byte) string {
	sum := sha256.Sum256(content)
	return hex.EncodeToString(sum[:])
}

// ServeHTTP answers what pip asks: a project's page below /simple/, and its files below /files/.
func (r *PyPI) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	if user, password, _ := q.BasicAuth(); r.User != "" && (user != r.User || password != r.Password) {
		w.Header().Set("WWW-Authenticate", `Basic realm="index"`)
		http.Error(w, "this index wants a password", http.StatusUnauthorized)
		return
	}
	if name, ok := strings.CutPrefix(q.URL.Path, "/files/"); ok && r.files[name] != nil {
		w.Header().Set("Content-Type", "application/octet-stream")
		serveFile(w, q, r.files[name])
		return
	}
	project, ok := strings.CutPrefix(q.URL.Path, "/simple/")
	files := r.projects[strings.TrimSuffix(project, "/")]
	if !ok || files == nil {
		http.NotFound(w, q)
		return
	}
	if !strings.HasSuffix(project, "/") {
		http.Redirect(w, q, q.URL.Path+"/", http.StatusMovedPermanently)
		return
	}
	if !r.OnlyHTML && strings.Contains(q.Header.Get("Accept"), "application/vnd.pypi.simple.v1+json") {
		w.Header().Set("Content-Type", "application/vnd.pypi.simple.v1+json")
		_ = json.NewEncoder(w).Encode(r.document(project, files))
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	_, _ = w.Write([]byte(r.page(files)))
}

// document is a project's page as PEP 691 describes it.
func (r *PyPI) document(project string, files []pypiFile) map[string]any {
	list := []map[string]any{}
	for _, f := range files {
		hashes := map[string]string{}
		if !r.Hashless {
			hashes["sha256"] = pypiSum(r.files[f.name])
		}
		entry := map[string]any{"filename": f.name, "url": "../../files/" + f.name, "hashes": hashes, "yanked": false}
		if f.project.Yanked != "" {
			entry["yanked"] = f.project.Yanked
		}
		if f.project.RequiresPython != "" {
			entry["requires-python"] = f.project.RequiresPython
		}
		list = append(list, entry)
	}
	return map[string]any{"meta": map[string]string{"api-version": "1.0"}, "name": strings.TrimSuffix(project, "/"), "files": list}
}

// page is a project's page as PEP 503 describes it.
func (r *PyPI) page(files []pypiFile) string {
	var out strings.Builder
	out.WriteString("<!DOCTYPE html>\n<html><body>\n")
	for _, f := range files {
		href := "../../files/" + f.name
		if !r.Hashless {
			href += "#sha256=" + pypiSum(r.files[f.name])
		}
		fmt.Fprintf(&out, `<a href="%s"`, html.EscapeString(href))
		if f.project.RequiresPython != "" {
			fmt.Fprintf(&out, ` data-requires-python="%s"`, html.EscapeString(f.project.RequiresPython))
		}
		if f.project.Yanked != "" {
			fmt.Fprintf(&out, ` data-yanked="%s"`, html.EscapeString(f.project.Yanked))
		}
		fmt.Fprintf(&out, ">%s</a><br>\n", html.EscapeString(f.name))
	}
	out.WriteString("</body></html>\n")
	return out.String()
}
