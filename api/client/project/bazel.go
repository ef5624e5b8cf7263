package project

import (
	"cmp"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"gavel/api/client/deps"
	"gavel/api/client/internal/jvm"
	"gavel/api/words"
)

const (
	bazelKind = "Bazel"
	// bazelDownloads has the files for the repository cache, in the build's copy of the workspace.
	bazelDownloads = ".downloads"
	// anyAddress lets Bazel 7 take a download from the cache without a record of its addresses. Vendored modules count only if
	// bazel vendor had the same flag.
	anyAddress = "--repo_env=BAZEL_HTTP_RULES_URLS_AS_DEFAULT_CANONICAL_ID=0"
	// Bazel's server runs beside the compilers, and has several threads for each processor.
	bazelGiB, bazelPids = 4, "4096"
)

var workspaceFiles = []string{"WORKSPACE.bazel", "WORKSPACE", "MODULE.bazel"}

// bazelScript takes the targets, the JVM's flag, further lines and the output directory. The empty flags undo a .bazelrc that names a farm.
// A build without an image does not see
// Debian's /etc/bazel, and Debian's launcher finds no program for a .bazelversion.
// Bazel removes JAVA_TOOL_OPTIONS from its own environment, and its actions get only the variables that flags name.
const bazelScript = `targets="%s"
ram=%s # the memory limit of the job
bazel="bazel --batch --nohome_rc --host_jvm_args=$ram --output_user_root=/tmp/bazel --output_base=/tmp/bazel/base"
flags="-c opt --incompatible_strict_action_env --remote_executor= --remote_cache= --bes_backend="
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
%s$bazel build $flags $targets
$bazel cquery $flags "set($targets)" --output=starlark --starlark:expr='"\n".join([f.path for f in target.files.to_list()])' >/tmp/files
mkdir -p %s
out=$PWD/%[4]s
cd /tmp/bazel/base/execroot/*/
grep . /tmp/files | sort -u | xargs -d '\n' cp -RL -t "$out"
`

// builtInRules takes the names of languages. It replaces the repositories with their rules, which Bazel 4 would download
// although it has the rules built in. Debian's packages of those repositories are too new for its Bazel 4.
const builtInRules = `[ ! -x /usr/bin/bazel-4 ] || for l in %s; do # it needs no download for these rules
  mkdir -p /tmp/rules_$l/$l && touch /tmp/rules_$l/WORKSPACE /tmp/rules_$l/$l/BUILD
  for rule in binary import library proto_library runtime test toolchain toolchain_suite; do
    echo "${l}_$rule = getattr(native, '${l}_$rule', None)"
  done >/tmp/rules_$l/$l/defs.bzl
  flags="$flags --override_repository=rules_$l=/tmp/rules_$l"
done
`

// vendoredForDebian takes the directory of the vendored modules. Bazel reads a vendored registry only through MODULE.bazel.lock, and
// Debian's Bazel 7.7 can neither write nor read that file. So the directory becomes the registry. That changes the modules'
// addresses, and only a pinned module is then not fetched again.
const vendoredForDebian = `if [ -d /usr/share/bazel/embedded_tools -a -d %[1]s/_registries ]; then # Debian's Bazel cannot read MODULE.bazel.lock
  flags="$flags --lockfile_mode=off $(printf -- '--registry=file://%%s ' "$PWD"/%[1]s/_registries/*)"
  ls %[1]s | sed -n 's/^@\(.*\)[.]marker$/pin("@@\1")/p' >>%[1]s/VENDOR.bazel
fi
`

var vendorDir = regexp.MustCompile(`--vendor_dir[= ](\w[\w./-]*)`)

// workspace is what the files of a Bazel workspace download.
type workspace struct {
	*tree
	constants map[string]literal
	read      map[string]bool // files
	defined   map[string]bool // repositories
	fetch     []string
	// The job lacks these repositories and modules, and what the macros of these repositories download.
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
	p := &Project{
		Command: []string{"sh", "-ec", fmt.Sprintf(bazelScript, targets, jvm.Flag(bazelGiB<<30), overrides, out)}, Outputs: []string{out}, Fetch: w.fetch, Tools: []Tool{tool("bazel", version)},
		Notes: []string{fmt.Sprintf("the job builds %s, and copies the files into %s. Its first line names the targets", targets, out), maxRAMNote},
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

// readFile reads a file, and those of the workspace that it loads.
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
		if repository += c.named["module_name"].first(); !plain(repository) {
			repository = "one of " + name
		}
		w.defined[repository] = true
		switch {
		case slices.Contains([]string{"load", "include", "use_extension"}, rule) && len(c.plain) > 0:
			w.load(name, c.plain[0].first())
		case downloadRule.MatchString(rule):
			w.download(repository, c.named)
		case checkoutRule.MatchString(rule):
			w.unpinned = append(w.unpinned, fmt.Sprintf("%s (%s)", repository, rule))
		case rule == "bazel_dep":
			w.modules = append(w.modules, repository)
		}
	})
}

var (
	downloadRule = regexp.MustCompile(`(http_(archive|file|jar)|archive_override)$`)
	checkoutRule = regexp.MustCompile(`(git_repository|git_override|go_repository|maven_install|maven_jar)$`)
)

// load follows a label in the file from.
func (w *workspace) load(from, label string) {
	repository, file, absolute := strings.Cut(label, "//")
	if !absolute {
		repository, file = "", path.Dir(from)+"/"+label
	}
	file = path.Join(".", strings.ReplaceAll(file, ":", "/"))
	if repository = strings.TrimLeft(repository, "@"); repository == "" && plain(file) {
		w.readFile(file)
	} else if repository != "bazel_tools" && plain(repository) {
		w.macros = append(w.macros, repository)
	}
}

// download puts a file where Bazel's repository cache has it, or notes why it cannot.
func (w *workspace) download(repository string, args map[string]literal) {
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

var sha256Hex, targetName = regexp.MustCompile(`^[0-9a-f]{64}$`), regexp.MustCompile(`^[\w.+/-]+$`)

// bazelTargets returns the programs of the top package, or else its libraries, or else everything.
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
