package sandboxtest

import (
	"hash/fnv"
	"maps"
	"slices"
	"strings"
	"testing"

	"gavel/internal/testkit/longtest"
	"gavel/sandbox"
)

// anewTree has outputs of an earlier build among the inputs.
var anewTree = map[string]input{
	"d/out": {content: "old\n"}, "d/empty": {}, "d/in": {content: "old\n"}, "d/link": {link: "in"}, "d/x": {content: "x", mode: 0o755},
	"d/lib/a": {content: "a\n"}, "d/lib/b": {content: "b\n"}, "d/lib/sub/c": {content: "c\n"}, "d/none/": {}, "d/full/y": {content: "y\n"}, "d/in-dir/a": {content: "a\n"},
}

// anewCases say what a command does and which outputs then count as made. All runners must
// agree in every environment, because a worker loses its stake if its result differs.
var anewCases = map[string]struct {
	script  string
	outputs []string
	missing []string // they exist untouched, unless gone is set
	want    string   // listing of OutputDir, without directories that only lead to outputs
	gone    bool     // the missing outputs do not exist any more
}{
	"nothing":                {script: "cat out lib/* lib/sub/* >/dev/null; ls -lR >/dev/null; ./x 2>/dev/null; true", outputs: []string{"out", "link", "lib", "none", "x"}, missing: []string{"out", "link", "lib", "none", "x"}},
	"opened for writing":     {script: ": >>out; : >>lib/a; exec 5<>lib/b", outputs: []string{"out", "lib"}, missing: []string{"out", "lib"}},
	"appended":               {script: "echo more >>out", outputs: []string{"out"}, want: "-rw-r--r-- out \"old\\nmore\\n\"\n"},
	"same bytes in place":    {script: "echo old >out", outputs: []string{"out"}, want: "-rw-r--r-- out \"old\\n\"\n"},
	"same bytes, old times":  {script: "touch -r out $TMPDIR/t; echo old >out; touch -r $TMPDIR/t out", outputs: []string{"out"}, want: "-rw-r--r-- out \"old\\n\"\n"},
	"emptied when empty":     {script: ": >empty", outputs: []string{"empty"}, want: "-rw-r--r-- empty \"\"\n"},
	"replaced":               {script: "cp -p out new; mv new out", outputs: []string{"out"}, want: "-rw-r--r-- out \"old\\n\"\n"},
	"removed and made":       {script: "rm out; echo old >out", outputs: []string{"out"}, want: "-rw-r--r-- out \"old\\n\"\n"},
	"renamed onto":           {script: "mv in out", outputs: []string{"out"}, want: "-rw-r--r-- out \"old\\n\"\n"},
	"linked onto":            {script: "ln -f in out", outputs: []string{"out"}, want: "-rw-r--r-- out \"old\\n\"\n"},
	"touched":                {script: "touch out", outputs: []string{"out"}, want: "-rw-r--r-- out \"old\\n\"\n"},
	"made executable":        {script: "chmod +x out", outputs: []string{"out"}, want: "-rwxr-xr-x out \"old\\n\"\n"},
	"link made again":        {script: "ln -sf in link", outputs: []string{"link"}, want: "Lrwxrwxrwx link in\n"},
	"removed":                {script: "rm -r out lib", outputs: []string{"out", "lib"}, missing: []string{"out", "lib"}, gone: true},
	"one file of three":      {script: "echo new >lib/a", outputs: []string{"lib"}, want: "drwxr-xr-x lib\n-rw-r--r-- lib/a \"new\\n\"\n"},
	"a file deep inside":     {script: "echo c >lib/sub/c", outputs: []string{"lib"}, want: "drwxr-xr-x lib\ndrwxr-xr-x lib/sub\n-rw-r--r-- lib/sub/c \"c\\n\"\n"},
	"a file beside":          {script: "echo new >lib/sub/new", outputs: []string{"lib", "lib/b"}, missing: []string{"lib/b"}, want: "drwxr-xr-x lib\ndrwxr-xr-x lib/sub\n-rw-r--r-- lib/sub/new \"new\\n\"\n"},
	"one that came and went": {script: "echo new >lib/t; rm lib/t; touch lib", outputs: []string{"lib"}, missing: []string{"lib"}},
	"directory made again":   {script: "rm -r lib full; mkdir lib full; echo a >lib/a", outputs: []string{"lib", "full"}, want: "drwxr-xr-x full\ndrwxr-xr-x lib\n-rw-r--r-- lib/a \"a\\n\"\n"},
	"directory moved there":  {script: "rm -r lib; mv in-dir lib", outputs: []string{"lib"}, want: "drwxr-xr-x lib\n-rw-r--r-- lib/a \"a\\n\"\n"},
	"directory moved away and back": {script: "mv lib away; mv away lib; mv full f; mv f full; echo y >full/y", outputs: []string{"lib", "full"}, missing: []string{"lib"},
		want: "drwxr-xr-x full\n-rw-r--r-- full/y \"y\\n\"\n"},
	"something new": {script: "echo new >new; mkdir newdir", outputs: []string{"new", "newdir"}, want: "-rw-r--r-- new \"new\\n\"\ndrwxr-xr-x newdir\n"},
}

