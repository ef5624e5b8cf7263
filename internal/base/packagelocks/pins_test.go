package packagelocks

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

type files = map[string]string

// The tables write these digests as AAA, BBB and CCC.
var digests = strings.NewReplacer("AAA", strings.Repeat("a", 64), "BBB", strings.Repeat("b", 64), "CCC", strings.Repeat("c", 64))

// commitOf returns a commit with these files. It does not decide the content of a file with the text "?".
func commitOf(all files) Commit {
	return Commit{Names: slices.Sorted(maps.Keys(all)), Content: func(name string) []byte {
		if text, has := all[name]; has && text != "?" {
			return []byte(digests.Replace(text))
		}
		return nil
	}}
}

const (
	goSum     = "example.org/a v1.0.0 h1:x=\nexample.org/a v1.0.0/go.mod h1:y=\n"
	pinnedA   = "a==1.0 \\\n    --hash=sha256:AAA \\\n    --hash=sha256:CCC\n    # via b\n"
	pinnedB   = "b[x]==2.0 --hash=sha256:BBB\n"
	cargoLock = "[[package]]\nname = \"a\"\nsource = \"registry+x\"\nchecksum = \"AAA\"\n[[package]]\nname = \"b\"\nsource = \"registry+x\"\nchecksum = \"BBB\"\n[[package]]\nname = \"own\"\n"
	npmLock   = `{"packages": {"node_modules/a": {"integrity": "sha512-x"}}}`
	wrap      = "[wrap-file]\ndirectory = a-1\nsource_url = https://example.org/a.tgz\nsource_hash = AAA\n"
	without   = "ran without the packages"
)

