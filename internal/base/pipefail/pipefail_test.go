package pipefail

import (
	"slices"
	"strings"
	"testing"
)

func line(script string) []string { return []string{"sh", "-ec", script} }

func guard(t *testing.T, command []string) []string {
	t.Helper()
	guarded, err := Guard(command)
	if err != nil {
		t.Fatalf("%q: %v", command, err)
	}
	return guarded
}

func TestGuardLeavesACommandWithoutABarePipelineAlone(t *testing.T) {
	for _, command := range [][]string{
		line("false || true"), line(`grep 'a|b' "c|d" e\|f`), line("case $x in a | b) true;; esac"), line("true # a | b"), line("echo $((1 | 2)) >|out"),
		line("cat <<END\na | b\nEND"), line("echo sh -c 'a | b'"), line("sh script.sh 'a | b'"), line("cd x; set -euo pipefail\na | b"),
		line("grep sh <<END\na | b\nEND"), line("sh script.sh <<END\na | b\nEND"), line("sh -c cat <<END\na | b\nEND"), line("sh 3<<END\na | b\nEND"),
		line("xargs -I@ sh -c 'f @'"), line(`eval "bash -o pipefail -c 'a | b'"`), line("sh <<END\nEND"), line("x=1"),
		{"grep", "-c", "a | b"}, {"bash", "-euo", "pipefail", "-c", "a | b"}, {"./sh", "-c", "a | b"}, {"sh", "-c"}, {"sh", "-c", "true", "a | b"}, {},
	} {
		if got := guard(t, command); !slices.Equal(got, command) {
			t.Errorf("%q became %q", command, got)
		}
	}
}

func TestGuardRefusesWhatItCannotRewrite(t *testing.T) {
	for advice, commands := range map[string][][]string{
		"xargs -I{}": {
			{"xargs", "-I@", "sh", "-c", "f @ | g"}, line("xargs -I _ sh -c 'f _ | g'"), line("ls | xargs -0rI @ sh -c 'f @ | g'"), line("xargs -i@ sh -c 'f @ | g'"),
			line("xargs --replace=@ env -i sh -c 'f @ | g'"), line(`xargs -I@ sh -c "sh -c 'f @ | g'"`),
		},
		"bash -o pipefail": {
			line(`sh -c "sh -c 'a $x | b'"`), line(`eval "sh -c 'a | b'"`), line(`trap "sh -c 'a | b'" EXIT`), line("sh <<END\nsh -c 'a | b'\nEND"), line("x=`sh -c \"sh -c 'a | b'\"`"),
		},
	} {
		for _, command := range commands {
			if got, err := Guard(command); err == nil || !strings.Contains(err.Error(), advice) || !slices.Equal(got, command) {
				t.Errorf("%q became %q: %v", command, got, err)
			}
		}
	}
}
