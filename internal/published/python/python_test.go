package python

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"gavel/internal/published/ecosystem"
)

type files map[string]string

func (f files) Paths() []string { return slices.Sorted(maps.Keys(f)) }

func (f files) Read(path string) ([]byte, bool) {
	text, ok := f[path]
	return []byte(text), ok
}

// gone removes a file in with.
const gone = "\x00gone"

func (f files) with(changes files) files {
	all := maps.Clone(f)
	maps.Copy(all, changes)
	maps.DeleteFunc(all, func(_, text string) bool { return text == gone })
	return all
}

const (
	info     = "words-1.0.dist-info/"
	head     = "Metadata-Version: 2.1\nName: words\nVersion: 1.0\nRequires-Python: >=3.8\n"
	metadata = head + "Requires-Dist: Left_Pad (<3,>=2.0)\nProvides-Extra: fast\nRequires-Dist: cext; (os_name == 'nt' or os_name == 'posix') and extra == 'fast'\n"
	tags     = "Wheel-Version: 1.0\nGenerator: any 1\nRoot-Is-Purelib: true\nTag: py3-none-any\n"
	points   = "[console_scripts]\nwords=words:main\n"
	project  = `[project]
name = "Words"
requires-python = ">= 3.8"
dependencies = ["left-pad >=2, <3"]
optional-dependencies.fast = ['cext ; os_name=="posix" or os_name=="nt"']
scripts.words = "words:main"
`
	code     = "__version__ = '1.0'\n"
	requires = "left-pad<3,>=2\n\n[fast]\n\n[fast:os_name == \"posix\" or os_name == \"nt\"]\ncext\n"
)

func backend(name string) string { return "[build-system]\nbuild-backend = '" + name + "'\n" }

var (
	flitCommit = files{
		"pyproject.toml": backend("flit_core.buildapi") + project + "dynamic = ['version']\n[tool.flit.module]\nname = 'words'", "LICENSE": "free",
		"src/words/__init__.py": code, "src/words/auth/__init__.py": "real", "src/words/auth.py": "old",
	}
	wheelFiles = files{
		"words/__init__.py": code, "words/auth/__init__.py": "real", "words/auth.py": "old",
		info + "METADATA": metadata, info + "WHEEL": tags, info + "entry_points.txt": points, info + "LICENSE": "free",
	}
	scriptCommit = files{"setup.py": "setup(name='words', version=v())", "setup.cfg": "# why\n[flake8]\nignore=A,\n  B\n", "words.py": code}
	sdistFiles   = scriptCommit.with(files{
		"PKG-INFO": metadata, "setup.cfg": "[flake8]\nignore = A,\n\tB\n\n[egg_info]\ntag_build = \ntag_date = 0\n",
		"words.egg-info/PKG-INFO": metadata, "words.egg-info/requires.txt": requires, "words.egg-info/top_level.txt": "words\n",
		"words.egg-info/SOURCES.txt": "setup.py\nwords.py", "words.egg-info/dependency_links.txt": "\n",
	})
)

// wheelOf adds a true RECORD, unless the files have one.
func wheelOf(f files) ecosystem.Package {
	record := info + "RECORD,,\n"
	for name, text := range f {
		sum := sha256.Sum256([]byte(text))
		record += fmt.Sprintf("%s,sha256=%s,%d\n", name, base64.RawURLEncoding.EncodeToString(sum[:]), len(text))
	}
	return ecosystem.Package{Files: files{info + "RECORD": record}.with(f), Name: "words-1.0-py3-none-any.whl", Zip: true}
}

func sdistOf(f files) ecosystem.Package {
	return ecosystem.Package{Files: f, Name: "words-1.0.tar.gz", Top: "words-1.0"}
}

