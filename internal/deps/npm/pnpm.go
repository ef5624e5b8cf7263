package npm

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/url"
	"path"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/deps/fetch"
	"gavel/internal/deps/locktext"
)

// pnpmSettings are the settings that stop pnpm from contacting a registry, for example to download another version of
// pnpm or to check the age of packages.
var pnpmSettings = map[string]string{
	"offline": "true", "update_notifier": "false", "manage_package_manager_versions": "false", "pm_on_fail": "ignore", "trust_lockfile": "true",
}

// pairs iterates over the keys and values of a YAML mapping. For other nodes it yields nothing.
func pairs(n *yaml.Node) iter.Seq2[string, *yaml.Node] {
	return func(yield func(string, *yaml.Node) bool) {
		for i := 0; n.Kind == yaml.MappingNode && i+1 < len(n.Content) && yield(n.Content[i].Value, n.Content[i+1]); i += 2 {
		}
	}
}

// field returns the value of key in a YAML mapping, or an empty node.
func field(n *yaml.Node, key string) *yaml.Node {
	for name, value := range pairs(n) {
		if name == key {
			return value
		}
	}
	return &yaml.Node{}
}

// setMapping replaces the content of a YAML mapping. texts alternates keys and values.
func setMapping(n *yaml.Node, texts ...string) {
	n.Content = nil
	for _, text := range texts {
		n.Content = append(n.Content, &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Style: yaml.SingleQuotedStyle, Value: text})
	}
}

// parsePnpm returns the YAML documents of a pnpm-lock.yaml. The last document describes the project; pnpm 11 writes a
// document about its own installation before it.
func parsePnpm(text []byte) (documents []*yaml.Node, err error) {
	if err := locktext.CheckItems(text, locktext.MaxYAMLItems); err != nil {
		return nil, err
	}
	for d := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var n yaml.Node
		if err := d.Decode(&n); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			cause := locktext.Mistake(text)
			if cause == "" && bytes.Contains(text, []byte("\n\t")) {
				cause = ". It is indented with tabs, and YAML wants blanks"
			}
			return nil, errors.New(strings.TrimPrefix(err.Error(), "yaml: ") + cause)
		}
		documents = append(documents, n.Content...)
	}
	if len(documents) == 0 {
		return nil, errors.New("the file is empty: run `pnpm install` to generate it")
	}
	top := documents[len(documents)-1]
	switch version := field(top, "lockfileVersion").Value; {
	case !lazyregexp.New(`^[569](\.\d+)?$`).MatchString(version):
		return nil, fmt.Errorf("its lockfileVersion is %.20q, but gavel reads only versions 5, 6 and 9", version)
	case len(field(field(field(documents[0], "importers"), "."), "configDependencies").Content) > 0:
		return nil, errors.New("the file has configDependencies, which pnpm can only download from a registry: upload node_modules with the project, and give --lock none")
	case version[0] == '9' && len(field(top, "packages").Content) > len(field(top, "snapshots").Content):
		return nil, errors.New("the file has fewer snapshots than packages, so it was cut off or edited: restore it from version control")
	}
	return documents, nil
}

// pnpmKey matches name@1.0.0, /name@1.0.0(peer@2.0.0) and /name/1.0.0_peer@2.0.0.
var pnpmKey = lazyregexp.New(`^/?((?:@[^/@]+/)?[^/@]+)[@/]([^(_]*)`)

// isOptional reports whether an entry has optional: true. YAML also has True and TRUE. A release does not count these,
// because its packages must stay those of stored releases.
func (r *lockReader) isOptional(entry *yaml.Node) bool {
	value := field(entry, "optional").Value
	return value == "true" || strings.EqualFold(value, "true") && (r.web == nil || r.web.Release == nil)
}

