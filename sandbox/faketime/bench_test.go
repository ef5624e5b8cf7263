package faketime

import (
	"math"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"testing"
	"time"
)

// compare carries out d with its clock and without it, in turns. It reports the fastest run
// with the clock, and its ratio to the fastest one without, so that other work on the
// machine affects the result little.
func compare(b *testing.B, d duty, asks float64) {
	with, without := d, d
	without.Plain = true
	fastest := [2]int64{math.MaxInt64, math.MaxInt64}
	for b.Loop() {
		for i, d := range []duty{with, without} {
			o, log := carryOut(b, d)
			if o.Code != 0 || o.Signal != 0 {
				b.Fatalf("%+v %s", o, log)
			}
			fastest[i] = min(fastest[i], o.Nanos)
		}
	}
	each := float64(fastest[0])
	if asks > 0 {
		b.ReportMetric(each/asks, "ns/ask")
	} else {
		b.ReportMetric(each/float64(time.Millisecond), "ms/run")
	}
	b.ReportMetric(each/float64(fastest[1]), "x-plain")
	b.ReportMetric(0, "ns/op") // the usual metric also counts the first process
}

// A command that only starts shows the cost of the launcher.
func BenchmarkHello(b *testing.B) { compare(b, shown(0, "echo", "hello"), 0) }

// This is like a make with two hundred commands.
func BenchmarkTree(b *testing.B) {
	compare(b, shown(0, "sh", "-c", "i=0; while [ $i -lt 200 ]; do /bin/echo x >/dev/null; i=$((i+1)); done"), 0)
}

// This program only asks for the time, from eight threads. No build does that.
func BenchmarkAsking(b *testing.B) {
	compare(b, shown(0, build(b, runtime.GOARCH), "many"), 8*5000)
}

// This program only asks for the times of five thousand files.
func BenchmarkStats(b *testing.B) {
	const files = 5000
	dir := b.TempDir()
	for i := range files {
		if err := os.WriteFile(filepath.Join(dir, strconv.Itoa(i)), nil, 0o644); err != nil {
			b.Fatal(err)
		}
	}
	compare(b, shown(0, "find", dir, "-newermt", "2100-01-01"), files)
}

// This builds small C sources. The compiler looks for their headers in many places.
func BenchmarkCompile(b *testing.B) {
	d := shown(0, "sh", "-c", `for i in $(seq 10); do printf '#include <stdio.h>\nint f(void) { return puts("x"); }' > x$i.c; gcc -O1 -c x$i.c || exit 1; done`)
	d.Dir = b.TempDir()
	compare(b, d, 0)
}
