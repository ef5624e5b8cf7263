package npm

import (
	"errors"
	"fmt"
	"net/url"
	"path"
	"strings"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/deps/fetch"
)

// mirrorDir is Yarn's offline mirror, in which it looks for a package's file before it downloads it.
const mirrorDir = "yarn"

var errYarn2 = errors.New("the lock file is from Yarn 2 or newer, which hashes its own repacked archives, so gavel cannot check the packages. Run " +
	"`YARN_ENABLE_GLOBAL_CACHE=false yarn install --immutable` in the project, upload .yarn/cache with the project, and give --lock none")

var (
	yarnHead  = lazyregexp.New(`^"?(@?[^@"\s,]+)(?:@([^",]*))?.*:$`)
	yarnField = lazyregexp.New(`^  "?(\w+)"?(?::| +"([^"]*)"| +([\w./-][\w.+/=#?@-]*))$`)
	yarnAlias = lazyregexp.New(`^npm:(@?[^@]+)`)
	// yarnScope extracts the scope from a tarball's URL. In a registry's URL, the package's name comes before /-/.
	yarnScope = lazyregexp.New(`/(@[^/]+)(?:/|%2f)[^/]+/(?:-|_attachments)/(?:@[^/]+/)?[^/]+$`)
)

// parseYarn parses a yarn.lock of Yarn 1. Each entry's field `where` names its line.
func parseYarn(text string) (entries []entry, err error) {
	if strings.Contains("\n"+text, "\n__metadata:") {
		return nil, errYarn2
	}
	list := false // the lines belong to a list, such as dependencies
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimRight(line, " \t")
		if rest := strings.TrimSpace(line); rest == "" || rest[0] == '#' || list && strings.HasPrefix(line, "    ") {
			continue
		}
		if head := yarnHead.FindStringSubmatch(line); head != nil {
			e := entry{where: fmt.Sprintf("line %d", i+1), name: head[1], link: source.MatchString(head[2]) || strings.HasPrefix(head[2], ".")}
			if other := yarnAlias.FindStringSubmatch(head[2]); other != nil {
				e.name, e.link = other[1], false
			}
			entries, list = append(entries, e), false
			continue
		}
		field := yarnField.FindStringSubmatch(line)
		if field == nil || len(entries) == 0 {
			return nil, fmt.Errorf("line %d is not in Yarn's format, which has two spaces before each field and straight quotes: restore the file from version control", i+1)
		}
		e := &entries[len(entries)-1]
		if into := map[string]*string{"version": &e.version, "resolved": &e.resolved, "integrity": &e.integrity}[field[1]]; into != nil {
			*into = field[2] + field[3]
		}
		list = strings.HasSuffix(line, ":")
	}
	if len(entries) == 0 && !strings.Contains(text, "yarn lockfile v1") {
		return nil, errors.New("the file is empty: run `yarn install` to generate it")
	}
	return entries, nil
}

// addYarnLock adds all packages of a yarn.lock. None is omitted for its platform, because the file does not record platforms
// and Yarn needs every package.
func (r *lockReader) addYarnLock(text []byte) error {
	entries, err := parseYarn(string(text))
	if err != nil {
		return err
	}
	var moved []string
	for i := range entries {
		if e := &entries[i]; e.resolved != "" || !e.link { // else it is a directory
			if err := r.addToYarnMirror(e); err != nil {
				return fmt.Errorf("%s: %s: %w", e.where, e.label(), err)
			}
			if strings.HasPrefix(e.resolved, "git+file:") { // Yarn enters such a directory itself, so git's settings do not help
				c := r.Commits[len(r.Commits)-1]
				moved = append(moved, e.resolved, "git+file://"+path.Join(r.at, c.Place())+"#"+c.ID)
			}
		}
	}
	if len(moved) > 0 {
		r.Written[fetch.InProject(r.name)] = []byte(strings.NewReplacer(moved...).Replace(string(text)))
	}
	r.Env["YARN_DISABLE_SELF_UPDATE_CHECK"] = "true"
	return nil
}

var yarnGit = lazyregexp.New(`^(git[+:@]|ssh:)|\.git#\w+$`)

// addToYarnMirror adds one package to Yarn's offline mirror, under the file name that Yarn looks for.
func (r *lockReader) addToYarnMirror(e *entry) error {
	if yarnGit.MatchString(e.resolved) {
		_, err := r.addCommit(e)
		return err
	}
	u, err := url.Parse(e.resolved)
	switch {
	case err != nil || e.resolved == "":
		return errors.New("its resolved field has no URL: run `yarn install` to add one")
	case u.Scheme != "https" && u.Scheme != "http":
		r.checkLink(e) // a tarball among the project's files, or in its own mirror
		return nil
	}
	name := path.Base(u.EscapedPath())
	if scope := yarnScope.FindStringSubmatch(u.EscapedPath()); scope != nil {
		name = scope[1] + "-" + name
	}
	if name == "." || name == ".." || name == "/" {
		return fmt.Errorf("the URL %s does not end in a file name", fetch.Shown(e.resolved))
	}
	place := path.Join(mirrorDir, name)
	r.Env["YARN_YARN_OFFLINE_MIRROR"] = path.Join(r.at, mirrorDir)
	var sum fetch.Sum
	switch host, _, _ := parseHosted(e.resolved); {
	case e.integrity != "":
		sum, err = parseIntegrity(e.integrity)
	case host != "":
		c, err := r.addCommit(e)
		if err == nil {
			c.Archive = func(fetch.Sum) string { return place }
		}
		return err
	case u.Fragment != "":
		sum, err = fetch.ParseHex(fetch.SHA1, u.Fragment)
	default:
		err = errors.New("the hash is missing: run `yarn install --update-checksums` to add it")
	}
	if err != nil {
		return fmt.Errorf("reading the package's hash: %w", err)
	}
	u.Fragment = ""
	if u.Host == "registry.yarnpkg.com" { // another name of npm's, for which the user's registry stands in
		u.Host = "registry.npmjs.org"
	}
	e.resolved = u.String()
	if was := r.places[place]; was != nil && was.Label == e.label() && was.Sums[0].Kind != sum.Kind {
		return nil // an alias or another lock file has the package with another kind of hash, and Yarn checks both
	}
	return r.addTarball(e, sum, place)
}
