package archive

import (
	"archive/tar"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/klauspost/compress/gzip"
)

var benchFiles = flag.Int("files", 100_000, "how many files of 10 KB the archive of BenchmarkRead has")

// BenchmarkRead reports how many times as long a reading takes as tar -xOf FILE | sha256sum. The promise is 3, in 300 MB.
func BenchmarkRead(b *testing.B) {
	name := filepath.Join(b.TempDir(), "large.tar.gz")
	file := must(os.Create(name))
	z := must(gzip.NewWriterLevel(file, gzip.BestSpeed))
	out, random := tar.NewWriter(z), rand.New(rand.NewPCG(1, 2))
	var content []byte
	for i := range *benchFiles {
		for content = content[:0]; len(content) < 10_000; { // it compresses as source text does
			content = fmt.Appendf(content, "\tvalue%d = compute(value%d)\n", random.IntN(1000), random.IntN(1000))
		}
		must(0, out.WriteHeader(&tar.Header{Name: fmt.Sprintf("large/dir%d/file%d.c", i/100, i), Mode: 0o644, Size: int64(len(content))}))
		must(out.Write(content))
	}
	must(0, out.Close())
	must(0, z.Close())
	must(0, file.Close())
	start := time.Now()
	must(exec.CommandContext(b.Context(), "sh", "-c", `tar -xOf "$0" | sha256sum`, name).Output())
	limit := time.Since(start)
	for b.Loop() {
		if a := must(Read(b.Context(), name, nil)); len(a.Members) != *benchFiles || len(a.Faults) > 0 {
			b.Fatalf("%d members, with the faults %q", len(a.Members), a.Faults)
		}
	}
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	b.ReportMetric(b.Elapsed().Seconds()/float64(b.N)/limit.Seconds(), "times-tar")
	b.ReportMetric(float64(memory.Sys)/1e6, "MB")
}
