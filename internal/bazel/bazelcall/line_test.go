package bazelcall

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

func TestFlagsBeforeTheCommandAreGavelsOrStartupOptions(t *testing.T) {
	own := pflag.NewFlagSet("", pflag.ContinueOnError)
	own.String("pool", "", "")
	own.Bool("early", false, "")
	for line, want := range map[string]string{
		"test //...": "[] {[] test [//...]}",
		"--early --batch --pool build build --pool x -h": "[--early --pool build] {[--batch] build [--pool x -h]}",
		"--output_base test --pool=a test":               "[--pool=a] {[--output_base=test] test []}",
		"--early -h":                                     "[-h] {[]  []}",
		"--batch run //:app":                             "[] {[--batch] run [//:app]}",
		"query --pool":                                   "[] {[] query [--pool]}",
		"--version":                                      "[] {[--version]  []}",
		"mobile-install":                                 `"mobile-install" is no command that gavel can check`,
		"--pool test":                                    "the command for Bazel is missing",
	} {
		gavels, l, err := Split(strings.Fields(line), own)
		got := fmt.Sprint(gavels, l)
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %s, want %s", line, got, want)
		}
	}
}

func TestForcedFlagsStandBeforeTheEndOfTheFlags(t *testing.T) {
	l := Line{Startup: []string{"--batch"}, Command: "test", Rest: strings.Fields("--jobs=1 -- //... -//slow")}
	got := strings.Join(l.arguments([]string{"--jobs=64"}, []string{"--forced"}), " ")
	if want := "--batch test --jobs=64 --jobs=1 --forced -- //... -//slow"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
