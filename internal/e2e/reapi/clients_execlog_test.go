package reapi

import (
	"encoding/json"
	"errors"
	"io"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// loggedCommand is an action of Bazel's execution log. The log is the oracle of TestBzlmod: Bazel writes it where it starts
// commands, so it depends neither on the graph nor on the events, from which the gate takes its knowledge.
type loggedCommand struct {
	Mnemonic      string
	TargetLabel   string
	Runner        string
	ListedOutputs []string
}

func (c loggedCommand) isTest() bool { return c.Mnemonic == "TestRunner" }

func (c loggedCommand) ranLocally() bool { return !strings.HasPrefix(c.Runner, "remote") }

// isKnownCopy reports whether BAZEL.md lets the command run locally.
func (c loggedCommand) isKnownCopy() bool {
	return c.Mnemonic == "CopyFile" || c.Mnemonic == "CopyDirectory"
}

func (c loggedCommand) String() string {
	return c.Mnemonic + " of " + c.TargetLabel + " for " + c.ListedOutputs[0]
}

// makes reports whether a path is an output of the command, or lies in one.
func (c loggedCommand) makes(name string) bool {
	return slices.ContainsFunc(c.ListedOutputs, func(output string) bool { return name == output || strings.HasPrefix(name, output+"/") })
}

var outputPath = regexp.MustCompile(`bazel-out/[^\s:,]+`)

// isNamedIn reports whether a line of the gate has the command's target and one of its outputs. A test needs only its target.
func (c loggedCommand) isNamedIn(line string) bool {
	isTarget := func(word string) bool {
		return strings.TrimLeft(strings.TrimRight(word, ",.:"), "@") == strings.TrimLeft(c.TargetLabel, "@")
	}
	if !slices.ContainsFunc(strings.Fields(line), isTarget) {
		return false
	}
	if c.isTest() {
		return strings.Contains(line, "the test ")
	}
	return c.makes(outputPath.FindString(line))
}

// readExecutionLog reads the file of --execution_log_json_file. Bazel runs a second command for a test that has written no
// test.xml. That command belongs to the same action, so it is left out.
func readExecutionLog(t *testing.T, name string) (commands []loggedCommand) {
	t.Helper()
	file := must(os.Open(name))(t)
	defer file.Close()
	log := json.NewDecoder(file)
	for {
		var c loggedCommand
		err := log.Decode(&c)
		if errors.Is(err, io.EOF) {
			return commands
		}
		if err != nil || len(c.ListedOutputs) == 0 {
			t.Fatalf("the execution log has a command without outputs: %+v (%v)", c, err)
		}
		writesXML := c.isTest() && len(c.ListedOutputs) == 1 && path.Base(c.ListedOutputs[0]) == "test.xml"
		if !writesXML {
			commands = append(commands, c)
		}
	}
}

// byMnemonic groups commands by their kind.
func byMnemonic(commands []loggedCommand) map[string][]loggedCommand {
	kinds := map[string][]loggedCommand{}
	for _, c := range commands {
		kinds[c.Mnemonic] = append(kinds[c.Mnemonic], c)
	}
	return kinds
}
