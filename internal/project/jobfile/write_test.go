package jobfile

import (
	"slices"
	"strings"
	"testing"
)

func TestAScriptAndItsDownloadsAreWrittenInLines(t *testing.T) {
	for script, inLines := range map[string]bool{"a=\"x\"\necho '\\n'\n": true, "\n\necho\n": true, "echo '''\n": false, "echo\r\n": false} {
		j := &Draft{Name: "build", Command: []string{"sh", "-ec", script}, Options: []Option{{Flag: "fetch", Value: "one"}, {Flag: "fetch", Value: "two"}}}
		text, err := Write(j)
		if err != nil || strings.Contains(string(text), "'''\n"+script) != inLines || !strings.Contains(string(text), "\n  \"two\",\n") {
			t.Fatalf("%v:\n%s", err, text)
		}
		if read, _ := Read(text); !slices.Equal(read[0].Command, j.Command) || len(read[0].values("fetch")) != 2 {
			t.Errorf("%q is read as %+v", script, read[0])
		}
	}
}
