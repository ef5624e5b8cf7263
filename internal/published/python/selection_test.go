package python

import (
	"slices"
	"strings"
	"testing"

	"gavel/internal/published/ecosystem"
)

func bareProject(backendName, settings string) string {
	return backend(backendName) + "[project]\nname = 'words'\nversion = '1.0'\nrequires-python = '>=3.8'\n" + settings + "\n"
}

// A wheel once passed without a subpackage, and its code then took a fallback.
func TestAPackageHasAllFilesThatItsBackendPacks(t *testing.T) {
	const top, sub, loose, data = "words/__init__.py", "words/strict/__init__.py", "words/loose/a.py", "words/banned.txt"
	all := []string{top, sub, loose, data}
	for _, c := range []struct {
		backend, settings string
		more              files
		packed            []string
	}{
		{"flit_core.buildapi", "", nil, all},
		{"flit_core.buildapi", "[tool.flit.sdist]\nexclude = ['words/loose/']", nil, []string{top, sub, data}},
		{"hatchling.build", "", nil, all},
		{"hatchling.build", "[tool.hatch.build.targets.wheel]\npackages = ['words']\nexclude = ['*.txt']", nil, []string{top, sub, loose}},
		{"hatchling.build", "[tool.hatch.build]\ninclude = ['words/**/*.py']\nonly-packages = true", nil, []string{top, sub}},
		{"hatchling.build", "", files{".gitignore": "loose/\n"}, []string{top, sub, data}},
		{"poetry.core.masonry.api", "", nil, all},
		{"poetry.core.masonry.api", "[tool.poetry]\npackages = [{include = 'words/**/*.py'}]\nexclude = ['words/loose']", nil, []string{top, sub}},
		{"pdm.backend", "[tool.pdm.build]\nexcludes = ['**/*.txt']", nil, []string{top, sub, loose}},
		{"setuptools.build_meta", "", nil, []string{top, sub, loose}},
		{"setuptools.build_meta", "", files{"MANIFEST.in": "prune words\nrecursive-include words __init__.py\n"}, []string{top, sub}},
		{"setuptools.build_meta", "", files{"MANIFEST.in": "graft words\n"}, all},
		{"setuptools.build_meta", "[tool.setuptools]\ninclude-package-data = false", files{"MANIFEST.in": "graft words\n"}, []string{top, sub, loose}},
		{"setuptools.build_meta", "[tool.setuptools]\npackages = ['words', 'words.loose']\npackage-data.words = ['*.txt']", nil, []string{top, loose, data}},
		{"setuptools.build_meta", "[tool.setuptools.packages.find]\ninclude = ['words*']\nnamespaces = false", nil, []string{top, sub}},
		{"setuptools.build_meta", "[tool.setuptools.packages.find]\nexclude = ['tests*', '*.strict']", nil, []string{top, loose}},
	} {
		settings := files{"pyproject.toml": bareProject(c.backend, c.settings)}.with(c.more)
		commit := settings.with(files{top: "", sub: "", loose: "", data: "", "tests/test_a.py": ""})
		for _, omitted := range append([]string{""}, c.packed...) {
			code := files{}
			for _, file := range slices.DeleteFunc(slices.Clone(c.packed), func(file string) bool { return file == omitted }) {
				code[file] = ""
			}
			wheel := wheelOf(code.with(files{info + "METADATA": head, info + "WHEEL": tags}))
			for _, p := range []ecosystem.Package{wheel, sdistOf(code.with(settings).with(files{"PKG-INFO": head}))} {
				want := ecosystem.Unread
				if omitted == "" {
					want = ecosystem.Agrees
				}
				expect(t, p.Name+" of "+c.backend+" "+c.settings+" without "+omitted, worst(p, commit), want, omitted)
			}
		}
	}
}

func TestAWheelWithoutCodeMustBeDeclared(t *testing.T) {
	empty := wheelOf(files{info + "METADATA": head, info + "WHEEL": tags})
	commit := func(settings string) files {
		return files{"pyproject.toml": bareProject("setuptools.build_meta", settings), "other/__init__.py": ""}
	}
	expect(t, "discovered", worst(empty, commit("")), ecosystem.Unread, "no code")
	expect(t, "declared", worst(empty, commit("[tool.setuptools]\npackages = []")), ecosystem.Agrees, "")
}

func TestAnSdistHasItsModulesIfOnlyTheBuildChoosesThem(t *testing.T) {
	for _, settings := range []files{
		{"pyproject.toml": bareProject("mesonpy", "")},
		{"pyproject.toml": bareProject("setuptools.build_meta", ""), "setup.py": "setup(packages=find())"},
	} {
		sdist := settings.with(files{"PKG-INFO": head, "words/__init__.py": "", "words/strict/__init__.py": ""})
		commit := sdist.with(files{"PKG-INFO": gone, "noxfile.py": "", "tasks/__init__.py": ""})
		expect(t, "whole", worst(sdistOf(sdist), commit), ecosystem.Agrees, "")
		expect(t, "short", worst(sdistOf(sdist.with(files{"words/strict/__init__.py": gone})), commit), ecosystem.Unread, "words/strict")
	}
}

// The description in a PKG-INFO is free text, and code can read it from a file inside its package.
func TestMetadataCountsOnlyWhereItsToolWritesIt(t *testing.T) {
	for _, c := range []struct {
		backend, member string
		counts          bool
	}{
		{"setuptools.build_meta", "src/words.egg-info/PKG-INFO", true},
		{"setuptools.build_meta", "words.egg-info/PKG-INFO", false},
		{"setuptools.build_meta", "src/words/words.egg-info/PKG-INFO", false},
		{"setuptools.build_meta", "src/words/PKG-INFO", false},
		{"setuptools.build_meta", "setup.cfg", true},
		{"flit_core.buildapi", "src/words.egg-info/PKG-INFO", false},
		{"flit_core.buildapi", "setup.cfg", false},
	} {
		commit := files{"pyproject.toml": bareProject(c.backend, ""), "src/words/__init__.py": ""}
		text := head + "\nany text\n"
		if strings.HasSuffix(c.member, ".cfg") {
			text = "# any text\n"
		}
		if v := worst(sdistOf(commit.with(files{"PKG-INFO": head, c.member: text})), commit); (v.Outcome == ecosystem.Agrees) != c.counts {
			t.Errorf("%s of %s: %v", c.member, c.backend, v)
		}
	}
}
