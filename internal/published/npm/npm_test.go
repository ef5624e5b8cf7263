package npm

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"gavel/internal/published/ecosystem"
)

type files map[string]string

func (f files) Paths() []string { return slices.Sorted(maps.Keys(f)) }

func (f files) Read(name string) ([]byte, bool) {
	text, ok := f[name]
	return []byte(text), ok
}

// with returns a copy with other files. The content "-" removes a file.
func (f files) with(changes files) files {
	f = maps.Clone(f)
	maps.Copy(f, changes)
	maps.DeleteFunc(f, func(_, text string) bool { return text == "-" })
	return f
}

// worst returns the worst outcome of a layout, and all its reasons.
func worst(l *ecosystem.Layout) (outcome ecosystem.Outcome, why string) {
	for _, v := range slices.Concat(l.Findings, l.Hazards, slices.Collect(maps.Values(l.Metadata))) {
		outcome, why = max(outcome, v.Outcome), why+v.Why+"\n"
	}
	return outcome, why
}

const (
	own = `{"name": "a", "version": "1.0.0", "main": "src.js", "bin": "./cli.js", "publishConfig": {"main": "index.js"}, "jest": {"a": 1},
		"exports": {"node": "./index.js", "default": "./cli.js"}, "scripts": {"prepack": "x", "install": "y"}, "dependencies": {"b": "workspace:^", "c": "catalog:"}}`
	byPnpm = `{"name": "a", "version": "1.0.0", "main": "index.js", "bin": {"a": "cli.js"}, "jest": {"a": 1},
		"exports": {"node": "./index.js", "default": "./cli.js"}, "scripts": {"install": "y"}, "dependencies": {"b": "^2.0.0", "c": "^3"}}`
)

var (
	committed = files{
		"LICENSE": "", "pnpm-workspace.yaml": "catalog:\n  c: ^3\n", "b/package.json": `{"name": "b", "version": "2.0.0"}`,
		"a/package.json": own, "a/index.js": "", "a/auth.js": "", "a/auth/index.js": "", "a/test.js": "",
	}
	shipped = files{manifestFile: byPnpm, "LICENSE": "", "index.js": "", "auth.js": "", "auth/index.js": ""}
)

func layOf(pkg, commit files) *ecosystem.Layout {
	return Lay(ecosystem.Package{Files: shipped.with(pkg), Name: "a.tgz", Top: packedTop}, ecosystem.Commit{Files: committed.with(commit), ID: "c0"})
}

func TestLay(t *testing.T) {
	if l := layOf(nil, nil); l.Root != "a" || l.Source("LICENSE") != "LICENSE" || l.Source("auth.js") != "a/auth.js" {
		t.Errorf("the layout is %+v", l)
	}
	edit := func(old, text string) files { return files{manifestFile: strings.Replace(byPnpm, old, text, 1)} }
	for want, c := range map[string]struct {
		pkg, commit files
		outcome     ecosystem.Outcome
	}{
		"it means what":            {nil, nil, ecosystem.Agrees},
		"package.json says":        {files{manifestFile: own}, nil, ecosystem.Agrees},
		`adds "scripts.postinst`:   {edit(`"install"`, `"postinstall": "z", "install"`), nil, ecosystem.Contradicts},
		`lacks "scripts.install"`:  {edit(`"install": "y"`, ""), nil, ecosystem.Contradicts},
		`changes "dependencies.b"`: {edit("^2.0.0", "^2.0.1"), nil, ecosystem.Contradicts},
		`changes "exports"`:        {edit(`"node": "./index.js", "default": "./cli.js"`, `"default": "./cli.js", "node": "./index.js"`), nil, ecosystem.Contradicts},
		`adds "new"`:               {edit("{", `{"new": null,`), nil, ecosystem.Contradicts},
		"stands twice":             {edit("{", `{"m\u0061in": "x",`), nil, ecosystem.Contradicts},
		"more than 4 MiB":          {edit("{", "{"+strings.Repeat(" ", 4<<20)), nil, ecosystem.Contradicts},
		"no manifest":              {edit(`"a"`, `"z"`), nil, ecosystem.Contradicts},
		`changes "version"`:        {edit("1.0.0", "1.0.1"), nil, ecosystem.Unread},
		`lacks "jest.a"`:           {edit(`"jest": {"a": 1},`, ""), nil, ecosystem.Unread},
		"both":                     {nil, files{"a/test/package.json": own}, ecosystem.Unread},
		`finds "auth/index.js"`:    {files{"auth.js": "-"}, nil, ecosystem.Unread},
		"names as main":            {files{"index.js": "-"}, nil, ecosystem.Unread},
		"how the code beside it":   {nil, files{"a/auth/package.json": "{}"}, ecosystem.Unread},
		"node-gyp":                 {files{"binding.gyp": ""}, nil, ecosystem.Unread},
		`prefers "node_modules"`:   {files{"node_modules/b.js": ""}, nil, ecosystem.Unread},
	} {
		if outcome, why := worst(layOf(c.pkg, c.commit)); outcome != c.outcome || !strings.Contains(why, want) {
			t.Errorf("want %d with %q, got %d:\n%s", c.outcome, want, outcome, why)
		}
	}
}

