package resultcheck

import (
	"crypto/sha256"
	"maps"
	"slices"
	"strings"
	"testing"
)

// withLauncher adds the program run. Bazel writes its text, and its runfiles have app and a source.
func (s *scene) withLauncher() {
	s.rules = append(s.rules,
		rule{"run", "FileWrite", "", nil, paths(bin + "run")},
		rule{"run", "SourceSymlinkManifest", "", nil, paths(bin + "run.runfiles_manifest")},
		rule{"run", "Middleman", "", paths(bin+"run", bin+"app", "data.txt"), paths("bazel-out/k8-fastbuild/internal/_middlemen/run-runfiles")})
	maps.Copy(s.disk, files{
		"data.txt": "data", bin + "run": "launch",
		bin + "run.runfiles_manifest":         "main/__init__.py \nmain/app $ROOT/" + bin + "app\nmain/data.txt $WORK/data.txt\n",
		bin + "run.runfiles/main/__init__.py": "",
		bin + "run.runfiles/main/app":         "-> $ROOT/" + bin + "app",
		bin + "run.runfiles/main/data.txt":    "-> $WORK/data.txt",
	})
	s.named = paths("run")
}

// The gate passed a launcher from 0 commands, although a local command had made the program's code.
func TestAProgramBringsItsRunfiles(t *testing.T) {
	const dir = bin + "run.runfiles"
	for name, c := range map[string]struct {
		change func(*scene)
		want   string
	}{
		"honest":               {func(*scene) {}, ""},
		"local code":           {func(s *scene) { s.disk[bin+"app"] = "local" }, "local app"},
		"a deleted runfile":    {func(s *scene) { delete(s.disk, dir+"/main/app") }, "outdated run.runfiles"},
		"a retargeted runfile": {func(s *scene) { s.disk[dir+"/main/app"] = "-> $WORK/data.txt" }, "outdated run.runfiles"},
		"a replaced runfile":   {func(s *scene) { s.disk[dir+"/main/__init__.py"] = "import os" }, "outdated run.runfiles"},
		"an added runfile":     {func(s *scene) { s.disk[dir+"/main/more.py"] = "import os" }, "outdated run.runfiles"},
		"an empty file for a source": {func(s *scene) {
			s.disk[dir+"_manifest"] = strings.Replace(s.disk[dir+"_manifest"], "$WORK/data.txt", "", 1)
			s.disk[dir+"/main/data.txt"] = ""
		}, "outdated run.runfiles"},
		"a retargeted manifest": {func(s *scene) {
			s.disk[dir+"_manifest"] = strings.Replace(s.disk[dir+"_manifest"], "$WORK/data.txt", "$WORK/lib.c", 1)
			s.disk[dir+"/main/data.txt"] = "-> $WORK/lib.c"
		}, "outdated run.runfiles"},
		"a runfile and its line deleted": {func(s *scene) {
			s.disk[dir+"_manifest"] = strings.Replace(s.disk[dir+"_manifest"], "main/app $ROOT/"+bin+"app\n", "", 1)
			delete(s.disk, dir+"/main/app")
		}, "outdated run.runfiles"},
		"the graph's text": {func(s *scene) { s.more = map[string]map[string]any{bin + "run": {"fileContents": "launch"}} }, ""},
		"another text":     {func(s *scene) { s.more = map[string]map[string]any{bin + "run": {"fileContents": "other"}} }, "incomplete: another text of"},
		"another template": {func(s *scene) {
			s.more = map[string]map[string]any{bin + "run": {"templateContent": "%x%ch", "substitutions": []pair{{"%x%", "lun"}}}}
		}, "incomplete: another text of"},
		"the graph's template": {func(s *scene) {
			s.more = map[string]map[string]any{bin + "run": {"templateContent": "%x%ch", "substitutions": []pair{{"%x%", "laun"}}}}
		}, ""},
	} {
		for _, named := range paths("run", "run.runfiles") {
			t.Run(name+" in "+named, func(t *testing.T) {
				s := newScene()
				s.withLauncher()
				s.named = paths(named)
				s.got(s.compile(confirmed), s.link())
				c.change(s)
				s.wants(t, c.want)
			})
		}
	}
}