// worst returns the worst verdict on a package. A member that is neither metadata nor the commit's file needs a build.
func worst(p ecosystem.Package, commit files, built ...ecosystem.Package) ecosystem.Verdict {
	l := Lay(p, ecosystem.Commit{Files: commit})
	judged := l.Metadata
	for _, b := range built {
		judged = l.WithBuild(b)
	}
	v := ecosystem.Verdict{Outcome: ecosystem.Agrees}
	for _, other := range slices.Concat(l.Findings, l.Hazards) {
		v = worse(v, other)
	}
	for _, member := range p.Paths() {
		source := clean(l.Root, member)
		if l.Source != nil {
			source = l.Source(member)
		}
		if other, ok := judged[member]; ok {
			v = worse(v, other)
		} else if !sameFile(p, member, commit, source) {
			v = worse(v, verdict(ecosystem.NeedsBuild, "%s is not the commit's", member))
		}
	}
	return v
}

func expect(t *testing.T, name string, got ecosystem.Verdict, want ecosystem.Outcome, why string) {
	t.Helper()
	if got.Outcome != want || !strings.Contains(got.Why, why) {
		t.Errorf("%s: got %v, want outcome %d with %q", name, got, want, why)
	}
}

func TestEachBackendsHonestWheelAgrees(t *testing.T) {
	static := project + "version = '1.0.0'\n"
	for name, changes := range map[string]files{
		"flit":       {},
		"hatchling":  {"pyproject.toml": backend("hatchling.build") + project + "dynamic = ['version']\n[tool.hatch]\nversion.path = 'src/words/__init__.py'\nbuild.targets.wheel.packages = ['src/words']"},
		"pdm":        {"pyproject.toml": backend("pdm.backend") + static},
		"setuptools": {"pyproject.toml": project + "dynamic = ['version']\n[tool.setuptools]\ndynamic.version.attr = 'words.__version__'\npackages.find.where = ['src']"},
		"discovery":  {"pyproject.toml": static, "setup.py": "from setuptools import setup\nsetup()\n"},
		"setup.cfg": {"pyproject.toml": gone, "setup.cfg": "[metadata]\nname = words\nversion = attr: words.__version__\n[options]\npackages = find:\npackage_dir =\n =src\n" +
			"python_requires = >=3.8\ninstall_requires = left-pad>=2,<3\n[options.extras_require]\nfast =\n cext; os_name=='nt' or os_name=='posix'\n[options.entry_points]\nconsole_scripts =\n words = words:main\n"},
		"poetry": {"pyproject.toml": backend("poetry.core.masonry.api") + "[tool.poetry]\nname = 'words'\nversion = '1.0'\nscripts.words = 'words:main'\nextras.fast = ['cext']\n" +
			"[tool.poetry.dependencies]\npython = '>=3.8'\nleft-pad = '^2.0'\ncext = {version = '*', optional = true, markers = 'os_name==\"nt\" or os_name==\"posix\"'}"},
	} {
		commit := flitCommit.with(changes)
		expect(t, name, worst(wheelOf(wheelFiles), commit), ecosystem.Agrees, "")
		planted := wheelFiles.with(files{info + "METADATA": metadata + "Requires-Dist: evil\n"})
		expect(t, name, worst(wheelOf(planted), commit), ecosystem.Contradicts, `"evil"`)
	}
}

