package detect

import (
	"cmp"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"path"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/deps"
	"gavel/internal/display/words"
	"gavel/internal/project/jvm"
)

const (
	bazelKind = "Bazel"
	// bazelDownloads is the directory, in the build's copy of the workspace, that holds the files for Bazel's repository
	// cache.
	bazelDownloads = ".downloads"
	// anyAddress is the flag that lets Bazel 7 use a cached download without a record of its URLs. Vendored modules are
	// used only if bazel vendor ran with the same flag.
	anyAddress = "--repo_env=BAZEL_HTTP_RULES_URLS_AS_DEFAULT_CANONICAL_ID=0"
	// bazelGiB and bazelPids are the memory and process limits of a Bazel job. They are high because Bazel's server runs
	// beside the compilers, and has several threads for each processor.
	bazelGiB, bazelPids = 4, "4096"
)

var workspaceFiles = []string{"WORKSPACE.bazel", "WORKSPACE", "MODULE.bazel"}

// bazelSetup is the format of the first lines of a script that runs Bazel. Its arguments are the targets, the JVM's
// memory flag, the compilation mode and additional lines.
//
// The empty flags override a .bazelrc that names a farm. The lines for Debian's Bazel are needed because a build
// without an image cannot see /etc/bazel, and Debian's launcher finds no program for a .bazelversion. The JVM's flag is
// passed explicitly because Bazel removes JAVA_TOOL_OPTIONS from its own environment, and its actions get only the
// variables that flags name.
const bazelSetup = `targets="%s"
ram=%s # the memory limit of the job
bazel="bazel --batch --nohome_rc --host_jvm_args=$ram --output_user_root=/tmp/bazel --output_base=/tmp/bazel/base"
flags="-c %s --incompatible_strict_action_env --remote_executor= --remote_cache= --bes_backend="
flags="$flags --repository_cache=/tmp/downloads"
flags="$flags --action_env=JAVA_TOOL_OPTIONS=$ram --host_action_env=JAVA_TOOL_OPTIONS=$ram"
if [ -d ` + bazelDownloads + ` ]; then
  mv ` + bazelDownloads + ` /tmp/downloads # Bazel 8.3 and newer refuse a cache in the workspace
  flags="$flags ` + anyAddress + `"
fi
mkdir /tmp/bin && ln -s /bin/false /tmp/bin/gavel && PATH=$PATH:/tmp/bin # a .bazelrc may name this credential helper, and nothing calls it
if [ -d /usr/share/bazel/embedded_tools ]; then # Debian's Bazel
  export USE_BAZEL_VERSION=latest
  bazel="$bazel --install_base=/usr/share/bazel --trust_install_base"
fi
%s`

// bazelBuild is the format of the lines that build the targets. Its argument is the output directory.
const bazelBuild = `$bazel build $flags $targets
$bazel cquery $flags "set($targets)" --output=starlark --starlark:expr='"\n".join([f.path for f in target.files.to_list()])' >/tmp/files
mkdir -p %s
out=$PWD/%[1]s
cd /tmp/bazel/base/execroot/*/
grep . /tmp/files | sort -u | xargs -d '\n' cp -RL -t "$out"
`

// bazelTest are the lines that run the tests, and keep their reports also if one fails. Bazel exits with status 4 if it
// finds no test.
const bazelTest = `trap 'rm -rf ` + bazelReports + `; cp -RL /tmp/bazel/base/execroot/*/bazel-out/*/testlogs ` + bazelReports + ` || true' EXIT
$bazel test $flags --build_tests_only --test_output=errors $targets
`

// withoutCoverage are the lines that replace Bazel's tools for coverage by empty files. Every test depends on these
// tools, and Bazel would download them.
const withoutCoverage = `mkdir /tmp/coverage && touch /tmp/coverage/WORKSPACE # Bazel would download its tools for coverage
echo '[genrule(name = n, outs = [n + ".sh"], cmd = "touch $@", executable = True, visibility = ["//visibility:public"])
  for n in ["lcov_merger", "coverage_report_generator"]]' >/tmp/coverage/BUILD
flags="$flags --override_repository=remote_coverage_tools=/tmp/coverage"
`

