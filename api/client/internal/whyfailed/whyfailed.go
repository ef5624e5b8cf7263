// Package whyfailed finds in the end of a failed build's log what the build lacked: the network, a
// submodule, a newer tool, its repository, room or processes. It names the flag or command that helps.
// It only advises: no verdict depends on it, and it repeats nothing of a log but a tool's name and version.
package whyfailed

import (
	"fmt"
	"path"
	"regexp"
	"strings"

	"gavel/api/words"
	"gavel/internal/base/checkout"
)

const version = `v?(\d+(?:\.\d+){0,3})`

// newer has what tools print if they are too old. The group is the version that the project needs.
var newer = []struct {
	tool string
	says *regexp.Regexp
}{
	{"go", regexp.MustCompile(`requires go ?(?:>= ?)?` + version)},
	{"go", regexp.MustCompile(`(?:go: download go|module requires Go )` + version)},
	{"CMake", regexp.MustCompile(`CMake ` + version + ` or higher is required`)},
	{"Meson", regexp.MustCompile(`Meson version is \S+ but project requires >=? ?` + version)},
	{"Autoconf", regexp.MustCompile(`Autoconf version ` + version + ` or higher is required`)},
	{"Automake", regexp.MustCompile(`require Automake ` + version + `, but have`)},
	{"Rust", regexp.MustCompile(`requires rustc ` + version)},
	{"Rust", regexp.MustCompile("feature `edition\\d+` is required|lock file version `?\\d+`? (?:requires|was found)")},
	{"Python", regexp.MustCompile(`requires a different Python: \S+ not in '[^']*?>=` + version)},
	{"Node", regexp.MustCompile(`engine "node" is incompatible|npm (?:ERR!|error) code EBADENGINE|ERR_PNPM_UNSUPPORTED_ENGINE`)},
	{"Java", regexp.MustCompile(`(?:invalid (?:target|source) release: |error: release version )` + version)},
	{"compiler", regexp.MustCompile(`unrecognized command.line option .{1,3}-std=|invalid value '(?:c|gnu)[+\w]+' in '-std=`)},
}

var (
	network = regexp.MustCompile(`(?i)could(?: not|n't) resolve (?:host|proxy)|unable to resolve host|temporary failure (?:in name resolution|resolving)|` +
		`network is unreachable|name or service not known|dial (?:tcp|udp):? lookup |\b(?:EAI_AGAIN|ENOTFOUND|ENETUNREACH|UnknownHostException)\b|` +
		`module lookup disabled by GOPROXY=off|wrap-based subproject downloading is disabled|wget: bad address`)
	packages   = regexp.MustCompile(`\b(?:apt-get|apt|apk|dnf|yum) (?:update|install|add)\b|Temporary failure resolving`)
	missing    = regexp.MustCompile(`(?i)no such file|not found|does not (?:exist|contain)|no rule to make|no targets specified|cannot (?:find|open|stat)|can't open|missing|no meson\.build|submodule`)
	noRepo     = regexp.MustCompile(`fatal: not a git repository|error obtaining VCS status`)
	noRoom     = regexp.MustCompile(`(?i)no space left on device|\bENOSPC\b|the command reached its disk limit`)
	noProcess  = regexp.MustCompile(`(?i)can(?:not|'t) fork|(?:fork|spawn|clone|pthread_create)\b.*resource temporarily unavailable|failed to create new OS thread|unable to create (?:new )?native thread|can't start new thread|the command reached its limit of \d+ processes`)
	noContents = regexp.MustCompile(`fatal: unable to read [0-9a-f]{40}`)
)

// Explain returns a sentence about the cause, or "" if the log shows none of them. emptySubmodules
// lists the build's empty submodules; it is called only if the log speaks of a missing file.
func Explain(log string, emptySubmodules func() []string) string {
	for _, n := range newer { // first, because go then tries to download itself
		if m := n.says.FindStringSubmatch(log); m != nil {
			needs := "a newer " + n.tool
			if len(m) > 1 {
				needs = fmt.Sprintf("%s %.20s or newer", n.tool, m[1])
			}
			return "the project needs " + needs + ": name an image that has it with --image (gavel image list shows the farm's)"
		}
	}
	if missing.MatchString(log) {
		if empty := blamed(log, emptySubmodules()); len(empty) > 0 {
			return fmt.Sprintf("a submodule is empty: %s. Run `%s` and submit again", words.Paths(empty), checkout.FetchSubmodules)
		}
	}
	switch {
	case network.MatchString(log) && packages.MatchString(log):
		return "the command wanted the network to install packages of the system, and builds have none: name an image that has them with --image"
	case network.MatchString(log):
		return "the command wanted the network, and builds have none: --lock FILE brings the packages of a lock file, and --fetch URL=sha256:HEX a single file"
	case noRoom.MatchString(log):
		return "the command has filled its scratch space: --disk gives it more, such as --disk 20GiB"
	case noProcess.MatchString(log):
		return "the command wanted more processes or threads than it may have: --pids raises the limit, such as --pids 2048"
	case noRepo.MatchString(log):
		return "the command wanted the git repository: --git gives it one, also from a worktree or a subdirectory. With --source the variable GAVEL_GIT_DESCRIBE has the version"
	case noContents.MatchString(log):
		return "git wanted a file's committed content, which the small .git of --git lacks: use git status --porcelain, or add the line !/.git to .gavelignore"
	}
	return ""
}

// blamed returns the empty submodules that the log names. A compiler names only the header that it
// misses, so then all of them count.
func blamed(log string, empty []string) (named []string) {
	for _, p := range empty {
		if strings.Contains(log, path.Base(p)) {
			named = append(named, p)
		}
	}
	if len(named) == 0 && (strings.Contains(log, "submodule") || strings.Contains(log, "fatal error: ")) {
		return empty
	}
	return named
}