// addPnpmLock adds the packages of a pnpm-lock.yaml. The build gets them as a registry made of files, which all
// versions of pnpm support. pnpm's own store is not used, because its format differs between versions.
//
// The build gets an edited lock file in two cases. One is that addResolution has rewritten an entry, as it does for a
// package given by URL. The other is a release that is built by recipe 1, the first version of the way in which
// releases are built.
func (r *lockReader) addPnpmLock(text []byte) error {
	documents, err := parsePnpm(text)
	if err != nil {
		return err
	}
	r.addWorkspaceRegistries()
	top := documents[len(documents)-1]
	optional := map[string]bool{} // since version 9 the snapshots say it, and a package may have several
	for key, snapshot := range pairs(field(top, "snapshots")) {
		key, _, _ = strings.Cut(key, "(")
		was, seen := optional[key]
		optional[key] = r.isOptional(snapshot) && (was || !seen)
	}
	for key, p := range pairs(field(top, "packages")) {
		e := &entry{name: field(p, "name").Value, version: field(p, "version").Value, about: object{}}
		mirrored := false
		if m := pnpmKey.FindStringSubmatch(key); m != nil {
			e.name, e.version = cmp.Or(e.name, m[1]), cmp.Or(e.version, m[2])
			mirrored = !r.web.Recipe1() && e.name == m[1] && e.version == m[2] && pnpmVersion.MatchString(e.version)
		}
		for _, word := range []string{"os", "cpu", "libc"} {
			var list []string
			if n := field(p, word); n.Kind == yaml.SequenceNode && n.Decode(&list) == nil {
				e.about[word], _ = json.Marshal(list) // strings can always be written
			}
		}
		if (optional[key] || r.isOptional(p)) && !e.installsOn(r.processor()) {
			r.others++
		} else if err := r.addResolution(e, field(p, "resolution"), mirrored); err != nil {
			return fmt.Errorf("line %d: %s: %w", p.Line, e.label(), err)
		}
	}
	if r.edited || r.web.Recipe1() && len(field(top, "packages").Content) > 0 {
		if err := r.writeYAML(r.name, documents...); err != nil {
			return err
		}
	}
	for name, value := range pnpmSettings {
		r.Env["pnpm_config_"+name] = value
	}
	r.Env["npm_config_manage_package_manager_versions"] = "false" // pnpm before 11 reads npm's variables
	return nil
}

// writeYAML encodes the documents as a file that replaces the project's file `name` in the build.
func (w *wanted) writeYAML(name string, documents ...*yaml.Node) error {
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	if len(documents) > 1 {
		out.WriteString("---\n") // by which pnpm knows that there are two
	}
	for _, d := range documents {
		if err := encoder.Encode(d); err != nil {
			return err
		}
	}
	err := encoder.Close()
	w.Written[fetch.InProject(name)] = out.Bytes()
	return err
}

// staysBelow reports whether a relative URL stays below its base, that is, has no ".." element.
func staysBelow(address string) bool {
	u, err := url.Parse("./" + address)
	return err == nil && !slices.Contains(strings.Split(u.Path, "/"), "..")
}

// addGitResolution adds a package from git, and rewrites its resolution node n to an address that works in the build.
func (r *lockReader) addGitResolution(e *entry, n *yaml.Node) error {
	c, err := r.addCommit(e)
	if err != nil {
		return err
	}
	to := []string{"type", "git", "repo", c.URLs[0], "commit", c.ID}
	if below := field(n, "path").Value; below != "" {
		to = append(to, "path", below)
	}
	setMapping(n, to...)
	r.edited = true
	return nil
}

// addResolution adds the package that n describes. The node n is the package's "resolution" in pnpm-lock.yaml, which
// says where the package comes from. It is rewritten if the build has the package at another location.
//
// The argument `mirrored` says that the package's key in the lock file is NAME@VERSION. That matters because pnpm,
// since version 10.34.2, refuses a file: URL under such a key.
func (r *lockReader) addResolution(e *entry, n *yaml.Node, mirrored bool) error {
	kind, integrity := field(n, "type").Value, field(n, "integrity").Value
	e.resolved = field(n, "tarball").Value
	host, _, _ := parseHosted(e.resolved)
	switch {
	case kind == "directory" || strings.HasPrefix(e.resolved, "file:"):
		e.resolved = cmp.Or(e.resolved, field(n, "directory").Value)
		r.checkLink(e)
		return nil
	case kind == "git":
		e.resolved = field(n, "repo").Value + "#" + field(n, "commit").Value
		return r.addGitResolution(e, n)
	case kind != "":
		return fmt.Errorf("gavel cannot fetch a package of type %.30q: install the package in the build's image instead", kind)
	case host != "": // pnpm prepares such an archive as it does a clone
		return r.addGitResolution(e, n)
	case integrity == "":
		return errors.New("its resolution has no integrity hash, which gavel needs to check the file: run `pnpm install --fix-lockfile` to add the field")
	case !source.MatchString(e.resolved) && !staysBelow(cmp.Or(e.resolved, tarballOf("", e.name, e.version))):
		return errors.New("its name, version or tarball points outside the registry: restore the file from version control")
	case e.resolved != "" && !source.MatchString(e.resolved):
		e.resolved = r.registry(e.name) + strings.TrimPrefix(e.resolved, "/")
	}
	sum, err := parseIntegrity(integrity)
	if err != nil {
		return fmt.Errorf("invalid integrity hash: %w", err)
	}
	if mirrored {
		if e.resolved != "" || field(n, "registry").Value != "" {
			setMapping(n, "integrity", integrity)
			r.edited = true
		}
		return r.addToMirror(e, sum)
	}
	r.edited = true
	place := path.Join(pnpmDir, sum.Hex[:40]+".tgz")
	if err := r.addTarball(e, sum, place); err != nil {
		return err
	}
	setMapping(n, "integrity", integrity, "tarball", "file:"+path.Join(r.at, place))
	return nil
}
