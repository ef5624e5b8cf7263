package e2e

import (
	"bytes"
	"crypto/rand"
	"os/exec"
	"strings"
	"testing"

	"gavel/internal/testkit/machineneeds"
)

// wrap returns the output of a shell command that gets a text on its standard input.
func wrap(t *testing.T, text, command string) []byte {
	t.Helper()
	c := exec.Command("bash", "-eo", "pipefail", "-c", command)
	c.Dir = t.TempDir()
	c.Stdin = strings.NewReader(text)
	return must(c.Output())(t)
}

func TestTheSearchFindsACanaryInEachFormat(t *testing.T) {
	machineneeds.Programs(t, "busybox", "xz")
	const store = `git init -q .; id=$(git hash-object -w --stdin); `
	needle := rand.Text()
	text := strings.Repeat(needle[:13]+" filler "+needle[13:]+"\n", 50) + needle + "\n" // compression then splits the canary
	for _, command := range []string{
		"gzip", "xz", "busybox bzip2", "base64", "base64 -w0 | tr +/ -_", "od -An -v -tx1 | tr -d ' \n'",
		`printf '{"payload":"%s"}' "$(base64 | sed 's/$/\\n/' | tr -d '\n')"`,
		"printf 'a row of a database'; gzip; printf 'the next row'",
		"gzip >a.gz; tar -cz a.gz | base64 | base64",
		store + "cat .git/objects/??/*",
		store + "git cat-file blob $id | sed '$d' | cat - <(seq 99) | git hash-object -w --stdin | cat - <(echo $id) | git pack-objects -q --stdout",
		store + `git archive --format=zip $(printf '100644 blob %s\ta' $id | git mktree)`,
	} {
		s := newSearcher()
		s.add(stash, []byte(needle))
		s.add(reflog, []byte(rand.Text()))
		data := wrap(t, text, command)
		found, err := s.search(part{data: data}, 0)
		if _, ok := found[stash]; !ok || len(found) != 1 || err != nil || bytes.Contains(data, []byte(needle)) {
			t.Errorf("after %s, the search finds %q (%v) in %.100q", command, found, err, data)
		}
	}
}

func TestTheSearchFailsWhereItCannotLook(t *testing.T) {
	for _, command := range []string{
		"gzip >a; head -c 30 a", "gzip >a; truncate -s 30 a; tar -c a", "cat >a; tar -cf b a; head -c 600 b",
		`printf 'PACK\0\0\0\2\0\0\0\1'`, `printf 'PK\3\4'`, `printf 'gavel-proof\n\1'`, `printf '\4\42\115\30'`,
		"cat >a; for i in $(seq 13); do gzip a; mv a.gz a; done; cat a",
	} {
		if _, err := newSearcher().search(part{data: wrap(t, strings.Repeat(rand.Text(), 9), command)}, 0); err == nil {
			t.Errorf("after %s, the search passes", command)
		}
	}
}