// The gate passed a link from declare_symlink without a look at the local file behind it.
func TestALinkIsFollowed(t *testing.T) {
	for name, c := range map[string]struct{ target, app, want string }{
		"to a confirmed file": {"app", "A", ""},
		"to a local file":     {"app", "local", "local app"},
		"to a source":         {"$WORK/lib.c", "local", ""},
		"to nothing":          {"nothing", "local", ""},
		"out of the build":    {"/dev/null", "A", "local link"},
		"to a leftover":       {"old", "A", "incomplete: no action of the graph makes"},
	} {
		for _, mnemonic := range paths("UnresolvedSymlink", "Symlink") {
			t.Run(name+" by "+mnemonic, func(t *testing.T) {
				s := newScene()
				s.rules = append(s.rules, rule{"link", mnemonic, "", nil, paths(bin + "link")})
				maps.Copy(s.disk, files{bin + "link": "-> " + c.target, bin + "app": c.app, bin + "old": "old"})
				s.named = paths("link")
				s.got(s.compile(confirmed), s.link())
				s.wants(t, c.want)
			})
		}
	}
}

func TestALinkMustHaveTheGraphsTarget(t *testing.T) {
	s := newScene()
	s.rules = append(s.rules, rule{"link", "UnresolvedSymlink", "", nil, paths(bin + "link")})
	s.more = map[string]map[string]any{bin + "link": {"unresolvedSymlinkTarget": "lib"}}
	s.disk[bin+"link"] = "-> app"
	s.named = paths("link")
	s.got(s.compile(confirmed), s.link())
	if r := s.wants(t, "incomplete: another text of"); !slices.Equal(r.Repair.Ask, paths(bin+"link")) {
		t.Errorf("the repair is %+v", r.Repair)
	}
}

func TestARunIsJudgedByItsEvents(t *testing.T) {
	s := newScene()
	runfiles := s.withTest()
	s.compile(confirmed)
	s.link()
	delete(s.disk, bin+"app")
	s.events = &Run{Outputs: []Output{{Path: bin + "app", Sum: sha256.Sum256([]byte("A"))}}}
	s.wants(t, "")
	if s.Shipment.Unread() != 1 || s.Shipment.Tests() != 0 {
		t.Errorf("%d files are not read, and %d tests are checked", s.Shipment.Unread(), s.Shipment.Tests())
	}
	s.events.Tests = map[string][]string{"@@//:a_test": nil, "//:lost_test": nil}
	s.events.Outputs = append(s.events.Outputs, Output{Path: bin + "of-an-aspect"})
	if r := s.wants(t, "incomplete: no passed run"); len(r.Incomplete) != 3 || !slices.Contains(r.Repair.Ask, logDir("a_test")+"/test.log") {
		t.Errorf("the causes are %q, and the repair is %+v", r.Incomplete, r.Repair)
	}
	delete(s.events.Tests, "//:lost_test")
	s.events.Outputs = []Output{{Path: bin + "app", Sum: sha256.Sum256([]byte("A"))}}
	s.got(s.run("a_test", runfiles, nil, confirmed))
	s.wants(t, "")
	s.events.Outputs[0].Sum[0]++
	s.disk[bin+"lib"] = "L"
	s.wants(t, "local app")
}

func FuzzReadManifest(f *testing.F) {
	f.Add("main/a /x/a\n main/b\\sc /x/b\\bc\nempty \n")
	f.Fuzz(func(t *testing.T, text string) {
		if links := readManifest(text); len(links) > strings.Count(text, "\n")+1 {
			t.Errorf("%q has %d links", text, len(links))
		}
	})
}