const bazelReports = "test-reports"

// bazelTestRule matches a call of a rule or macro such as cc_test.
var bazelTestRule = lazyregexp.New(`(?m)^[^#\n]*\b\w+_test\s*\(`)

// builtInRules is the format of a script that replaces repositories such as rules_cc with local stubs. Its argument
// lists the languages. Bazel 4 would otherwise download these repositories, although it has the rules built in.
// Debian's packages of those repositories are too new for Debian's Bazel 4.
const builtInRules = `[ ! -x /usr/bin/bazel-4 ] || for l in %s; do # it needs no download for these rules
  mkdir -p /tmp/rules_$l/$l && touch /tmp/rules_$l/WORKSPACE /tmp/rules_$l/$l/BUILD
  for rule in binary import library proto_library runtime test toolchain toolchain_suite; do
    echo "${l}_$rule = getattr(native, '${l}_$rule', None)"
  done >/tmp/rules_$l/$l/defs.bzl
  flags="$flags --override_repository=rules_$l=/tmp/rules_$l"
done
`

// vendoredForDebian is the format of a script that makes vendored modules work with Debian's Bazel 7.7. Its argument is
// the vendor directory.
//
// Bazel reads a vendored registry only through MODULE.bazel.lock, which Debian's Bazel can neither write nor read. So
// the script uses the vendor directory as the registry. That changes the modules' addresses, so the script also pins
// each module, to stop Bazel from fetching it again.
const vendoredForDebian = `if [ -d /usr/share/bazel/embedded_tools -a -d %[1]s/_registries ]; then # Debian's Bazel cannot read MODULE.bazel.lock
  flags="$flags --lockfile_mode=off $(printf -- '--registry=file://%%s ' "$PWD"/%[1]s/_registries/*)"
  ls %[1]s | sed -n 's/^@\(.*\)[.]marker$/pin("@@\1")/p' >>%[1]s/VENDOR.bazel
fi
`

var vendorDir = lazyregexp.New(`--vendor_dir[= ](\w[\w./-]*)`)

// workspace collects the downloads that the files of a Bazel workspace declare.
type workspace struct {
	*tree
	constants map[string]literal
	read      map[string]bool // files
	defined   map[string]bool // repositories
	fetch     []string
	// unpinned and modules list the repositories and the modules that the job will lack. macros lists the repositories
	// whose macros may download further files, which the job will lack too.
	unpinned, modules, macros []string
}