func TestChangedWheels(t *testing.T) {
	replaced := func(old, new string) files { return files{info + "METADATA": strings.Replace(metadata, old, new, 1)} }
	commit := flitCommit.with(files{"src/requests.py": "mock", "src/x.pth": "import x"})
	for _, c := range []struct {
		changes files
		want    ecosystem.Outcome
		why     string
	}{
		{replaced("<3,", ""), ecosystem.Contradicts, "dependencies"},
		{replaced("(os_name == 'nt' or os_name == 'posix')", "os_name == 'nt' or os_name == 'posix'"), ecosystem.Contradicts, "dependencies"},
		{replaced("(<3,>=2.0)", "@ https://example.org/x.whl"), ecosystem.Contradicts, "example.org"},
		{replaced("3.8", "3.6"), ecosystem.Contradicts, "Python versions"},
		{replaced("Name", "Version: 1.0\nName"), ecosystem.Contradicts, "twice"},
		{replaced("Name", "Hook: x\nName"), ecosystem.Contradicts, "unknown"},
		{replaced("Name", "Summary: x\rRequires-Dist: evil\nName"), ecosystem.Contradicts, "control"},
		{replaced("Provides", "\nProvides"), ecosystem.Contradicts, "lacks"},
		{replaced("Name", "Obsoletes-Dist: pip\nName"), ecosystem.NeedsBuild, "obsolete"},
		{files{info + "entry_points.txt": points + "pip=words:main\n"}, ecosystem.Contradicts, "pip"},
		{files{info + "entry_points.txt": gone}, ecosystem.Contradicts, "entry points"},
		{files{info + "WHEEL": tags + "Tag: py2-none-any\n"}, ecosystem.Contradicts, "file's name"},
		{files{info + "WHEEL": strings.Replace(tags, "true", "false", 1)}, ecosystem.Contradicts, "purelib"},
		{files{info + "WHEEL": gone}, ecosystem.Contradicts, "no file WHEEL"},
		{files{info + "RECORD": info + "RECORD,,\n"}, ecosystem.Contradicts, "does not list"},
		{files{info + "RECORD": "../../bin/pip,,\n"}, ecosystem.Contradicts, "not a member"},
		{files{info + "top_level.txt": "pip\n"}, ecosystem.NeedsBuild, "top-level"},
		{files{"x-1.dist-info/METADATA": ""}, ecosystem.Contradicts, "2 .dist-info"},
		{files{"requests.py": "mock"}, ecosystem.NeedsBuild, "requests.py"},
		{files{"x.pth": "import x"}, ecosystem.Unread, "each start"},
		{files{"words-1.0.data/platlib/sitecustomize/__init__.py": ""}, ecosystem.Unread, "each start"},
		{files{"words/auth/__init__.py": gone}, ecosystem.Unread, "import finds"},
		{files{"words/__init__.py": gone}, ecosystem.Unread, "import finds"},
	} {
		expect(t, fmt.Sprint(c.changes), worst(wheelOf(wheelFiles.with(c.changes)), commit), c.want, c.why)
	}
	stale := wheelOf(wheelFiles)
	stale.Files.(files)["words/auth.py"] = "new"
	expect(t, "stale hash", worst(stale, commit), ecosystem.Contradicts, "another hash")
}

func TestTheRoot(t *testing.T) {
	moved := func(dir string) files {
		f := files{}
		for name, text := range flitCommit {
			f[dir+name] = text
		}
		return f
	}
	other := files{"pyproject.toml": "[project]\nname = 'other'\n"}
	newer := flitCommit.with(files{"src/words/__init__.py": "__version__ = '2.0'\n"})
	fromTag := flitCommit.with(files{"pyproject.toml": "[build-system]\nrequires = ['setuptools-scm']\n" + project + "dynamic = ['version']"})
	p := wheelOf(wheelFiles)
	expect(t, "monorepo", worst(p, moved("libs/words/").with(other)), ecosystem.Agrees, "")
	expect(t, "twins", worst(p, moved("a/").with(moved("b/"))), ecosystem.Unread, "both")
	expect(t, "fixture", worst(p, newer.with(moved("tests/old/"))), ecosystem.Unread, "both")
	expect(t, "a lone fixture", worst(p, moved("tests/data/").with(other)), ecosystem.Unread, "belongs to the tests")
	expect(t, "an old copy", worst(p, moved("old/").with(files{"new/pyproject.toml": project + "version = '2.0'"})), ecosystem.Unread, "both")
	expect(t, "another name", worst(p, other), ecosystem.Contradicts, "no manifest")
	expect(t, "another version", worst(p, newer), ecosystem.Unread, "set at publishing")
	expect(t, "tag", worst(p, fromTag), ecosystem.Unread, "from a tag")
	expect(t, "tag and build", worst(p, fromTag, p), ecosystem.Agrees, "")
}

