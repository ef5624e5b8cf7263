package crate

import (
	"maps"
	"regexp"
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
	member = `
package = {name = "a-b", version.workspace = true, edition = "2018", readme.workspace = true, odd = 1}
lints.workspace = true
dependencies = {sibling = {path = "../sibling", version = "1"}, shared = {workspace = true, features = ["y"]}}
dev-dependencies = {local.path = "../local"}
features = {more = ["local/x", "shared/z"]}
`
	packed = `
package = {name = "a-b", version = "1.0.0", edition = "2018", readme = "README.md", resolver = "2", build = "build.rs", autolib = false, autotests = false}
lints.rust.unsafe_code = "forbid"
lib = {name = "a_b", path = "src/lib.rs"}
dependencies = {sibling.version = "1", shared = {version = "2", features = ["x", "y"]}}
features = {more = ["shared/z"]}
`
	generated = "version = 3\n[[package]]\nname = 'a-b'\nversion = '1.0.0'\n[[package]]\nname = 'shared'\nversion = '2.0.0'\nchecksum = 'aa'\n" +
		"source = 'registry+https://github.com/rust-lang/crates.io-index'\n"
)

var (
	committed = files{
		"Cargo.toml": `workspace = {resolver = "2", package = {version = "1.0.0", readme = "README.md"}, lints.rust.unsafe_code = "forbid", ` +
			`dependencies.shared = {version = "2", features = ["x"]}}`,
		"README.md": "", "a/Cargo.toml": member, "a/build.rs": "", "a/src/lib.rs": "", "a/tests/t.rs": "",
	}
	shipped = files{
		manifestFile: packed, originalFile: member, lockFile: generated, vcsFile: `{"git": {"sha1": "c0"}, "path_in_vcs": "a"}`,
		"README.md": "", "build.rs": "", "src/lib.rs": "",
	}
)

func layOf(pkg, commit files) *ecosystem.Layout {
	return Lay(ecosystem.Package{Files: shipped.with(pkg), Name: "a-b-1.0.0.crate", Top: "a-b-1.0.0"}, ecosystem.Commit{Files: committed.with(commit), ID: "c0"})
}

func TestLay(t *testing.T) {
	if l := layOf(nil, nil); l.Root != "a" || l.Source("README.md") != "README.md" || l.Source("build.rs") != "a/build.rs" || len(l.Metadata) != 4 {
		t.Errorf("the layout is %+v", l)
	}
	edit := func(name, old, text string) files { return files{name: strings.Replace(shipped[name], old, text, 1)} }
	program := files{"src/main.rs": ""}
	for want, c := range map[string]struct {
		pkg, commit files
		outcome     ecosystem.Outcome
	}{
		"it means what":               {nil, nil, ecosystem.Agrees},
		"generated lock file":         {edit(manifestFile, `lib = {name = "a_b", path = "src/lib.rs"}`, "lib = {}"), nil, ecosystem.Agrees},
		`changes "dependencies.sib`:   {edit(manifestFile, `sibling.version = "1"`, `sibling.version = "2"`), nil, ecosystem.Contradicts},
		`adds "dependencies.sibling.`: {edit(manifestFile, `sibling.version`, `sibling.package = "x", sibling.version`), nil, ecosystem.Contradicts},
		`changes "lib.a_b.path"`:      {edit(manifestFile, "src/lib.rs", "tests/t.rs"), nil, ecosystem.Contradicts},
		`changes "package.build"`:     {edit(manifestFile, `"build.rs"`, "false"), nil, ecosystem.Contradicts},
		`adds "package.new"`:          {edit(manifestFile, "autolib", "new = 1, autolib"), nil, ecosystem.Contradicts},
		"cannot be read":              {edit(manifestFile, "autolib", "name = 'x', autolib"), nil, ecosystem.Contradicts},
		"is not the commit's Cargo":   {edit(originalFile, "2018", "2021"), nil, ecosystem.Contradicts},
		"not the registry":            {edit(lockFile, "registry+", "git+"), nil, ecosystem.Contradicts},
		"unknown key":                 {edit(lockFile, "checksum", "replace"), nil, ecosystem.Contradicts},
		"no manifest":                 {nil, files{"a/Cargo.toml": "-"}, ecosystem.Contradicts},
		"no table [package]":          {files{manifestFile: ""}, files{"a/tests/Cargo.toml": "package.name = ''"}, ecosystem.Contradicts},
		"another commit":              {edit(vcsFile, "c0", "c1"), nil, ecosystem.Unread},
		"both":                        {nil, files{"a/tests/f/Cargo.toml": member}, ecosystem.Unread},
		`changes "package.version"`:   {nil, files{"Cargo.toml": strings.Replace(committed["Cargo.toml"], "1.0.0", "0.0.0", 1)}, ecosystem.Unread},
		"lacks the commit's build":    {files{"build.rs": "-"}, nil, ecosystem.Unread},
		"the same module":             {files{"src/x/mod.rs": ""}, files{"a/src/x.rs": "", "a/src/x/mod.rs": ""}, ecosystem.Unread},
		`lacks "src/strict.rs"`:       {nil, files{"a/src/strict.rs": ""}, ecosystem.Unread},
		"names this commit":           {nil, files{"a/fuzz/Cargo.toml": "", "a/fuzz/x.rs": "", "a/.ci": ""}, ecosystem.Agrees},
		"does not pin":                {program, files{"a/src/main.rs": ""}, ecosystem.Unread},
		"that the commit pins":        {program, files{"a/src/main.rs": "", lockFile: generated + "\n"}, ecosystem.Agrees},
	} {
		if outcome, why := worst(layOf(c.pkg, c.commit)); outcome != c.outcome || !strings.Contains(why, want) {
			t.Errorf("want %d with %q, got %d:\n%s", c.outcome, want, outcome, why)
		}
	}
}

