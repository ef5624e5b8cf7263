package check

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

const toolRunfiles = "bazel-out/host/bin/tool.runfiles/"

// A local command had made a runfile of a tool, and --strict passed because of the runfile's path.
func TestARunfileNeedsEvidence(t *testing.T) {
	f := newFarm(t)
	f.Alone(twice, task{In: files{"a.c": "int a;\n"}, Out: files{"bazel-out/host/bin/made": "made"}})
	f.Alone(twice, link(files{
		toolRunfiles + "main/made": "made", toolRunfiles + "main/body.sh": "body", toolRunfiles + "MANIFEST": "list",
		toolRunfiles + "main/external/dep/lib.sh": "lib", toolRunfiles + "dep/lib.sh": "lib", toolRunfiles + "rules_sh~/x.sh": "x",
	}))
	p := f.prove("app")
	p.Commit = commit
	o := Options{Cluster: &f.World.Cluster, Bar: lax}
	says(t, passes(t, p, o).Brief("app"), "genuine, but an input is not explained", "4 inputs of the build tool, trusted by path")
	o.Bar.Validators = 1
	fails(t, p, o, "is unexplained", "body.sh")
	o.Bar = strict
	fails(t, p, o, "body.sh", "--source CLONE")

	pinned := f.under(fmt.Sprintf(`"tool_inputs": ["sha256:%x", "*MANIFEST", "*.sh"]`, sum("body")))
	pinned.Bar = strict
	passes(t, p, pinned)

	o = Options{Cluster: &f.World.Cluster, Checkout: checkoutOf(files{"a.c": "int a;\n", "body.sh": "body"}), Bar: lax}
	if r := passes(t, p, o); len(r.Unexplained) > 0 {
		t.Errorf("a source of the commit is unexplained: %v", r.Unexplained)
	}
}

func TestARunfileMayBeASourceOfTheWorkspace(t *testing.T) {
	f := newFarm(t)
	f.Alone(twice, link(files{toolRunfiles + "main/lib/body.sh": "body"}))
	p := f.prove("app")
	o := Options{Cluster: &f.World.Cluster, inWorkspace: inWorkspace, Bar: strict}
	workspace, outputs := t.TempDir(), t.TempDir()
	t.Chdir(workspace)
	must(0, os.WriteFile("MODULE.bazel", nil, 0o666))
	must(0, os.WriteFile(filepath.Join(outputs, "body.sh"), []byte("body"), 0o666))
	must(0, os.Symlink(outputs, "lib"))
	fails(t, p, o, "body.sh") // the link leaves the workspace, as bazel-bin does

	must(0, os.Remove("lib"))
	must(0, os.Mkdir("lib", 0o777))
	t.Chdir("lib")
	must(0, os.WriteFile("body.sh", []byte("edited"), 0o666))
	fails(t, p, o, "body.sh")
	must(0, os.WriteFile("body.sh", []byte("body"), 0o666))
	passes(t, p, o)
}

// A tool of a WORKSPACE's repository had an empty runfile, and --source refused every file that the tool made.
func TestAnEmptyRunfileOfARepositoryPassesBesideItsCopyInExternal(t *testing.T) {
	f := newFarm(t)
	f.Alone(twice, link(files{toolRunfiles + "main/external/dep/py.typed": "", toolRunfiles + "dep/py.typed": "", toolRunfiles + "main/py.typed": ""}))
	p := f.prove("app")
	p.Commit = commit
	r := passes(t, p, Options{Cluster: &f.World.Cluster, Checkout: checkoutOf(files{"a.c": "int a;\n"}), Bar: lax})
	if len(r.Unexplained) != 1 || r.Unexplained[0].Path != toolRunfiles+"main/py.typed" {
		t.Errorf("only the main repository's runfile should be unexplained: %v", r.Unexplained)
	}
}
