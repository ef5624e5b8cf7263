package buildevents

import (
	"strings"
	"testing"
)

func TestTheOptionsOfAnRCFileAreWithheld(t *testing.T) {
	for _, line := range []string{
		"  'build' options: --define=TOKEN=madeup",
		"  Inherited 'common' options: --test_arg=--password=madeup",
		"\x1b[32mINFO: \x1b[0mFound applicable config definition build:ci in file /w/.bazelrc: --define TOKEN=madeup",
	} {
		if got := string(new(redactor).redactLine([]byte(line))); strings.Contains(got, "madeup") || !strings.Contains(got, "withheld") {
			t.Errorf("the console keeps %q", got)
		}
	}
}