// serde_derive has a build script for its own tests, and its manifest keeps that out of the crate.
func TestAnExcludedBuildScript(t *testing.T) {
	for setting, excluded := range map[string]bool{
		`exclude = ["build.rs"]`: true, `exclude = ["/*.rs"]`: true, `include = ["src/**"]`: true,
		`exclude = ["*.rs", "!build.rs"]`: false, `exclude = ["build.rs/"]`: false, `include = ["**/*.rs"]`: false,
	} {
		own, published := strings.Replace(member, "odd = 1", setting, 1), strings.Replace(packed, `build = "build.rs"`, setting, 1)
		for _, script := range []string{"", "-"} {
			l := layOf(files{manifestFile: published, originalFile: own, "build.rs": script}, files{"a/Cargo.toml": own})
			if outcome, why := worst(l); (outcome == ecosystem.Agrees) != (excluded == (script == "-")) {
				t.Errorf("%s, with the script %q: %s", setting, script, why)
			}
		}
	}
}

func TestCargoRespellsProfilesAndLints(t *testing.T) {
	const lint = `lints.rust.unsafe_code = "forbid"`
	own := strings.Replace(member, "lints.workspace = true", `lints.rust.unsafe_code = {level = "forbid"}`, 1) + "profile.dev.package.x.debug = true\n"
	for c, want := range map[[2]string]ecosystem.Outcome{{"0", "2"}: ecosystem.Agrees, {"1", "2"}: ecosystem.Contradicts, {"0", "0"}: ecosystem.Contradicts} {
		published := strings.Replace(packed, lint, `lints.rust.unsafe_code = {level = "forbid", priority = `+c[0]+"}", 1) + "profile.dev.package.x.debug = " + c[1]
		if outcome, why := worst(layOf(files{manifestFile: published, originalFile: own}, files{"a/Cargo.toml": own})); outcome != want {
			t.Errorf("priority and debug %v: %s", c, why)
		}
	}
}

func TestAProgramKeepsItsPins(t *testing.T) {
	whole := strings.Replace(generated, "version = '1.0.0'\n", "version = '1.0.0'\ndependencies = ['shared']\n", 1)
	withoutShared := whole[:strings.LastIndex(whole, "[[package]]")]
	for text, want := range map[string]ecosystem.Outcome{whole: ecosystem.Agrees, "version = 3": ecosystem.Unread, generated: ecosystem.Unread, withoutShared: ecosystem.Unread} {
		if outcome, why := worst(layOf(files{"src/main.rs": "", lockFile: text}, files{"a/src/main.rs": "", lockFile: whole + "\n"})); outcome != want {
			t.Errorf("%q: %s", text, why)
		}
	}
}

func TestADependencyWithoutAVersionKeepsItsSource(t *testing.T) {
	own, published := strings.Replace(member, `, version = "1"`, "", 1), strings.Replace(packed, `sibling.version = "1"`, "sibling = {}", 1)
	if outcome, why := worst(layOf(files{manifestFile: published, originalFile: own}, files{"a/Cargo.toml": own})); outcome != ecosystem.Contradicts {
		t.Error(why)
	}
}

func TestAManifestWithTooManyLevels(t *testing.T) {
	for _, text := range []string{"a = " + strings.Repeat("[", maxTOMLBytes-4), strings.Repeat("a.", maxTOMLMarks) + "a = 1"} {
		if _, why := worst(layOf(files{manifestFile: text}, nil)); !strings.Contains(why, "too many") {
			t.Errorf("%.200s", why)
		}
	}
}

func TestCargoDropsAnUnknownKeyOfATarget(t *testing.T) {
	for setting, want := range map[string]ecosystem.Outcome{"lib.plugin = false": ecosystem.Unread, "lib.proc-macro = true": ecosystem.Contradicts} {
		if outcome, why := worst(layOf(files{originalFile: member + setting}, files{"a/Cargo.toml": member + setting})); outcome != want {
			t.Errorf("%s: %s", setting, why)
		}
	}
}

func FuzzLay(f *testing.F) {
	f.Add(packed, generated, shipped[vcsFile], member)
	f.Fuzz(func(t *testing.T, published, lock, vcs, own string) {
		outcome, why := worst(layOf(files{manifestFile: published, lockFile: lock, vcsFile: vcs}, files{"a/Cargo.toml": own}))
		if outcome == 0 || outcome == ecosystem.Agrees && own != member || strings.ContainsAny(why, "\x1b\r") {
			t.Errorf("the outcome is %d: %q", outcome, why)
		}
	})
}

// cargo takes a sibling of the workspace from the registry when it packs a crate.
func TestASiblingNeedsNoChecksumInTheCommit(t *testing.T) {
	committed := regexp.MustCompile(`(?m)^(source|checksum) = .*\n?`).ReplaceAllString(generated, "")
	for text, want := range map[string]ecosystem.Outcome{committed: ecosystem.Agrees, strings.ReplaceAll(committed, "'shared'", "'other'"): ecosystem.Unread} {
		if outcome, why := worst(layOf(files{"src/main.rs": ""}, files{"a/src/main.rs": "", lockFile: text})); outcome != want || text == generated {
			t.Errorf("%q: %s", text, why)
		}
	}
}