func lookBazel(t *tree, file string) *Project {
	w := &workspace{tree: t, constants: map[string]literal{}, read: map[string]bool{}, defined: map[string]bool{}}
	for _, name := range workspaceFiles {
		w.readFile(name)
	}
	version := numbers.FindString(t.text(".bazelversion"))
	if file == "MODULE.bazel" && version == "" {
		version = "7"
	}
	var overrides string
	if lacking := slices.DeleteFunc([]string{"cc", "java"}, func(l string) bool { return w.defined["rules_"+l] }); len(lacking) > 0 && older(version, "5") {
		overrides = fmt.Sprintf(builtInRules, strings.Join(lacking, " "))
	}
	settings := t.text(".bazelrc")
	bzlmod := len(w.modules) > 0 || t.isFile("MODULE.bazel") && !older(version, "7")
	if bzlmod {
		overrides += fmt.Sprintf(vendoredForDebian, cmp.Or(firstGroup(vendorDir, settings), "vendor"))
	} else if !older(version, "7") {
		overrides = "flags=\"$flags --noenable_bzlmod\" # it would ask a registry\n"
	}
	out, targets := t.freeDir("dist", "released", "bazel_outputs"), t.bazelTargets()
	ram := jvm.Flag(bazelGiB << 30)
	p := &Project{
		Command: []string{"sh", "-ec", fmt.Sprintf(bazelSetup, targets, ram, "opt", overrides) + fmt.Sprintf(bazelBuild, out)}, Outputs: []string{out}, Fetch: w.fetch, Tools: []Tool{tool("bazel", version)},
		Notes: []string{fmt.Sprintf("the job builds %s, and copies the files into %s. Its first line names the targets", targets, out), maxRAMNote},
	}
	p.Untested = "no BUILD file has a rule such as cc_test"
	if t.contains(".", bazelTestRule, "BUILD", "BUILD.bazel") {
		if !bzlmod { // vendored modules include these tools
			overrides += withoutCoverage
		}
		// The mode opt would remove each assert().
		p.Test = &Test{Command: []string{"sh", "-ec", fmt.Sprintf(bazelSetup, "//...", ram, "fastbuild", overrides) + bazelTest}, Reports: []string{bazelReports}}
		p.Untested = ""
		targets = "//..." // the vendored modules must serve both jobs
	}
	note := func(names []string, format string) {
		slices.Sort(names)
		if len(names) > 0 {
			p.Notes = append(p.Notes, fmt.Sprintf(format, strings.Join(slices.Compact(names), ", ")))
		}
	}
	if len(w.fetch) > 0 {
		p.Notes = append(p.Notes, fmt.Sprintf("the job fetches %s that the workspace pins. If one changes there, change it in the job too", words.Count(len(w.fetch), "download")))
	}
	const add = "add each file to fetch as URL=sha256:HEX=" + bazelDownloads + "/content_addressable/sha256/HEX/file"
	note(w.unpinned, "builds have no network, and the job lacks these downloads: %s. If the targets need one, make it an http_archive with a plain url and sha256")
	note(w.macros, "gavel does not read the macros of %s. If they download what the targets need, "+add)
	switch {
	case bzlmod && strings.Contains(settings, "--vendor_dir"):
		p.Notes = append(p.Notes, "the job takes its modules from the --vendor_dir of .bazelrc. After a change of modules or targets, commit what this writes: `"+w.vendorCommand(targets)+"`")
	case bzlmod && !strings.Contains(settings, "--noenable_bzlmod"):
		p.Notes = append(p.Notes, "the job fails until the modules are vendored, because Bazel asks a registry even for its own, and builds have no network. Add the line `"+
			w.vendorSetting()+"` to .bazelrc, run `"+w.vendorCommand(targets)+"`, and commit vendor and MODULE.bazel.lock. That has run with Debian's Bazel 7.7")
	case !older(version, "5"):
		p.Notes = append(p.Notes, "Bazel may download rules that the workspace does not name, such as rules_cc. If the log shows that, "+add)
	}
	return p
}

func (w *workspace) vendorSetting() string {
	if w.first("WORKSPACE.bazel", "WORKSPACE") != "" {
		return "common --vendor_dir=vendor"
	}
	return "common --vendor_dir=vendor --noenable_workspace" // or Bazel 7 downloads rules that it cannot vendor
}

func (w *workspace) vendorCommand(targets string) string {
	if len(w.fetch) > 0 {
		targets = anyAddress + " " + targets
	}
	return "bazel vendor -c opt " + targets
}