func TestAPackageHasAllFilesThatNpmPacks(t *testing.T) {
	for _, c := range []struct {
		setting  string
		commit   files
		demanded bool
	}{
		{"", nil, true},
		{"", files{"a/.npmignore": "strict\n"}, false},
		{"", files{".gitignore": "*.{js,ts}\n"}, false},
		{"", files{"a/.gitignore": "lib\n", "a/.npmignore": ""}, true},
		{`"files": ["index.js", "auth"],`, nil, false},
		{`"files": ["./lib/"],`, files{"a/.gitignore": "lib\n"}, true},
		{`"files": ["lib/**/*.{js,json}"],`, nil, true},
		{`"files": ["lib/**", "!strict"],`, nil, false},
		{`"files": ["lib"],`, files{"a/lib/.npmignore": "strict\n"}, false},
	} {
		text := `{` + c.setting + `"name": "a", "version": "1.0.0"}`
		outcome, why := worst(layOf(files{manifestFile: text}, files{"a/package.json": text, "a/lib/strict/x.js": ""}.with(c.commit)))
		if strings.Contains(why, `lacks "lib/strict/x.js"`) != c.demanded || (outcome == ecosystem.Agrees) == c.demanded {
			t.Errorf("%s with %v: %s", c.setting, c.commit, why)
		}
	}
}

func TestASourceTarballIsNoPackage(t *testing.T) {
	commit := files{manifestFile: own, "auth.js": "", "auth/index.js": "", "test.js": "", "docs/package.json": "{}"}
	for omitted, isPackage := range map[string]bool{"": false, "test.js": false, "auth.js": true} {
		l := Lay(ecosystem.Package{Files: commit.with(files{omitted: "-"}), Name: "a.tgz", Top: "a-1.0.0"}, ecosystem.Commit{Files: commit})
		if (l != nil) != isPackage {
			t.Errorf("without %q, the layout is %+v", omitted, l)
		}
	}
	merged := files{"package/package.json": own, "other/auth.js": ""}
	if outcome, why := worst(Lay(ecosystem.Package{Files: merged, Name: "a.tgz"}, ecosystem.Commit{Files: commit})); outcome != ecosystem.Contradicts {
		t.Errorf("two top folders: %s", why)
	}
}

// linked has a link at one path.
type linked struct {
	files
	link string
}

func (l linked) Read(name string) ([]byte, bool) {
	text, ok := l.files.Read(name)
	return text, ok && name != l.link
}

func TestALinkIsAnOmission(t *testing.T) {
	l := Lay(ecosystem.Package{Files: linked{shipped, "auth.js"}, Name: "a.tgz", Top: packedTop}, ecosystem.Commit{Files: committed})
	if outcome, why := worst(l); outcome != ecosystem.Unread || !strings.Contains(why, `finds "auth/index.js"`) {
		t.Error(why)
	}
}

func FuzzLay(f *testing.F) {
	f.Add(byPnpm, own, committed["pnpm-workspace.yaml"])
	f.Fuzz(func(t *testing.T, published, own, settings string) {
		outcome, why := worst(layOf(files{manifestFile: published}, files{"a/package.json": own, "pnpm-workspace.yaml": settings}))
		if outcome == 0 || strings.ContainsAny(why, "\x1b\r") {
			t.Errorf("the outcome is %d: %q", outcome, why)
		}
	})
}
