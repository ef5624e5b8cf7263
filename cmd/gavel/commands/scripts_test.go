//go:build linux

package commands_test

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"gavel/internal/farmdir"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/longtest"
)

// TestScripts runs each file of testdata/scripts, as a user would type it. docs/CONTRIBUTING.md describes the commands.
func TestScripts(t *testing.T) {
	testscript.RunT(scriptT{t}, testscript.Params{
		Dir: "testdata/scripts",
		Setup: func(env *testscript.Env) error {
			env.Setenv(farmtest.PlayVariable, "1")
			env.Setenv("HOME", env.T().(scriptT).TempDir())
			env.Values[sessionKey{}] = &session{t: env.T().(scriptT).T}
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"gavel":      func(ts *testscript.TestScript, fails bool, args []string) { sessionOf(ts).gavel(ts, fails, args) },
			"status":     scriptCommand("N", (*session).wantStatus),
			"eventually": scriptCommand("gavel ARGUMENT...", (*session).eventually),
			"json":       scriptCommand("PATH VALUE", (*session).wantJSON),
			"save":       scriptCommand("VARIABLE PATTERN", (*session).save),
			"farm":       scriptCommand("FLAG...", (*session).startFarm),
			"released":   scriptCommand("NAME", (*session).startReleasedFarm),
			"slow":       scriptCommand("", (*session).slow),
		},
	})
}

// scriptT gives the commands of a script the *testing.T that package farmtest needs.
type scriptT struct{ *testing.T }

func (t scriptT) Run(name string, test func(testscript.T)) {
	t.T.Run(name, func(t *testing.T) { test(scriptT{t}) })
}

func (scriptT) Verbose() bool { return false } // a failed script prints its commands and their output all the same

// session is the state of one script.
type session struct {
	t      *testing.T
	status int // of the last gavel
}

type sessionKey struct{}

func sessionOf(ts *testscript.TestScript) *session { return ts.Value(sessionKey{}).(*session) }

// scriptCommand makes a command that cannot be negated, and takes the arguments that usage names.
func scriptCommand(usage string, run func(*session, *testscript.TestScript, []string)) func(*testscript.TestScript, bool, []string) {
	return func(ts *testscript.TestScript, negated bool, args []string) {
		want := len(strings.Fields(usage))
		if negated || len(args) < want || len(args) > want && !strings.HasSuffix(usage, "...") {
			ts.Fatalf("want no ! and these arguments: %s", usage)
		}
		run(sessionOf(ts), ts, args)
	}
}

// play runs gavel, and notes its exit status.
func (s *session) play(ts *testscript.TestScript, args []string) {
	self, err := os.Executable()
	ts.Check(err)
	err = ts.Exec(self, args...)
	s.status = 0
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		s.status = exit.ExitCode()
	} else {
		ts.Check(err)
	}
}

func (s *session) gavel(ts *testscript.TestScript, fails bool, args []string) {
	s.play(ts, args)
	if (s.status != 0) != fails {
		ts.Fatalf("the exit status is %d", s.status)
	}
}

func (s *session) wantStatus(ts *testscript.TestScript, args []string) {
	if strconv.Itoa(s.status) != args[0] {
		ts.Fatalf("the exit status is %d", s.status)
	}
}

func (s *session) eventually(ts *testscript.TestScript, args []string) {
	if args[0] != "gavel" {
		ts.Fatalf("only gavel can be repeated")
	}
	farmtest.Eventually(s.t, func() bool {
		s.play(ts, args[1:])
		return s.status == 0
	}, "%q succeeds", args)
}

// wantJSON compares one value of the last command's output, which counts as a list of its documents. Dots separate the
// indexes and keys of the value's path.
func (s *session) wantJSON(ts *testscript.TestScript, args []string) {
	var documents []any
	for decoder := jsontext.NewDecoder(strings.NewReader(ts.ReadFile("stdout"))); decoder.PeekKind() != jsontext.KindInvalid; {
		var document any
		ts.Check(json.UnmarshalDecode(decoder, &document))
		documents = append(documents, document)
	}
	var value any = documents
	for step := range strings.SplitSeq(args[0], ".") {
		object, _ := value.(map[string]any)
		list, _ := value.([]any)
		if index, err := strconv.Atoi(step); err == nil && index >= 0 && index < len(list) {
			value = list[index]
		} else if value = object[step]; value == nil {
			ts.Fatalf("the JSON has no %s", step)
		}
	}
	if number, is := value.(float64); is {
		value = strconv.FormatFloat(number, 'f', -1, 64)
	}
	if got := fmt.Sprint(value); got != args[1] {
		ts.Fatalf("the value is %s", got)
	}
}

// save sets a variable to the first match in the last command's output.
func (s *session) save(ts *testscript.TestScript, args []string) {
	pattern, err := regexp.Compile(args[1])
	ts.Check(err)
	found := pattern.FindString(ts.ReadFile("stdout"))
	if found == "" {
		ts.Fatalf("the output has no match")
	}
	ts.Setenv(args[0], found)
}

func (s *session) startFarm(ts *testscript.TestScript, flags []string) {
	ts.Setenv(farmdir.FarmVariable, farmtest.New(s.t, flags...).Dir)
}

// startReleasedFarm sets $RELEASED to the directory that has all files of the archive.
func (s *session) startReleasedFarm(ts *testscript.TestScript, args []string) {
	f := farmtest.Unpack(s.t, filepath.Join(farmtest.Root(s.t), "testdata", "released", args[0]+".tar.xz"))
	ts.Setenv(farmdir.FarmVariable, f.Dir)
	ts.Setenv("RELEASED", filepath.Dir(f.Dir))
}

func (s *session) slow(*testscript.TestScript, []string) { longtest.Slow(s.t) }
