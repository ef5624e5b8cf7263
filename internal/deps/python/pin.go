package python

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"strings"

	"deps.dev/util/pypi"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/deps/fetch"
)

// PinnedBy begins each file that Pin makes.
const PinnedBy = "# gavel init --pin wrote this file"

// report holds the needed fields of the JSON that pip install --report prints.
type report struct {
	Install []struct {
		Metadata struct{ Name, Version string }
		Download struct {
			Archive struct{ Hash string } `json:"archive_info"` // such as sha256=…
		} `json:"download_info"`
	}
	Environment struct {
		Python string `json:"python_version"`
	}
}

// Pin returns a requirements file with exact versions and hashes for the requirements, and for all that they need. The pip
// of the program `interpreter` chooses the versions, with the user's settings. Unless anyPython is set, the file says that it
// is for that interpreter's version, so that builds get no wheels for other versions.
func Pin(ctx context.Context, web *fetch.Client, interpreter string, requirements []string, anyPython bool) ([]byte, error) {
	own, err := readSettings()
	if err != nil {
		return nil, err
	}
	chosen, err := resolve(ctx, interpreter, requirements)
	if err != nil {
		return nil, err
	}
	f, where := newFinder(web, own), own.scope()
	f.access.addScope(where)
	var entries []string
	for _, one := range chosen.Install {
		q := &requirement{name: pypi.CanonPackageName(one.Metadata.Name), version: one.Metadata.Version}
		var hashes []string
		if sum, err := parseHash(strings.Replace(one.Download.Archive.Hash, "=", ":", 1)); err == nil {
			hashes = append(hashes, string(sum.Kind)+":"+sum.Hex)
		}
		for _, o := range f.find(ctx, q, where).offers { // the files for other processors and other versions of Python
			for _, sum := range o.sums {
				if sum.Kind == fetch.SHA256 {
					hashes = append(hashes, string(sum.Kind)+":"+sum.Hex)
				}
			}
		}
		if len(hashes) == 0 {
			return nil, fmt.Errorf("neither pip nor the index gives a SHA-256 hash for %s", q.label())
		}
		slices.Sort(hashes)
		entries = append(entries, strings.Join(append([]string{q.name + "==" + q.version}, slices.Compact(hashes)...), " \\\n    --hash=")+"\n")
	}
	slices.Sort(entries)
	head := PinnedBy
	if !anyPython {
		head += " with Python " + chosen.Environment.Python
	}
	return []byte(head + ". Run that command again to update it.\n" + strings.Join(entries, "")), ctx.Err()
}

// password matches the user and the password in an address. They may be variables, so the address need not be valid.
var password = lazyregexp.New(`//[^/]*@`)

// CheckIndexes returns an error if the user's settings of pip lack one of a project's indexes. Pin would then ask another
// index, where a package of the same name may be a stranger's. A directory must have an absolute path.
func CheckIndexes(indexes []string) error {
	own, err := readSettings()
	if err != nil {
		return err
	}
	plain := func(address string) string {
		return strings.TrimRight(password.ReplaceAllString(strings.TrimPrefix(address, "file://"), "//"), "/")
	}
	known := slices.Concat([]string{pypiIndex}, own.list("index-url"), own.list("extra-index-url"), own.list("find-links"))
	for _, index := range indexes {
		if !slices.ContainsFunc(known, func(k string) bool { return plain(k) == plain(index) }) {
			return fmt.Errorf("the project takes packages from %.200q, but your pip does not, and may find a stranger's packages under the same names. "+
				"Name that place in PIP_INDEX_URL, PIP_EXTRA_INDEX_URL or PIP_FIND_LINKS", plain(index))
		}
	}
	return nil
}

// resolve asks pip which packages it would install into an empty environment. pip installs nothing.
func resolve(ctx context.Context, interpreter string, requirements []string) (*report, error) {
	args := []string{"-m", "pip", "install", "--quiet", "--dry-run", "--ignore-installed", "--prefer-binary", "--disable-pip-version-check", "--report", "-", "--"}
	c := exec.CommandContext(ctx, interpreter, append(args, requirements...)...)
	c.Dir = "/" // in the project, Python would prefer a file pip.py, and pip a directory with a package's name
	c.WaitDelay = pipExitTimeout
	var said bytes.Buffer
	c.Stderr = &said
	out, err := c.Output()
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case strings.Contains(said.String(), "no such option"):
		return nil, fmt.Errorf("the pip of %s is older than version 22.3, which pinned jobs need", interpreter)
	case err != nil:
		return nil, fmt.Errorf("pip cannot choose the packages (%w). It says:\n%s", err, bytes.TrimSpace(said.Bytes()))
	}
	chosen := new(report)
	if at := bytes.Index(out, []byte("{\n")); at > 0 { // the user's settings can make pip verbose
		out = out[at:]
	}
	if err := json.NewDecoder(bytes.NewReader(out)).Decode(chosen); err != nil {
		return nil, fmt.Errorf("reading pip's report: %w", err)
	}
	return chosen, nil
}