func TestCompareRefusesOnlyPackagesThatNoRunGets(t *testing.T) {
	pip := func(text string) files { return files{"requirements.txt": text, "dev.txt": pinnedB} }
	for name, c := range map[string]struct {
		commit, had   files
		lock, command string
		want          string // in the error
	}{
		"go":                          {commit: files{"go.sum": goSum}, command: "go build", had: files{"go/a.mod": "CCC"}},
		"go without modules":          {commit: files{"go.sum": goSum}, command: "go build", want: without},
		"go by its go.mod":            {commit: files{"x/go.sum": goSum}, lock: "x/go.mod", want: `"x/go.sum"`},
		"go by its directory":         {commit: files{"x/go.sum": goSum}, lock: "x", want: `"x/go.sum"`},
		"go by a Makefile":            {commit: files{"go.sum": goSum, "Makefile": "all:\n\t$(GO) build"}, command: "make", want: without},
		"go in a workspace":           {commit: files{"go.work": "go 1.27\nuse (\n\t./x // main\n)\n", "x/go.sum": goSum}, command: "go build", want: `"x/go.sum"`},
		"go outside the workspace":    {commit: files{"go.work": "use ./y\n", "go.sum": goSum}, lock: "go.sum"},
		"go with an empty go.sum":     {commit: files{"go.sum": ""}, lock: "go.sum"},
		"go with vendor":              {commit: files{"go.sum": goSum, "vendor/modules.txt": ""}, lock: "go.sum"},
		"go with a link as vendor":    {commit: files{"go.sum": goSum, "vendor": "?"}, lock: "go.sum"},
		"go with copied files":        {commit: files{"go.sum": goSum}, lock: "go.sum", had: files{"go/a.mod": "CCC", "project/go.sum": "CCC"}, want: "no lock file for that"},
		"an unknown script":           {commit: files{"go.sum": goSum}, command: "./build.sh"},
		"an unknown script's modules": {commit: files{"go.sum": goSum}, command: "./build.sh", had: files{"go/a.mod": "CCC"}},
		"a script without go":         {commit: files{"go.sum": goSum, "build.sh": "cc a.c"}, command: "./build.sh", had: files{"go/a.mod": "CCC"}, want: "no lock file for that"},
		"an unused lock file":         {commit: pip(pinnedA), command: "cc a.c"},
		"an unused lock's packages":   {commit: pip(pinnedA), command: "cc a.c", had: files{"python/a.whl": "AAA"}, want: "no lock file for that"},
		"a link to a directory":       {commit: files{"web": "?"}, lock: "web", had: files{"python/a.whl": "AAA"}},
		"one of two tools":            {commit: files{"go.sum": goSum, "package-lock.json": npmLock}, lock: ".", had: files{"go/a.mod": "CCC"}, want: `"package-lock.json"`},

		"pip":                      {commit: pip(pinnedA), command: "pip install", had: files{"python/a.whl": "CCC"}},
		"pip without packages":     {commit: pip(pinnedA), command: "pip install", want: without},
		"pip with CRLF":            {commit: pip(strings.ReplaceAll(pinnedA, "\n", "\r\n")), command: "pip install", want: without},
		"pip with another's":       {commit: pip(pinnedA), lock: "dev.txt", had: files{"python/a.whl": "AAA"}, want: `"python/a.whl"`},
		"pip with one too many":    {commit: pip(pinnedA + "# " + pinnedB), command: "pip install", had: files{"python/a.whl": "AAA", "python/2/b.whl": "BBB"}, want: `"python/2/b.whl"`},
		"pip with one too few":     {commit: pip(pinnedA + "-r dev.txt"), command: "pip install", had: files{"python/a.whl": "AAA"}, want: `lacks the package "b[x]==2.0", which "dev.txt"`},
		"pip with a constraint":    {commit: pip("-c dev.txt\n-r requirements.txt"), command: "pip install"},
		"pip with a marker":        {commit: pip("a==1.0 ; os_name == 'nt' \\\n --hash=sha256:AAA"), command: "pip install"},
		"pip with SHA-512":         {commit: pip("a==1.0 --hash=sha256:AAA --hash=sha512:AAAAAA"), command: "pip install", had: files{"python/a.whl": "BBB"}},
		"pip with an unknown file": {commit: pip("-r made.txt"), command: "pip install", had: files{"python/a.whl": "BBB"}},
		"pip with a file in LFS":   {commit: pip("version https://git-lfs.github.com/spec/v1\noid sha256:AAA\n"), command: "pip install", had: files{"python/a.whl": "BBB"}},

		"cargo":                  {commit: files{"Cargo.lock": cargoLock}, command: "cargo build", had: files{"cargo/r/a.crate": "AAA", "cargo/r/b.crate": "BBB", "cargo/config.toml": "CCC"}},
		"cargo without crates":   {commit: files{"Cargo.lock": cargoLock, ".cargo/config.toml": "[build]"}, command: "cargo build", want: without},
		"cargo with one too few": {commit: files{"Cargo.lock": cargoLock}, command: "cargo build", had: files{"cargo/r/a.crate": "AAA"}, want: `lacks the package "b"`},
		"cargo with another":     {commit: files{"Cargo.lock": cargoLock}, command: "cargo build", had: files{"cargo/r/a.crate": "CCC"}, want: "no lock file of the job pins"},
		"cargo unpacked":         {commit: files{"Cargo.lock": cargoLock}, command: "cargo build", had: files{"cargo/r/a/.cargo-checksum.json": "CCC"}},
		"cargo with vendor":      {commit: files{"x/Cargo.lock": cargoLock, ".cargo/config.toml": "directory = 'vendor'"}, lock: "x/Cargo.lock"},
		"cargo with no crate":    {commit: files{"Cargo.lock": "[[package]]\nname = \"own\"\n"}, command: "cargo build"},

		"npm":                   {commit: files{"package-lock.json": npmLock}, command: "npm ci", had: files{"npm/x": "CCC"}},
		"npm without packages":  {commit: files{"package-lock.json": npmLock}, command: "npm ci", want: without},
		"pnpm without packages": {commit: files{"pnpm-lock.yaml": "excludeLinksFromLockfile: false\nresolution: {integrity: sha512-x}"}, command: "pnpm install", want: without},
		"npm with an optional":  {commit: files{"package-lock.json": `{"a": {"integrity": "sha512-x", "optional": true}}`}, command: "npm ci"},
		"npm with a tarball":    {commit: files{"package-lock.json": `{"a": {"resolved": "file:a.tgz", "integrity": "sha512-x"}}`}, command: "npm ci"},

		"meson without its archive": {commit: files{"subprojects/a.wrap": wrap}, command: "meson setup b", want: without},
		"meson with another":        {commit: files{"subprojects/a.wrap": wrap}, command: "meson setup b", had: files{"project/subprojects/packagecache/a.tgz": "BBB"}, want: "no lock file of the job pins"},
		"meson with the subproject": {commit: files{"subprojects/a.wrap": wrap, "subprojects/a-1/a.c": ""}, command: "meson setup b"},
		"meson without a hash":      {commit: files{"subprojects/a.wrap": wrap + "patch_url = https://example.org/p.zip\n"}, command: "meson setup b"},
	} {
		had := files{}
		for file, sum := range c.had {
			had[file] = digests.Replace(sum)
		}
		err := PinsOf(commitOf(c.commit), strings.Fields(c.lock), strings.Fields(c.command), false).Compare(had)
		if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}

func FuzzPinsOf(f *testing.F) {
	for _, text := range []string{goSum, pinnedA + "-r ../x/lock", cargoLock, npmLock, wrap} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, tool := range All {
			name := strings.ReplaceAll(tool.Locks[0], "*", "a")
			if err := PinsOf(commitOf(files{name: text}), []string{name}, nil, false).Compare(nil); err != nil && !strings.Contains(err.Error(), without) {
				t.Errorf("%s: a step without packages can only lack them: %v", name, err)
			}
		}
	})
}
