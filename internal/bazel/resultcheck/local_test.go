package resultcheck

import (
	"slices"
	"strings"
	"testing"
)

func TestALocalCopyPassesWithTheBytesOfItsInput(t *testing.T) {
	const localLib = "local lib, local app with lib"
	for name, c := range map[string]struct{ mnemonic, source, want string }{
		"a copy":                {"CopyFile", "L", ""},
		"other bytes":           {"CopyFile", "edited", localLib},
		"a skipped transformer": {"StripDebugDoor", "L", localLib},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene()
			s.rules[0].mnemonic = c.mnemonic
			s.disk["lib.c"] = c.source
			s.got(s.link())
			s.wants(t, c.want)
		})
	}
}

func TestACopyOfAnOutputNeedsThatOutputsStep(t *testing.T) {
	s := newScene()
	s.rules = append(s.rules, rule{"copy", "CopyFile", "tools/cp " + bin + "app", paths("tools/cp", bin+"app"), paths(bin + "copy")})
	s.named = paths("copy")
	s.disk[bin+"copy"] = "A"
	s.disk[bin+"lib"] = "L"
	s.compile(confirmed)
	s.wants(t, "local app")
	s.link()
	s.wants(t, "")
	s.disk[bin+"copy"] = "changed"
	s.wants(t, "local copy")
}

// The advice named tags that only a library's rule had set.
func TestALocalActionGetsTheFlagsThatSendItToTheFarm(t *testing.T) {
	s := newScene()
	s.more = map[string]map[string]any{bin + "lib": {"executionInfo": []pair{{"no-remote", "1"}, {"no-cache", "1"}}}}
	s.got(s.link())
	r := s.wants(t, "local lib, local app with lib").Repair
	if !slices.Equal(r.Flags, paths("--modify_execution_info=CppCompile=-no-remote", "--strategy=CppCompile=remote")) || r.Ask != nil {
		t.Errorf("the repair is %+v", r)
	}
}

func TestPathMappingIsNamedAsTheCause(t *testing.T) {
	s := newScene()
	s.got(s.run("compile", files{"lib.c": "source"}, files{"bazel-out/cfg/bin/lib": "L"}, confirmed), s.link())
	r := s.wants(t, "local lib, local app with lib")
	if !strings.Contains(r.Findings[0].Why, "path mapping") || !slices.Equal(r.Repair.Flags, paths(noPathMapping)) {
		t.Errorf("the cause is %q, and the repair %+v", r.Findings[0].Why, r.Repair)
	}
}
