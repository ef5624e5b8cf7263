//go:build linux

package commands_test

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"

	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/commands"
	"gavel/cmd/gavel/help"
)

func TestExamplesAreWholeCommands(t *testing.T) {
	want := []string{
		"  gavel a  # it's first\n           # and goes on",
		"  gavel b \\\n      --flag",
		"  id=$(gavel c)",
		"  echo '{\n    }' |\n    gavel d -",
		"  bazel e &&\n    gavel f",
	}
	manual := "gavel does this.\n\n" + strings.Join(want, "\n") + "\n\n  --flag  as gavel g has it\n  bazel   a row in a list of commands\n  2. gavel h\n"
	if got := help.Examples(manual); !slices.Equal(got, append(want, "  gavel h")) {
		t.Errorf("got %q", got)
	}
}

// manualOf returns all text that a command's help has of its own.
func manualOf(t *testing.T, c *cobra.Command) string {
	if !c.HasParent() {
		return printed(t, "gavel --help") + "\n" + c.Long
	}
	return c.Long + "\n" + c.Example
}

// unseen matches a line that calls gavel as a shell does. Outside of an example no test would see it.
var unseen = regexp.MustCompile(`(?m)^[ \t]+(\$ |.*(\| |&& |\$\(| -- ))?gavel .*`)

func TestEveryExampleFitsTheCommands(t *testing.T) {
	count := 0
	for _, c := range tree(commands.Root()) {
		prose := manualOf(t, c)
		for _, example := range help.Examples(prose) {
			count++
			prose = strings.Replace(prose, strings.TrimSpace(example), "", 1)
			if err := checkExample(example); err != nil {
				t.Errorf("%s --help: %v:\n%s", c.CommandPath(), err, example)
			}
			if cli.Fit(example, cli.UsualColumns) != example {
				t.Errorf("%s --help breaks a line of this example, so nobody can copy it:\n%s", c.CommandPath(), example)
			}
		}
		for _, line := range unseen.FindAllString(prose, -1) {
			t.Errorf("%s --help: helptext.Examples does not find this example: %s", c.CommandPath(), line)
		}
		c.LocalFlags().VisitAll(func(f *pflag.Flag) { prose += "\n" + f.Usage + "." })
		if err := checkProse(prose); err != nil {
			t.Errorf("%s --help: %v", c.CommandPath(), err)
		}
	}
	if count < 300 {
		t.Errorf("only %d examples were found", count)
	}
}

func TestWrongExamplesAreFound(t *testing.T) {
	for example, says := range map[string]string{
		"gavel nothing":                           "unknown command",
		"gavel pool nothing":                      "too many",
		"gavel logs --nothing 5f2c91aa":           "unknown flag",
		"gavel logs --tail many 5f2c91aa":         "invalid argument",
		"gavel lease bid --price much":            "invalid argument",
		"gavel logs":                              "BUILD or JOB is missing",
		"gavel logs 5f2c91aa   its last lines":    "too many",
		"gavel logs '5f2c91aa":                    "closing quote",
		"id=$(gavel logs)":                        "BUILD or JOB is missing",
		"true && echo | gavel logs":               "BUILD or JOB is missing",
		"kubectl exec POD -- gavel doctor more":   "too many",
		"gavel backup f --check --with-admin-key": "none of the others",
		"gavel manuals dir":                       "is not listed",
	} {
		if err := checkExample(example); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: got %v, want %q", example, err, says)
		}
	}
	if checkProse("See gavel pool\nlist --nothing for more.") == nil {
		t.Error("a wrong flag in a sentence is accepted")
	}
}

// checkExample checks each call of gavel in an example, and runs none.
func checkExample(example string) error {
	calls, err := callsIn(example)
	for _, args := range calls {
		err = errors.Join(err, checkCall(args))
	}
	return err
}

// callsIn returns the arguments of each call of gavel, as a shell splits them. Each substitution gives one word.
func callsIn(example string) (calls [][]string, err error) {
	file, err := syntax.NewParser().Parse(strings.NewReader(example), "")
	if err != nil {
		return nil, err
	}
	shell := &expand.Config{
		Env: expand.FuncEnviron(func(name string) string {
			if name == "IFS" {
				return ""
			}
			return "value"
		}),
		CmdSubst: func(w io.Writer, _ *syntax.CmdSubst) error {
			_, err := io.WriteString(w, "value")
			return err
		},
		ProcSubst: func(*syntax.ProcSubst) (string, error) { return "pipe", nil },
	}
	for node := range syntax.Preorder(file) {
		call, ok := node.(*syntax.CallExpr)
		if !ok {
			continue
		}
		words, err := expand.Fields(shell, call.Args...)
		if err != nil {
			return nil, err
		}
		if at := slices.Index(words, "gavel"); at >= 0 { // another program may start it
			calls = append(calls, words[at+1:])
		}
	}
	return calls, nil
}

// checkCall does what cobra does before it runs a command.
func checkCall(args []string) error {
	c, rest, err := commands.Root().Find(args) // a new tree, because flags keep their values
	if err != nil {
		return err
	}
	if !isListedCommand(c) && c.Name() != "help" {
		return fmt.Errorf("%s is not listed", c.CommandPath())
	}
	c.InitDefaultHelpFlag()
	if err := c.ParseFlags(rest); err != nil {
		return err
	}
	c.Flags().Visit(func(f *pflag.Flag) {
		if f.Hidden {
			err = fmt.Errorf("--%s is not listed", f.Name)
		}
	})
	return errors.Join(err, c.ValidateArgs(c.Flags().Args()), c.ValidateRequiredFlags(), c.ValidateFlagGroups())
}

// mention matches gavel with words and a flag in a sentence.
var mention = regexp.MustCompile(`\bgavel((?: [a-z][a-z-]*)+) --([a-z][a-z-]*)`)

// checkProse checks the flags that sentences give to a command, as in "see gavel verify --source".
func checkProse(prose string) (err error) {
	root := commands.Root()
	prose = strings.ReplaceAll(prose, "\n  --", ". --") // the next row of a table begins another sentence
	for _, m := range mention.FindAllStringSubmatch(strings.Join(strings.Fields(prose), " "), -1) {
		c, rest, _ := root.Find(strings.Fields(m[1]))
		if len(rest) > 0 {
			continue // the sentence went on after the command
		}
		c.InitDefaultHelpFlag()
		if f := c.Flag(m[2]); f == nil || f.Hidden {
			err = errors.Join(err, fmt.Errorf("%s has no flag --%s", c.CommandPath(), m[2]))
		}
	}
	return err
}
