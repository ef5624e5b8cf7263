//go:build linux

package commands_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"

	"gavel/cmd/gavel/commands"
	"gavel/cmd/gavel/help"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/longtest"
)

// A story is a shell script in testdata/stories. It prepares what examples take for granted, and runs them as their manuals
// have them. MANUAL is README or a command, such as 'gavel pool create'. A story has three commands of its own:
//
//	examples MANUAL [FROM [TO]]  runs the examples that the story has not named yet: all of them, or the first that
//	                             contains FROM, or those from there up to the first that contains TO
//	excuse MANUAL TEXT REASON    says why the example that contains TEXT does not run
//	instead TEXT VALUE           gives later examples VALUE for TEXT, such as a real id for 5f2c91aa
//
// Every command must end with status 0, also in a pipe. While the variable want is set, examples must end with that
// status. The words of the variable extra are added to each call of gavel.
type story []step

// step is a command of a story.
type step struct {
	text    string
	manual  string // empty for the story's own commands
	excused bool
}

// readmeName stands for README.md among the manuals.
const readmeName = "README"

// examplesByManual returns the examples of the README and of every command.
func examplesByManual(t *testing.T) map[string][]string {
	readme, err := os.ReadFile(filepath.Join(farmtest.Root(t), "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	all := map[string][]string{readmeName: readmeExamples(t, string(readme))}
	for _, c := range tree(commands.Root()) {
		all[c.CommandPath()] = help.Examples(manualOf(t, c))
	}
	return all
}

var (
	gavelSpan = regexp.MustCompile("`(gavel [^`]+)`")
	prompted  = regexp.MustCompile(`(?m)^\$ (.*)`)
)

// readmeExamples returns the commands of the code blocks, and those in the rows of tables. Of a block with prompts it
// returns only the typed lines.
func readmeExamples(t *testing.T, page string) (examples []string) {
	for i, text := range strings.Split(page, "\n```") {
		if i%2 == 0 {
			examples = append(examples, tableExamples(text)...)
			continue
		}
		_, block, _ := strings.Cut(text, "\n")
		if typed := prompted.FindAllStringSubmatch(block, -1); typed != nil {
			block = ""
			for _, m := range typed {
				block += m[1] + "\n"
			}
		}
		for _, s := range parse(t, block).Stmts {
			examples = append(examples, block[s.Pos().Offset():s.End().Offset()])
		}
	}
	return examples
}

// tableExamples leaves out the heads of tables.
func tableExamples(text string) (examples []string) {
	inBody := false
	for line := range strings.Lines(text) {
		inBody = strings.HasPrefix(line, "| ---") || inBody && strings.HasPrefix(line, "|")
		if !inBody {
			continue
		}
		for _, m := range gavelSpan.FindAllStringSubmatch(line, -1) {
			examples = append(examples, m[1])
		}
	}
	return examples
}

func parse(t *testing.T, script string) *syntax.File {
	t.Helper()
	file, err := syntax.NewParser().Parse(strings.NewReader(script), "")
	if err != nil {
		t.Fatalf("%v in:\n%s", err, script)
	}
	return file
}

// readStory puts the examples in the place of the commands that name them.
func readStory(t *testing.T, path string) (steps story) {
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	script, left := string(raw), examplesByManual(t)
	for _, s := range parse(t, script).Stmts {
		text := script[s.Pos().Offset():s.End().Offset()]
		verb, _, _ := strings.Cut(text, " ")
		if verb != "examples" && verb != "excuse" {
			steps = append(steps, step{text: text})
			continue
		}
		words, err := expand.Fields(nil, s.Cmd.(*syntax.CallExpr).Args...)
		if err != nil || verb == "excuse" && len(words) != 4 {
			t.Fatalf("%s: %s has wrong arguments (%v)", path, text, err)
		}
		manual, bounds := words[1], words[2:]
		if verb == "excuse" {
			bounds = bounds[:1]
		}
		from, to := choose(left[manual], bounds)
		if from < 0 || to <= from {
			t.Fatalf("%s: %s names no example", path, text)
		}
		for _, example := range left[manual][from:to] {
			steps = append(steps, step{text: example, manual: manual, excused: verb == "excuse"})
		}
		left[manual] = slices.Delete(left[manual], from, to)
	}
	return steps
}

// choose returns the range of examples that FROM and TO name.
func choose(examples, bounds []string) (from, to int) {
	if len(bounds) == 0 {
		return 0, len(examples)
	}
	with := func(text string) func(string) bool {
		return func(example string) bool { return strings.Contains(example, text) }
	}
	from = slices.IndexFunc(examples, with(bounds[0]))
	if from < 0 {
		return from, 0
	}
	return from, from + 1 + slices.IndexFunc(examples[from:], with(bounds[len(bounds)-1]))
}

// An example runs in a story, or a story says why it cannot. Only an example that needs a farm, of a command that is not
// on the first page, may be in no story. TestEveryExampleFitsTheCommands checks it all the same.
func TestEveryExampleIsAccountedFor(t *testing.T) {
	paths, err := filepath.Glob("testdata/stories/*.sh")
	if err != nil {
		t.Fatal(err)
	}
	var steps story
	for _, path := range paths {
		steps = append(steps, readStory(t, path)...)
	}
	root, firstPage := commands.Root(), printed(t, "gavel --help")
	var run, excused, parsed int
	for manual, examples := range examplesByManual(t) {
		name := strings.TrimPrefix(manual, "gavel ")
		prominent := manual == readmeName || manual == "gavel" || strings.Contains(firstPage, "\n  "+name+"  ")
		for _, example := range examples {
			switch {
			case slices.Contains(steps, step{text: example, manual: manual}):
				run++
			case slices.Contains(steps, step{text: example, manual: manual, excused: true}):
				excused++
			case !prominent && needsFarm(t, root, example):
				parsed++
			default:
				t.Errorf("no story in testdata/stories runs or excuses this example of %s:\n%s", manual, example)
			}
		}
	}
	t.Logf("%d examples run, %d are excused, and %d need a farm and are only parsed", run, excused, parsed)
}

// alsoWithoutFarm matches the manual of a command that has --farm, and works without one too.
var alsoWithoutFarm = regexp.MustCompile(`(needs?|asks?)\s+no\s+farm|offline|--local\b`)

// needsFarm reports whether an example calls a command that always talks to a farm, or is given one.
func needsFarm(t *testing.T, root *cobra.Command, example string) bool {
	calls, err := callsIn(example)
	if err != nil {
		t.Fatal(err)
	}
	return slices.ContainsFunc(calls, func(args []string) bool {
		c, _, _ := root.Find(args) // TestEveryExampleFitsTheCommands reports an unknown command
		return slices.Contains(args, "--farm") || c.Flag("farm") != nil && !alsoWithoutFarm.MatchString(c.Long)
	})
}

func TestReadmeFitsTheCommands(t *testing.T) {
	for _, example := range examplesByManual(t)[readmeName] {
		if err := checkExample(example); err != nil {
			t.Errorf("%v:\n%s", err, example)
		}
	}
}

func TestExamplesWithoutFarmRun(t *testing.T) {
	longtest.Slow(t)
	tell(t, "testdata/stories/nofarm.sh")
}
