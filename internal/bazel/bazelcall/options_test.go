package bazelcall

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"gavel/internal/bazel/resultcheck"
)

// eventsWith returns the events of a build whose rc file has some lines, and whose options are given as Bazel prints them.
func eventsWith(rc []string, combined ...string) *Events {
	e := new(Events)
	for _, line := range rc {
		words := strings.Fields(line)
		for _, word := range words[1:] {
			e.original = append(e.original, option{OptionName: "default_override", OptionValue: "1:" + words[0] + "=" + word})
		}
	}
	for _, form := range combined {
		name, value, _ := strings.Cut(strings.Replace(strings.TrimLeft(form, "-"), " ", "=", 1), "=")
		e.options = append(e.options, option{CombinedForm: form, OptionName: name, OptionValue: value})
	}
	e.original = append(e.original, e.options...)
	return e
}

func TestALaterCallHasTheBuildsOptions(t *testing.T) {
	const replaced = "--nosystem_rc --noworkspace_rc --nohome_rc --bazelrc=DIR/private.bazelrc "
	for name, c := range map[string]struct {
		line, command   string
		rc, options     []string
		args, privateRC string
	}{
		"a secret stays in its file": {
			line: "build //:app", command: "aquery", rc: []string{"build --remote_header=key=secret"}, options: []string{"--remote_header=key=secret"},
			args: "aquery",
		},
		"a list keeps its spelling": {
			line: "build -c opt //:app --//:tags=a,b --platforms //:app -- -//:x", command: "aquery",
			options: []string{"-c opt", "--//:tags=[a, b]", "--platforms //:app"}, args: "aquery -c opt --//:tags=a,b --platforms //:app",
		},
		"the lines for test follow": {
			line: "test --config=ci --verbose_test_summary //...", command: "aquery",
			rc:   []string{"test:ci --test_env PASSWORD=a#b", "build --copt=-g", "test --noverbose_test_summary"},
			args: "--bazelrc=DIR/private.bazelrc aquery --config=ci", privateRC: `aquery:ci --test_env PASSWORD=a\#b | aquery`,
		},
		"cquery must not read the lines for test": {
			line: "build //:app", command: "cquery", rc: []string{"build --copt=-g", "test -c dbg", "common --enable_bzlmod"},
			args: replaced + "cquery", privateRC: "common --enable_bzlmod | build --copt=-g",
		},
		"a line has targets": {
			line: "build --config=all", command: "aquery", rc: []string{"build:all -k -- //... -//slow"},
			args: replaced + "aquery --config=all", privateRC: "build:all -k",
		},
		"run has arguments of its own": {
			line: "run --script_path s -k //:app one -- --two", command: "aquery", options: []string{"--script_path s"}, args: "aquery -k",
		},
		"a filter would hide the answer": {
			line: "run --ui_event_filters=-stdout //:app", command: "aquery", rc: []string{"common --ui_event_filters=-stdout -k"},
			args: replaced + "aquery", privateRC: "common -k",
		},
		"side effects happen once": {
			line: "build //:app", command: "aquery", options: []string{"--bes_backend=x", "--profile=p", "--target_pattern_file=t"},
			args: "aquery --bes_backend= --profile=DIR/profile --target_pattern_file=",
		},
	} {
		words := strings.Fields(c.line)
		b := &Bazel{Line: Line{Command: words[0], Rest: words[1:]}, Dir: t.TempDir()}
		args, err := b.likeTheBuild(eventsWith(c.rc, c.options...), c.command)
		if got := strings.ReplaceAll(filepath.ToSlash(strings.Join(args, " ")), filepath.ToSlash(b.Dir), "DIR"); got != c.args || err != nil {
			t.Errorf("%s: the arguments are %q (%v), want %q", name, got, err, c.args)
		}
		rc, _ := os.ReadFile(filepath.Join(b.Dir, "private.bazelrc")) // a call may need none
		got := strings.NewReplacer(" --noannounce_rc", "", " \n", " | ").Replace(string(rc))
		if got = strings.TrimSuffix(got, " | "); got != c.privateRC {
			t.Errorf("%s: the private rc file is %q, want %q", name, got, c.privateRC)
		}
	}
}

// The query got the wrapper's options twice, and so another configuration.
func TestAWrappersRCFileIsReadOnceAndInItsPlace(t *testing.T) {
	b := &Bazel{Line: Line{Command: "test"}, Dir: t.TempDir()}
	wrappers := filepath.Join(b.Dir, "ci.bazelrc")
	if err := os.WriteFile(wrappers, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	e := eventsWith([]string{"build --copt=-a -- //...", "common --copt=-first"}, "--rc_source=client", "--rc_source=.bazelrc", "--rc_source="+wrappers,
		"--default_override=2:build=--copt=-b", "--default_override=2:test=--copt=-c")
	e.typedStartup = []option{{}, {CombinedForm: "--bazelrc=" + wrappers}}
	if _, err := b.likeTheBuild(e, "aquery"); err != nil {
		t.Fatal(err)
	}
	rc, _ := os.ReadFile(filepath.Join(b.Dir, "private.bazelrc"))
	if want := "common --noannounce_rc --copt=-first \ncommon --noannounce_rc --copt=-a \nbuild --noannounce_rc --copt=-c \n"; string(rc) != want {
		t.Errorf("the private rc file is %q, want %q", rc, want)
	}
}

func TestTheHiddenGroupsAreThoseThatBazelBuilds(t *testing.T) {
	for flags, want := range map[string][]string{
		"":                                 {resultcheck.RunfilesGroup, validationGroup},
		"--output_groups=+_source_jars,+a": {resultcheck.RunfilesGroup, "_source_jars", validationGroup},
		"--output_groups=_source_jars":     {"_source_jars", validationGroup},
		"--output_groups=-" + resultcheck.RunfilesGroup:               {validationGroup},
		"--run_validations=0 --output_groups=+_a --output_groups=-_a": {resultcheck.RunfilesGroup},
	} {
		if got := eventsWith(nil, strings.Fields(flags)...).hiddenGroups(); !slices.Equal(got, want) {
			t.Errorf("%q builds %q, want %q", flags, got, want)
		}
	}
}

func TestEachTargetsGroupsMustBeListed(t *testing.T) {
	printed := []byte(". //:a\n= _a\nbazel-out/a b\nsource\n? //:c\n. //:b\n= _a\nbazel-out/a b\n")
	want := groupList{outputs: []resultcheck.Output{{Path: "bazel-out/a b", Group: "_a"}}, unknown: []string{"//:c"}}
	if list, err := readGroups(printed, 3); err != nil || !reflect.DeepEqual(list, want) {
		t.Errorf("the list is %v (%v)", list, err)
	}
	if _, err := readGroups(printed, 4); err == nil {
		t.Error("a list without one target is taken")
	}
}

func TestThePatternMatchesOnlyItsPaths(t *testing.T) {
	wanted := []string{"out/a", "out/a.b/c++", "out/x/it's", "out/x/é"}
	pattern := pathsPattern(wanted[:2])
	for _, other := range []string{"out/ab", "out/a.b", "out/axb/c++", "a"} {
		if regexp.MustCompile("^" + pattern + "$").MatchString(other) {
			t.Errorf("%s matches %s", pattern, other)
		}
	}
	pattern = pathsPattern(wanted)
	for _, name := range wanted {
		if !regexp.MustCompile("^"+pattern+"$").MatchString(name) || strings.ContainsAny(pattern, `'"é`) {
			t.Errorf("%s is no pattern for %s in a query", pattern, name)
		}
	}
}
