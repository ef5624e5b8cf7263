package packagelocks

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
)

// This file finds the bounds of Pins in each kind of lock file. It knows only the spelling that the tools themselves write.
// Each demand must follow from the readers in internal/deps, whose tests compare the two.

var (
	sha256Hex = lazyregexp.New(`\b[0-9a-fA-F]{64}\b`)
	anyHash   = lazyregexp.New(`sha\d+[-:=]|_hash|wrap-git`)
	otherHash = lazyregexp.New(`(md5|sha(1|224|384|512))[:=]|(hash|sha256)[ =:]\S*\$\{`)
	tomlName  = lazyregexp.New(`(?m)^name = ["']([^"']+)`)
)

// add reads a lock file, and the files to which it refers.
func (p *Pins) add(l lockFile) {
	if p.read[l] {
		return
	}
	p.read[l] = true
	p.families[l.family] = true
	if l.family == "go" {
		p.addGo(l)
		return
	}
	raw, known := p.commit.Read(l.name)
	if !known {
		p.unhashed[l.family] = true
		p.Open = p.Open || l.sure
		return
	}
	text := string(raw)
	switch base := path.Base(l.name); {
	case l.family == "npm":
		p.addNpm(l, text)
	case l.family == "cargo":
		p.addCargo(l, text)
	case l.family == "meson":
		p.addWrap(l, text)
	case base == "uv.lock":
		p.addUV(l, text)
	case base == "poetry.lock":
		p.demand(l, "", "") // Poetry always gets its plugin
	default:
		text = strings.ReplaceAll(pipComment.ReplaceAllString(text, ""), "\\\n", "")
		p.addRequirements(l, text)
	}
	for _, sum := range sumsIn(text) {
		p.sums[sum] = true
	}
	p.unhashed[l.family] = p.unhashed[l.family] || otherHash.MatchString(text)
	p.Open = p.Open || l.family != "cargo" && anyHash.MatchString(text) // addCargo leaves nothing open
}

func sumsIn(text string) []string { return sha256Hex.FindAllString(strings.ToLower(text), -1) }

// demand records that every run gets a package. entry is the part of the lock file that has the package's hashes.
func (p *Pins) demand(l lockFile, label, entry string) {
	if l.sure {
		p.demands = append(p.demands, demand{l, label, sumsIn(entry)})
	}
}

// firstGroup returns what the first group of a pattern matches in a text, or "".
func firstGroup(pattern *lazyregexp.Regexp, text string) string {
	return append(pattern.FindStringSubmatch(text), "", "")[1]
}

var goUse = lazyregexp.New(`(?m)^\s*(?:use\s+)?"?([\w./-]+)"?\s*(?://.*)?$`)

// addGo demands any module. The go command itself compares each module with go.sum.
func (p *Pins) addGo(l lockFile) {
	dir := path.Dir(l.name)
	if p.commit.mayHave(path.Join(dir, "vendor/modules.txt")) {
		return
	}
	sums := []string{"go.sum"}
	if name := path.Join(dir, "go.work"); p.commit.mayHave(name) {
		work, _ := p.commit.Read(name) // an unknown file uses no module
		sums = []string{"go.work.sum"}
		for _, use := range goUse.FindAllStringSubmatch(string(work), -1) {
			sums = append(sums, path.Join(use[1], "go.sum"))
		}
	}
	for _, name := range sums {
		l.name = path.Join(dir, name)
		if text, _ := p.commit.Read(l.name); strings.Contains(string(text), "/go.mod h1:") { // a module's zip may be optional
			p.demand(l, "", "")
		}
	}
}

var (
	npmHashed  = lazyregexp.New(`integrity"?: *"?sha\d`)
	npmOmitted = lazyregexp.New(`(?i)\b(optional"?\s*:\s*true|file:)`)
)

// addNpm demands any package. These files pin SHA-512, and the evidence has only the SHA-256 of a file.
func (p *Pins) addNpm(l lockFile, text string) {
	documents := strings.Split(text, "\n---\n") // pnpm lists its own packages first
	last := documents[len(documents)-1]
	// Each package that a run may omit has a mark, so a surplus of hashes proves one that no run omits.
	surplus := len(npmHashed.FindAllString(last, -1)) > len(npmOmitted.FindAllString(last, -1))
	if surplus || path.Base(l.name) == "yarn.lock" && strings.Contains(text, "\n  resolved \"http") {
		p.demand(l, "", "")
	}
}

