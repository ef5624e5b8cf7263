package e2e

import (
	"context"
	"crypto/rand"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"gavel/internal/testkit/files"
)

// These are the dimensions of the measured project.
const (
	projectParts = 20
	partFiles    = 500
	fileBytes    = 4096
)

// BenchmarkUnchangedJobs commits a change that no job reads, and runs gavel run. Each job reads its own part. The limit
// is sha256sum of all parts.
func BenchmarkUnchangedJobs(b *testing.B) {
	ctx, cancel := context.WithTimeout(b.Context(), 3*benchTimeout)
	defer cancel()
	dir, sources := manyParts(b)
	farm := startBenchFarm(ctx, b, "--private")
	timed := func(command ...string) (string, time.Duration) {
		c := exec.CommandContext(ctx, command[0], command[1:]...)
		c.Dir = dir
		began := time.Now()
		out, err := c.CombinedOutput()
		if err != nil {
			b.Fatalf("%s: %v: %s", command[0], err, out)
		}
		return string(out), time.Since(began)
	}
	timed("git", "init")
	var running, hashing time.Duration
	for n := range b.N + 1 {
		files.Write(b, dir, map[string]string{"README.md": fmt.Sprint(n)})
		timed("git", "add", "-A")
		timed("git", "-c", "user.name=x", "-c", "user.email=x@example.org", "-c", "gc.auto=0", "commit", "-m", "words")
		said, ran := timed(builtBinary(b), "run", "--farm", string(farm.Dir))
		_, hashed := timed(append([]string{"sha256sum"}, sources...)...)
		if n == 0 { // the first run builds
			continue
		}
		if !strings.Contains(said, fmt.Sprintf("%d from the cache", projectParts)) {
			b.Fatalf("a job ran again:\n%s", said)
		}
		running += ran
		hashing += hashed
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(running.Seconds()/float64(b.N), "s/run")
	b.ReportMetric(running.Seconds()/hashing.Seconds(), "x-sha256sum")
}

// manyParts writes a project with a job for each part, and returns the paths of the parts' files.
func manyParts(b *testing.B) (dir string, sources []string) {
	content := map[string]string{".gitignore": "*.sum\n", "gavel.toml": "[defaults]\ngit = false\n"}
	for p := range projectParts {
		content["gavel.toml"] += fmt.Sprintf("[jobs.part%[1]d]\ninputs = ['part%[1]d']\ncommand = 'cat part%[1]d/*/* | sha256sum >part%[1]d.sum'\noutputs = 'part%[1]d.sum'\n", p)
		for n := range partFiles {
			name := fmt.Sprintf("part%d/dir%d/file%d", p, n%10, n)
			content[name] = strings.Repeat(rand.Text(), fileBytes)[:fileBytes]
			sources = append(sources, name)
		}
	}
	dir = b.TempDir()
	files.Write(b, dir, content)
	return dir, sources
}
