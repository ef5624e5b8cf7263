package pipefail

import (
	"slices"
	"testing"
)

func line(script string) []string { return []string{"sh", "-ec", script} }

func TestGuardLeavesACommandWithoutABarePipelineAlone(t *testing.T) {
	for _, command := range [][]string{
		line("false || true"), line(`grep 'a|b' "c|d" e\|f`), line("case $x in a | b) true;; esac"), line("true # a | b"), line("echo $((1 | 2)) >|out"),
		line("cat <<END\na | b\nEND"), line("echo sh -c 'a | b'"), line("sh script.sh 'a | b'"), line("cd x; set -euo pipefail\na | b"),
		{"grep", "-c", "a | b"}, {"bash", "-euo", "pipefail", "-c", "a | b"}, {"./sh", "-c", "a | b"}, {"sh", "-c"}, {"sh", "-c", "true", "a | b"}, {},
	} {
		if got := Guard(command); !slices.Equal(got, command) {
			t.Errorf("%q became %q", command, got)
		}
	}
}
