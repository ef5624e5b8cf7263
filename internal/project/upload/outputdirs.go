package upload

import (
	"cmp"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"gavel/cas/tree"
	"gavel/internal/base/lazyregexp"
	"gavel/sandbox"
)

// addOutputDirs adds the parent directories of the declared outputs to the inputs, because compilers and linkers do not
// create missing directories. As inputs, they are the same for every worker and for every rebuild.
//
// It skips a directory that the command seems to create itself. Otherwise mkdir would fail, a copy would go into the
// directory, or a script would skip its configure step because the build directory exists.
func (o *Inputs) addOutputDirs(entries []tree.Entry) (all []tree.Entry, added []string) {
	there := map[string]bool{}
	for _, e := range entries {
		there[e.Path] = e.Type == tree.Dir
	}
	all = slices.Clone(entries)
	var made *madeDirs
	for _, out := range o.Action.Declared() {
		dir := path.Dir(path.Join(o.Action.WorkDir, out))
		if dir == "." {
			continue
		}
		names := strings.Split(dir, "/")
		for i := range names {
			p := strings.Join(names[:i+1], "/")
			isDir, exists := there[p]
			if exists && isDir {
				continue
			}
			if made == nil {
				made = o.madeDirs()
			}
			if exists || made.some || made.named[p] {
				break // a file or link is in the way, or the command makes it
			}
			there[p] = true
			all, added = append(all, tree.Entry{Path: p, Type: tree.Dir}), append(added, p)
		}
	}
	slices.SortFunc(all, func(a, b tree.Entry) int { return cmp.Compare(a.Path, b.Path) })
	return all, added
}

// These limits apply when scripts are read to see which directories a command makes.
const (
	maxScriptBytes = 64 << 10 // of each
	maxScripts     = 100
	maxScriptNames = 20_000 // words that are looked up as names of files
)

// madeDirs collects the directories that a command creates, as far as the text of the command and of its scripts shows.
type madeDirs struct {
	order *Inputs
	named map[string]bool
	some  bool // the command makes a directory whose name is in a variable

	seen  map[string]bool // files that were read
	words int
}

// madeDirs finds the directories that the command creates. It reads the command, the scripts that it names, and the
// scripts that those name.
func (o *Inputs) madeDirs() *madeDirs {
	m := &madeDirs{order: o, named: map[string]bool{}, seen: map[string]bool{}}
	m.scanText("", strings.Join(o.Action.Argv, " "))
	for _, arg := range o.Action.Argv {
		m.scanText("", arg)
	}
	m.scanFile("", "package.json") // npm and similar tools run the commands in it
	if slices.ContainsFunc(o.Action.Argv, func(arg string) bool { return strings.Contains(arg, "make") }) {
		m.makefiles("")
	}
	return m
}

func (m *madeDirs) makefiles(dir string) {
	for _, name := range []string{"GNUmakefile", "makefile", "Makefile"} {
		m.scanFile(dir, name)
	}
}

// scriptEndings lists the file name extensions of the languages in which build scripts are written.
var scriptEndings = []string{"", ".sh", ".bash", ".mk", ".py", ".js", ".mjs", ".cjs", ".ts", ".pl", ".rb", ".cmake", ".json"}

// scanFile scans the script `name`, which runs in the directory `from`, for the directories that it creates.
func (m *madeDirs) scanFile(from, name string) {
	p := path.Join(from, name)
	if len(m.seen) >= maxScripts || m.seen[p] || !filepath.IsLocal(p) || len(p) > 255 || !slices.Contains(scriptEndings, path.Ext(name)) {
		return
	}
	at := filepath.Join(m.order.Dir, m.order.Action.WorkDir, filepath.FromSlash(p))
	info, err := os.Stat(at)
	if err != nil {
		return
	}
	if info.IsDir() { // make -C
		m.seen[p] = true
		if p != "." {
			m.makefiles(p)
		}
		return
	}
	if !info.Mode().IsRegular() || !m.order.Scope.has(p, false) {
		return
	}
	m.seen[p] = true
	f, err := os.Open(at)
	if err != nil {
		return
	}
	defer f.Close()
	text, _ := io.ReadAll(io.LimitReader(f, maxScriptBytes)) // a file that cannot be read names no directory
	if !slices.Contains(text, 0) {
		m.scanText(from, string(text))
	}
}

// scanText records the directories that a script's text creates when it runs in the directory `from`. It also scans the
// scripts that the text names.
func (m *madeDirs) scanText(from, text string) {
	for _, dir := range madeBy(text) {
		if strings.ContainsAny(dir, "$%{*?<") {
			m.some = true
			continue
		}
		for p := path.Join(m.order.Action.WorkDir, from, dir); p != "." && p != "/"; p = path.Dir(p) {
			m.named[p] = true // with all above it, as mkdir -p does
		}
	}
	for _, word := range strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(" \t\r\n;&|()`'\"=,:", r) }) {
		if m.words++; m.words > maxScriptNames || m.some {
			return
		}
		m.scanFile(from, word)
	}
}

// madeInCode matches calls that create a directory, such as os.mkdir("dist"), fs.mkdirSync('dist') and
// Path("dist").mkdir().
var madeInCode = lazyregexp.New(`(?:(?:mkdir(?:Sync)?|makedirs)\(\s*['"]([^'"\n]+)['"]|\(\s*['"]([^'"\n]+)['"]\s*\)\.mkdir\()`)

// madeBy lists the directories that a script makes itself, with mkdir, or by copying, moving
// or linking something to a new name.
func madeBy(text string) (dirs []string) {
	for _, m := range madeInCode.FindAllStringSubmatch(text, -1) {
		dirs = append(dirs, path.Clean(m[1]+m[2]))
	}
	for _, command := range strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune("\n;&|()`", r) }) {
		words := strings.Fields(command)
		at := slices.IndexFunc(words, func(w string) bool {
			return slices.Contains([]string{"mkdir", "cp", "mv", "ln", "install"}, path.Base(strings.TrimLeft(w, "@-+'\"")))
		})
		if at < 0 {
			continue
		}
		tool := path.Base(strings.Trim(words[at], `@-+'"`))
		var options string
		var names []string
		for _, w := range words[at+1:] {
			if w = strings.Trim(w, `'"`); strings.HasPrefix(w, "-") {
				options += w
			} else {
				names = append(names, w)
			}
		}
		switch {
		case tool == "mkdir", tool == "install" && strings.Contains(options, "d"):
		case tool == "install", len(names) < 2 || strings.HasSuffix(names[len(names)-1], "/"): // it must be there
			continue
		default:
			names = names[len(names)-1:]
			if tool != "cp" && strings.Contains(names[0], "$") || tool == "cp" && !strings.ContainsAny(options, "rRa") {
				continue // probably a file
			}
		}
		for _, name := range names {
			dirs = append(dirs, path.Clean(strings.TrimPrefix(name, sandbox.WorkRoot+"/")))
		}
	}
	return dirs
}