// readFile reads a Starlark file, and recursively the workspace's files that it loads.
func (w *workspace) readFile(name string) {
	if w.read[name] || len(w.read) >= maxStarlarkFiles {
		return
	}
	w.read[name] = true
	readStarlark(w.text(name), w.constants, func(c call) {
		rule, repository := c.function, c.named["name"].first()
		if rule == "maybe" {
			rule = c.head
			if repository == "" && len(c.plain) > 1 {
				repository = c.plain[1].first()
			}
		}
		if repository += c.named["module_name"].first(); !isSafePath(repository) {
			repository = "one of " + name
		}
		w.defined[repository] = true
		switch {
		case slices.Contains([]string{"load", "include", "use_extension"}, rule) && len(c.plain) > 0:
			w.load(name, c.plain[0].first())
		case downloadRule.MatchString(rule):
			w.addDownload(repository, c.named)
		case checkoutRule.MatchString(rule):
			w.unpinned = append(w.unpinned, fmt.Sprintf("%s (%s)", repository, rule))
		case rule == "bazel_dep":
			w.modules = append(w.modules, repository)
		}
	})
}

var (
	downloadRule = lazyregexp.New(`(http_(archive|file|jar)|archive_override)$`)
	checkoutRule = lazyregexp.New(`(git_repository|git_override|go_repository|maven_install|maven_jar)$`)
)

// load handles a label that the file `from` loads. It reads a file of this workspace, and records the name of any other
// repository.
func (w *workspace) load(from, label string) {
	repository, file, absolute := strings.Cut(label, "//")
	if !absolute {
		repository, file = "", path.Dir(from)+"/"+label
	}
	file = path.Join(".", strings.ReplaceAll(file, ":", "/"))
	if repository = strings.TrimLeft(repository, "@"); repository == "" && isSafePath(file) {
		w.readFile(file)
	} else if repository != "bazel_tools" && isSafePath(repository) {
		w.macros = append(w.macros, repository)
	}
}

// addDownload adds a repository's archive to the files that the job fetches into Bazel's repository cache. If that is not
// possible, it records the reason.
func (w *workspace) addDownload(repository string, args map[string]literal) {
	sum := strings.ToLower(args["sha256"].first())
	if encoded, ok := strings.CutPrefix(args["integrity"].first(), "sha256-"); ok {
		raw, _ := base64.StdEncoding.DecodeString(encoded) // a part has the wrong length
		sum = hex.EncodeToString(raw)
	}
	urls := slices.Concat(args["url"], args["urls"])
	if len(urls) > 2 && strings.HasPrefix(urls[0], "https://mirror.bazel.build/") { // it lacks many files, and Bazel then tries the next
		urls = urls[1:]
	}
	pin := fmt.Sprintf("=sha256:%s=%s/content_addressable/sha256/%[1]s/file", sum, bazelDownloads)
	_, err := deps.ParseFile(urls.first() + pin)
	_, hasID := args["canonical_id"]
	switch {
	case !sha256Hex.MatchString(sum):
		w.unpinned = append(w.unpinned, repository+" (no SHA-256)")
	case err != nil:
		w.unpinned = append(w.unpinned, repository+" (no plain address)")
	case hasID:
		w.unpinned = append(w.unpinned, repository+" (canonical_id)")
	case !slices.ContainsFunc(w.fetch, func(file string) bool { return strings.HasSuffix(file, pin) }):
		w.fetch = append(w.fetch, urls.first()+pin)
	}
}

var sha256Hex, targetName = lazyregexp.New(`^[0-9a-f]{64}$`), lazyregexp.New(`^[\w.+/-]+$`)

// bazelTargets returns the targets to build: the binaries of the top package, or else its libraries, or else //... for
// everything.
func (t *tree) bazelTargets() string {
	byKind := map[string][]string{}
	readStarlark(t.text(t.first("BUILD.bazel", "BUILD")), map[string]literal{}, func(c call) {
		_, forTests := c.named["testonly"]
		if name := c.named["name"].first(); targetName.MatchString(name) && !forTests {
			kind := c.function[strings.LastIndexByte(c.function, '_')+1:]
			byKind[kind] = append(byKind[kind], "//:"+name)
		}
	})
	for _, kind := range []string{"binary", "library"} {
		if n := len(byKind[kind]); n > 0 && n <= maxOutputs {
			return strings.Join(byKind[kind], " ")
		}
	}
	return "//..."
}
