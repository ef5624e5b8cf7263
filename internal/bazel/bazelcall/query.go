package bazelcall

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"gavel/api/client"
	"gavel/internal/base/lazyregexp"
	"gavel/internal/bazel/resultcheck"
)

// Made is all that a build has made. Its Run is complete, unlike that of the events alone.
type Made struct {
	*Events
	// Graph is the output of bazel aquery for the targets and all their dependencies.
	Graph []byte

	graph  *resultcheck.Graph
	hidden []client.BazelOutput
}

// Inspect asks Bazel for the parts of a build that its events lack.
func (b *Bazel) Inspect(ctx context.Context, e *Events) (*Made, error) {
	if listener := lastValue(e.options, "experimental_action_listener"); listener != "" {
		return nil, fmt.Errorf("the graph lacks the extra actions of %s: build without --experimental_action_listener", listener)
	}
	made := &Made{Events: e}
	scope := graphScope{targets: e.Targets}
	if err := b.queryGraph(ctx, made, scope); err != nil {
		return nil, err
	}
	var err error
	if made.hidden, err = b.hiddenOutputs(ctx, e); err != nil {
		return nil, err
	}
	made.Run.Outputs = append(made.Run.Outputs, made.hidden...)
	for scope.widen(made.graph.MissingPackages(&made.Run)) {
		if err := b.queryGraph(ctx, made, scope); err != nil {
			return nil, err
		}
	}
	return made, b.queryTexts(ctx, made, scope)
}

// graphScope is the part of the workspace that a query covers: the build's targets, and the packages with the tools of its aspects.
type graphScope struct{ targets, packages []string }

// widen adds packages to the scope, and reports whether one is new.
func (s *graphScope) widen(packages []string) bool {
	known := len(s.packages)
	s.packages = slices.Compact(slices.Sorted(slices.Values(slices.Concat(s.packages, packages))))
	return len(s.packages) > known
}

// query is a call of bazel aquery or cquery.
type query struct {
	command    string
	flags      []string
	universe   []string // the targets to analyse, if they are not those of the expression
	expression []string // Bazel joins these words, and the system limits the length of each
}

// wholeGraph are the flags that make aquery leave nothing out, whatever the rc files say for other queries.
var wholeGraph = []string{"--output=proto", "--implicit_deps", "--tool_deps", "--include_aspects", "--include_commandline", "--include_artifacts"}

// query returns the query for all actions of the scope. Within the universe of the build's targets, a package stands only for
// the targets that the build uses, in the configurations in which it uses them.
func (s graphScope) query(isOld bool) query {
	q := query{command: "aquery", flags: slices.Clone(wholeGraph)}
	patterns := slices.Clone(s.targets)
	for _, pkg := range s.packages {
		if isOld {
			pkg = strings.Replace(pkg, "@@", "@", 1)
		}
		patterns = append(patterns, pkg+":all")
		q.universe = s.targets
	}
	q.expression = slices.Concat([]string{"deps("}, setOf(patterns), []string{")"})
	return q
}

func setOf(labels []string) []string {
	words := []string{"set("}
	for _, label := range labels {
		words = append(words, quoted(label))
	}
	return append(words, ")")
}

func (b *Bazel) queryGraph(ctx context.Context, made *Made, scope graphScope) (err error) {
	if made.Graph, err = b.ask(ctx, made.Events, scope.query(b.isOld)); err != nil {
		return err
	}
	made.graph, err = resultcheck.ReadRunGraph(bytes.NewReader(made.Graph))
	return err
}

// queryTexts asks for the contents of the files that Bazel has written itself.
func (b *Bazel) queryTexts(ctx context.Context, made *Made, scope graphScope) error {
	wanted := made.graph.WantedTexts(&made.Run)
	if b.isOld || len(wanted) == 0 {
		return nil
	}
	q := scope.query(b.isOld)
	q.flags = append(q.flags, "--include_file_write_contents")
	q.expression = slices.Concat([]string{"outputs(" + quoted(pathsPattern(wanted)) + ","}, q.expression, []string{")"})
	printed, err := b.ask(ctx, made.Events, q)
	if err != nil {
		return err
	}
	made.Run.Texts, err = resultcheck.ReadTexts(bytes.NewReader(printed))
	return err
}

// unspellable matches the characters that a query cannot quote, or that Bazel may hold in another encoding.
var unspellable = lazyregexp.New(`["'[:^ascii:]]+`)

// pathsPattern returns a regular expression for some paths. It has each directory once, because Bazel tries it on every action.
func pathsPattern(paths []string) string {
	below := map[string][]string{}
	var choices []string
	for _, name := range paths {
		if dir, rest, found := strings.Cut(name, "/"); found {
			below[dir] = append(below[dir], rest)
		} else {
			choices = append(choices, namePattern(name))
		}
	}
	for _, dir := range slices.Sorted(maps.Keys(below)) {
		choices = append(choices, namePattern(dir)+"/"+pathsPattern(below[dir]))
	}
	return "(?:" + strings.Join(choices, "|") + ")"
}

func namePattern(name string) string {
	return unspellable.ReplaceAllString(regexp.QuoteMeta(name), "[^/]+")
}

// ask runs a query with the options of the build, and returns its output.
func (b *Bazel) ask(ctx context.Context, e *Events, q query) ([]byte, error) {
	options, err := b.missingFromWrapper(ctx, e, q.command)
	if err != nil {
		return nil, err
	}
	if q.universe != nil { // the list may be too long for a command line
		options = append(options, "--universe_scope="+strings.Join(q.universe, ","))
	}
	args, err := b.likeTheBuild(e, q.command, options...)
	if err != nil {
		return nil, err
	}
	args = append(args, q.flags...)
	file := filepath.Join(b.Dir, "query")
	if err := os.WriteFile(file, []byte(strings.Join(q.expression, "\n")), 0o600); err != nil {
		return nil, err
	}
	var printed, said bytes.Buffer
	var status int
	if !b.isOld {
		status, err = call(ctx, b.Program, append(args, "--query_file="+file), nil, &printed, &said)
		b.isOld = status == ExitCommandLine && !b.hasAnswered
	}
	if b.isOld && err == nil {
		printed.Reset()
		said.Reset()
		status, err = call(ctx, b.Program, slices.Concat(args, []string{"--"}, q.expression), nil, &printed, &said)
	}
	if err == nil && status != 0 {
		_, _ = b.Stderr.Write(said.Bytes()) // the error follows there too
		err = fmt.Errorf("bazel %s ended with status %d", q.command, status)
	}
	b.hasAnswered = true
	return printed.Bytes(), err
}

// quoted quotes a label for a Bazel query. The query language has no escapes, so it uses single quotes if the label
// contains a double quote.
func quoted(label string) string {
	if strings.Contains(label, `"`) {
		return "'" + label + "'"
	}
	return `"` + label + `"`
}