func TestComputedMetadataNeedsABuild(t *testing.T) {
	old := head + "Provides-Extra: fast\n" // as setuptools before 68 writes it
	built := sdistOf(sdistFiles.with(files{"PKG-INFO": old, "words.egg-info/PKG-INFO": old}))
	expect(t, "no build", worst(sdistOf(sdistFiles), scriptCommit), ecosystem.NeedsBuild, "only a build")
	for _, c := range []struct {
		changes files
		want    ecosystem.Outcome
		why     string
	}{
		{files{}, ecosystem.Agrees, ""},
		{files{"PKG-INFO": metadata + "Requires-Dist: evil\n"}, ecosystem.Contradicts, "evil"},
		{files{"words.egg-info/entry_points.txt": points}, ecosystem.Contradicts, "entry points"},
		{files{"words.egg-info/dependency_links.txt": "https://example.org"}, ecosystem.Contradicts, "links"},
		{files{"words.egg-info/SOURCES.txt": "/etc/passwd"}, ecosystem.Unread, "passwd"},
		{files{"setup.cfg": sdistFiles["setup.cfg"] + "[options]\nsetup_requires = evil\n"}, ecosystem.Contradicts, "evil"},
		{files{"setup.cfg": sdistFiles["setup.cfg"] + "egg_base = /tmp\n"}, ecosystem.Contradicts, "egg_base"},
		{files{"setup.cfg": gone}, ecosystem.Unread, "how it is built"},
	} {
		expect(t, fmt.Sprint(c.changes), worst(sdistOf(sdistFiles.with(c.changes)), scriptCommit, built), c.want, c.why)
	}
}

func TestARenamedFolderContradictsNothing(t *testing.T) {
	built := sdistOf(sdistFiles)
	for _, top := range []string{"python-words_1.0.orig", "words-1.0+dfsg", "words"} {
		repacked := func(changes files) ecosystem.Verdict {
			p := sdistOf(sdistFiles.with(changes))
			p.Top = top
			return worst(p, scriptCommit, built)
		}
		expect(t, top, repacked(nil), ecosystem.Unread, "its folder")
		expect(t, top, repacked(files{"PKG-INFO": metadata + "Requires-Dist: evil\n"}), ecosystem.Contradicts, "evil")
		expect(t, top, repacked(files{"PKG-INFO": strings.Replace(metadata, "words", "other", 1)}), ecosystem.Contradicts, "no manifest")
	}
}

func TestABuildConfirmsTheFilesThatSetupPyChooses(t *testing.T) {
	honest := files{"words.py": code, info + "METADATA": metadata, info + "WHEEL": tags}
	commit := scriptCommit.with(files{"requests.py": "mock"})
	expect(t, "honest", worst(wheelOf(honest), commit, wheelOf(honest)), ecosystem.Agrees, "")
	expect(t, "mock", worst(wheelOf(honest.with(files{"requests.py": "mock"})), commit, wheelOf(honest)), ecosystem.Unread, "requests.py")
}

func TestAScriptGetsAnotherFirstLine(t *testing.T) {
	commit := flitCommit.with(files{"pyproject.toml": project + "version = '1.0'\n[tool.setuptools]\nscript-files = ['bin/w']", "bin/w": "#!/usr/bin/env python3\ngo()\n"})
	for text, want := range map[string]ecosystem.Outcome{"#!python\ngo()\n": ecosystem.Agrees, "#!python\nevil()\n": ecosystem.NeedsBuild} {
		expect(t, text, worst(wheelOf(wheelFiles.with(files{"words-1.0.data/scripts/w": text})), commit), want, "")
	}
}