// some returns one element of all for a case, another one for other seeds, or all if tests run
// completely.
func some(t *testing.T, name string, all []string) []string {
	if longtest.Whole() {
		return all
	}
	of := fnv.New64a()
	_, _ = of.Write([]byte(name)) // never fails
	return []string{all[(of.Sum64()+longtest.Seed(t))%uint64(len(all))]}
}

// anew checks which outputs count as made if they exist among the inputs.
func anew(t *testing.T, h *harness) {
	environments := map[string]sandbox.Variation{"usual": {}, "copied": {CopiedInputs: true}}
	if len(h.CannotVary) == 0 {
		environments["varied"] = sandbox.Variation{WorkRoot: "/build/v3/tree", UID: 1234, Umask: 0o027, ReverseOrder: true, Clock: &sandbox.Clock{StartSeconds: variedStart, StepSeconds: 3600}}
	}
	kinds := slices.Sorted(maps.Keys(environments))
	for name, c := range anewCases {
		for _, kind := range some(t, name, kinds) {
			v := environments[kind]
			t.Run(name+", "+kind, func(t *testing.T) {
				s := h.spec(t, c.script, anewTree)
				s.WorkDir, s.Outputs, s.Anew, s.Variation = "d", c.outputs, true, v
				before := listing(t, s.InputDir)
				o := h.run(t, s)
				status := sandbox.Exited
				if len(c.missing) > 0 {
					status = sandbox.MissingOutput
				}
				o.want(t, status, 0)
				untouched := c.missing
				if c.gone {
					untouched = nil
				}
				if !slices.Equal(o.Missing, c.missing) || !slices.Equal(o.Untouched, untouched) {
					t.Errorf("missing %q, of them untouched %q; want %q", o.Missing, o.Untouched, c.missing)
				}
				if got := listing(t, o.out); got != c.want {
					t.Errorf("outputs are\n%swant\n%s", got, c.want)
				}
				if after := listing(t, s.InputDir); after != before {
					t.Errorf("the input tree was\n%sand is\n%s", before, after)
				}
			})
		}
	}
	t.Run("left out", func(t *testing.T) {
		s := h.spec(t, "echo new >lib/a", anewTree)
		s.WorkDir, s.Outputs, s.Anew = "d", []string{"lib"}, true
		if o := h.run(t, s); len(o.LeftOut) != 1 || o.LeftOut[0].Output != "lib" || o.LeftOut[0].Files != 2 || !strings.HasPrefix(o.LeftOut[0].One, "lib/") {
			t.Errorf("left out %+v", o.LeftOut)
		}
	})
	t.Run("not asked for", func(t *testing.T) { // the same as in earlier releases
		s := h.spec(t, "true", anewTree)
		s.WorkDir, s.Outputs = "d", []string{"out", "lib/sub"}
		o := h.run(t, s)
		o.want(t, sandbox.Exited, 0)
		if got, want := listing(t, o.out), "drwxr-xr-x lib\ndrwxr-xr-x lib/sub\n-rw-r--r-- lib/sub/c \"c\\n\"\n-rw-r--r-- out \"old\\n\"\n"; got != want {
			t.Errorf("outputs are\n%s", got)
		}
	})
	t.Run("what the command sees", func(t *testing.T) {
		s := h.spec(t, "find . | while read f; do stat -c '%n %F %a %u %g %Y' $f; done; cat out lib/*", anewTree)
		s.WorkDir = "d"
		plain := h.run(t, s)
		s.Outputs, s.Anew, s.OutputDir = []string{"out", "lib", "link", "full/y"}, true, t.TempDir()
		if o := h.run(t, s); o.log != plain.log {
			t.Errorf("it sees\n%s\nand without outputs\n%s", o.log, plain.log)
		}
	})
	t.Run("room", func(t *testing.T) { // the old files take nothing of the command's own disk limit
		tree := map[string]input{"old": {content: strings.Repeat("x", 12<<20)}}
		s := h.spec(t, "head -c 12000000 /dev/zero >new && echo more >>old", tree)
		s.Outputs, s.Anew, s.Limits.DiskBytes = []string{"old"}, true, 16<<20
		h.run(t, s).want(t, sandbox.Exited, 0)
	})
}