var cargoVendors = lazyregexp.New(`directory|local-registry|include`)

// addCargo demands each crate, unless the project's settings may take crates from its own files.
func (p *Pins) addCargo(l lockFile, text string) {
	for dir := l.name; dir != path.Dir(dir); {
		dir = path.Dir(dir)
		for _, name := range []string{path.Join(dir, ".cargo/config"), path.Join(dir, ".cargo/config.toml")} {
			if settings, known := p.commit.Read(name); p.commit.mayHave(name) && (!known || cargoVendors.Match(settings)) {
				return
			}
		}
	}
	for entry := range strings.SplitSeq(text, "[[package]]") {
		if strings.Contains(entry, "\nsource =") {
			p.demand(l, firstGroup(tomlName, entry), entry)
		}
	}
}

var (
	wrapDirectory = lazyregexp.New(`(?mi)^\s*directory\s*[=:]\s*(.*\S)`)
	wrapURL       = lazyregexp.New(`(?mi)^\s*(source|patch)_url\s*[=:] *\S`)
	wrapHash      = lazyregexp.New(`(?m)^(?:source|patch)_hash *= *[0-9a-f]{64}$`)
)

// addWrap demands the archives of a wrap file, unless the project has the subproject or a higher wrap may hide this one.
func (p *Pins) addWrap(l lockFile, text string) {
	subproject := cmp.Or(firstGroup(wrapDirectory, text), strings.TrimSuffix(path.Base(l.name), ".wrap"))
	hashes := wrapHash.FindAllString(text, -1)
	if !strings.HasPrefix(text, "[wrap-file]") || len(hashes) != len(wrapURL.FindAllString(text, -1)) ||
		p.commit.mayHave(path.Join(path.Dir(l.name), subproject)) || strings.Count(l.name, "subprojects/") > 1 {
		return
	}
	for _, hash := range hashes {
		p.demand(l, subproject, hash)
	}
}

var (
	uvOwn      = lazyregexp.New(`(?m)^source = \{ (editable|virtual) = `)
	uvEdge     = lazyregexp.New(`\{ name = ["']([^"']+)["'] \}`) // it has no marker
	uvPortable = lazyregexp.New(`(?s)\nsource = \{ registry = ["']http.*(\.tar\.gz|py3-none-any\.whl)["']`)
)

// addUV demands the direct dependencies that a project has on all platforms.
func (p *Pins) addUV(l lockFile, text string) {
	entries := strings.Split(text, "[[package]]")
	var direct []string
	for _, entry := range entries {
		if uvOwn.MatchString(entry) {
			edges, _, _ := strings.Cut(entry, "[package.metadata")
			for _, edge := range uvEdge.FindAllStringSubmatch(edges, -1) {
				direct = append(direct, edge[1])
			}
		}
	}
	for _, entry := range entries {
		if name := firstGroup(tomlName, entry); slices.Contains(direct, name) && uvPortable.MatchString(entry) && !strings.Contains(entry, "resolution-markers") {
			p.demand(l, name, entry)
		}
	}
}

var (
	pipComment = lazyregexp.New(`(?m)(^|[ \t]+)#.*$`)
	pipPinned  = lazyregexp.New(`(?m)^([A-Za-z0-9][\w.\[\],-]* *==[^;\s]+) [^;\n]*--hash[^;\n]*$`) // it has no marker
	pipInclude = lazyregexp.New(`(?m)(?:^|[ \t])(?:-[rc]|--(?:requirem|cons)\w*)[ \t=]*["']?([^\s"']+)`)
)

// addRequirements demands each package without a marker. A file of constraints only allows packages.
func (p *Pins) addRequirements(l lockFile, text string) {
	for _, line := range pipPinned.FindAllStringSubmatch(text, -1) {
		p.demand(l, line[1], line[0])
	}
	for _, include := range pipInclude.FindAllStringSubmatch(text, -1) {
		required := strings.HasPrefix(include[0], "-r") || strings.HasPrefix(include[0], "--r")
		p.add(lockFile{path.Join(path.Dir(l.name), include[1]), l.family, l.sure && required})
	}
}
