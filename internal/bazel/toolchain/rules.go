package toolchain

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"gavel/api/refusal"
	"gavel/internal/base/lazyregexp"
	"gavel/internal/project/detect"
)

// firstWithoutRules is the first major version of Bazel that has no built-in C++ rules, and reads no WORKSPACE.
const firstWithoutRules = 9

const addRulesCC = `Bazel 9 and newer have the C++ rules only in the module rules_cc, and gavel finds no visible dependency on it ` +
	`in MODULE.bazel or its included files. Add bazel_dep(name = "rules_cc", version = "0.2.17") or a newer version to MODULE.bazel, ` +
	`and run the command again`

// findRules returns the name under which the workspace at dir sees rules_cc, or "" for Bazel's built-in rules. A workspace
// without rules_cc is refused if its Bazel lacks the built-in rules, and gets a warning if its Bazel is unknown.
func findRules(dir string, warn func(string)) (rulesCC string, _ error) {
	rulesCC, err := detect.BazelRepository(os.DirFS(dir), "rules_cc")
	if err != nil {
		return "", refusal.Because(err)
	}
	if rulesCC != "" {
		return rulesCC, nil
	}
	switch major := pinnedMajor(dir); {
	case major >= firstWithoutRules:
		return "", refusal.Because(fmt.Errorf(".bazelversion names Bazel %d. %s", major, addRulesCC))
	case major == 0:
		warn("the toolchain will work only with Bazel 8 and older. " + addRulesCC)
	}
	return "", nil
}

// pinnedMajor returns the major version in .bazelversion. It returns 0 if that file is missing, or has another text such
// as "latest", a fork or a commit.
func pinnedMajor(dir string) int {
	text, _ := os.ReadFile(filepath.Join(dir, ".bazelversion")) // an unreadable file pins nothing
	found := lazyregexp.New(`^\s*(\d+)(?:[.\s]|$)`).FindSubmatch(text)
	if found == nil {
		return 0
	}
	major, _ := strconv.Atoi(string(found[1]))
	return major
}