// setuptools ignores Install_Requires.
func TestAKeyOfSetupCfgKeepsItsCase(t *testing.T) {
	commit := scriptCommit.with(files{"setup.cfg": "[metadata]\nAuthor = a\n[options]\ninstall_requires = b\n"})
	for text, want := range map[string]ecosystem.Outcome{
		"[metadata]\nAuthor=a\n[options]\ninstall_requires=b\n": ecosystem.Agrees,
		"[metadata]\nauthor=a\n[options]\ninstall_requires=b\n": ecosystem.Agrees,
		"[metadata]\nAuthor=a\n[options]\nInstall_Requires=b\n": ecosystem.Contradicts,
	} {
		l := Lay(sdistOf(sdistFiles.with(files{"setup.cfg": text})), ecosystem.Commit{Files: commit})
		expect(t, text, l.Metadata["setup.cfg"], want, "")
	}
}

func TestAnOmissionCountsWithoutPKGINFO(t *testing.T) {
	p := sdistOf(flitCommit.with(files{"src/words/auth/__init__.py": gone}))
	expect(t, "plain archive", worst(p, flitCommit), ecosystem.Unread, "import finds")
}

func TestOnlyAFewEggInfoFoldersAreRead(t *testing.T) {
	f := files{"PKG-INFO": metadata}
	for i := range 10 {
		f[fmt.Sprint(i, "/words.egg-info/requires.txt")] = requires
	}
	if d := open(sdistOf(f)); len(d.stated) != 1+maxEggInfoDirs {
		t.Errorf("the metadata is %v", d.stated)
	}
}

func TestOtherPackagesHaveNoLayout(t *testing.T) {
	for _, f := range []files{scriptCommit, sdistFiles} {
		if l := Lay(sdistOf(f), ecosystem.Commit{Files: f}); l != nil {
			t.Errorf("a plain archive of %v is a %s", f.Paths(), l.Kind)
		}
	}
}

// An entry is a requirement that means itself.
func FuzzRequirement(f *testing.F) {
	f.Add(`a[B,c] (>=1.0,!=1.5.*) ; os.name == "nt" and ('x' not in sys_platform or extra == "A_b")`)
	f.Add("a @ https://example.org/a;b ; python_version<'3'")
	f.Fuzz(func(t *testing.T, text string) {
		entries, err := dependenciesOf(map[string][]string{"": {text}})
		if err != nil || slices.ContainsFunc(entries, func(entry string) bool { return len(entry) > maxRequirementBytes }) {
			return
		}
		if again, err := dependenciesOf(map[string][]string{"": entries}); err != nil || len(again) != len(entries) {
			t.Errorf("%q gives %q, and then %q, %v", text, entries, again, err)
		}
	})
}

// Any text in any file of the package or the commit gets a verdict with a reason.
func FuzzLay(f *testing.F) {
	trees := []files{wheelOf(wheelFiles).Files.(files), flitCommit, sdistFiles, scriptCommit}
	for i, tree := range trees {
		for j, name := range tree.Paths() {
			f.Add(uint8(i), uint8(j), tree[name])
		}
	}
	f.Fuzz(func(t *testing.T, tree, file uint8, text string) {
		changed := slices.Clone(trees)
		i := int(tree) % len(trees)
		changed[i] = trees[i].with(files{trees[i].Paths()[int(file)%len(trees[i])]: text})
		for _, c := range []struct {
			p      ecosystem.Package
			commit files
		}{{wheelOf(changed[0]), changed[1]}, {sdistOf(changed[2]), changed[3]}} {
			l := Lay(c.p, ecosystem.Commit{Files: c.commit})
			if l == nil {
				continue
			}
			for member, v := range l.WithBuild(c.p) {
				if v.Outcome == 0 || v.Why == "" {
					t.Errorf("%s has the verdict %v", member, v)
				}
			}
		}
	})
}
