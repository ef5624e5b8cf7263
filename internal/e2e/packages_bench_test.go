package e2e

import (
	"context"
	"fmt"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"gavel/api/client"
	"gavel/internal/testkit/packageregistry"
)

// modules is how many the measured project has.
const modules = 1000

// BenchmarkThousandModules changes one line of a project and builds it again: with its modules
// from go.sum, and with the same modules in vendor/. The limit is the vendored build.
func BenchmarkThousandModules(b *testing.B) {
	ctx, cancel := context.WithTimeout(b.Context(), 3*benchTimeout)
	defer cancel()
	locked := thousandModules(b)
	vendored := filepath.Join(b.TempDir(), "vendored")
	if err := os.CopyFS(vendored, os.DirFS(locked)); err != nil {
		b.Fatal(err)
	}
	if out, err := goIn(vendored, "mod", "vendor").CombinedOutput(); err != nil {
		b.Fatalf("go mod vendor: %v: %s", err, out)
	}
	f := startBenchFarm(ctx, b, "--private")
	var took, placed [2]time.Duration
	for run := range b.N + 1 {
		for i, dir := range []string{locked, vendored} {
			whole, sent := f.again(ctx, b, dir, run)
			if run > 0 { // the first build of each uploads everything
				took[i], placed[i] = took[i]+whole, placed[i]+sent
			}
		}
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(took[0].Seconds()/float64(b.N), "s/build")
	b.ReportMetric(took[0].Seconds()/took[1].Seconds(), "x-vendored")
	b.ReportMetric(millis(placed[0])/float64(b.N), "ms/submit")
	b.ReportMetric(placed[0].Seconds()/placed[1].Seconds(), "x-submit-vendored")
}

// again changes a line of a project and has one machine build it. It returns how long that took,
// and how long until the farm had the build.
func (f *benchFarm) again(ctx context.Context, b *testing.B, dir string, run int) (whole, placed time.Duration) {
	if err := os.WriteFile(filepath.Join(dir, "run.go"), fmt.Appendf(nil, "package main\n\nconst run = %d\n", run), 0o644); err != nil {
		b.Fatal(err)
	}
	o, err := client.NewOrder(dir, []string{"go", "build", "-o", "app", "."}, "app")
	if err != nil {
		b.Fatal(err)
	}
	o.SamplePPM = 1 // nobody builds it again
	began := time.Now()
	id, err := f.Submit(ctx, o)
	if err != nil {
		b.Fatal(err)
	}
	placed = time.Since(began)
	r, err := f.Wait(ctx, id, nil)
	if err != nil || r.ExitCode != 0 || len(r.Outputs) != 1 {
		b.Fatalf("build %x: %+v, %v", id, r, err)
	}
	return time.Since(began), placed
}

// thousandModules writes a project with that many modules, which a proxy of this process has.
func thousandModules(b *testing.B) string {
	var list []packageregistry.GoModule
	var imports, uses, requires strings.Builder
	for i := range modules {
		path := fmt.Sprintf("example.org/m%d", i)
		list = append(list, packageregistry.GoModule{Path: path, Version: "v1.0.0", Files: map[string]string{
			"m.go": fmt.Sprintf("package m%d\n\n// N is a number.\nvar N = %[1]d\n", i),
		}})
		fmt.Fprintf(&imports, "\t%q\n", path)
		fmt.Fprintf(&uses, "\tsum += m%d.N\n", i)
		fmt.Fprintf(&requires, "\t%s v1.0.0\n", path)
	}
	proxy, err := packageregistry.NewGo(list...)
	if err != nil {
		b.Fatal(err)
	}
	server := httptest.NewServer(proxy)
	b.Cleanup(server.Close)
	for name, value := range map[string]string{
		"GOPROXY": server.URL, "GONOSUMDB": "*", "GOFLAGS": "-modcacherw", "GOMODCACHE": filepath.Join(b.TempDir(), "mod"), "XDG_CACHE_HOME": b.TempDir(), "GOENV": "off",
	} {
		b.Setenv(name, value)
	}
	dir := filepath.Join(b.TempDir(), "locked")
	for name, content := range map[string]string{
		"go.mod": "module app\n\ngo 1.21\n\nrequire (\n" + requires.String() + ")\n", "go.sum": proxy.Sum,
		"main.go": "package main\n\nimport (\n" + imports.String() + ")\n\nfunc main() {\n\tsum := run\n" + uses.String() + "\tprintln(sum)\n}\n",
	} {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			b.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644); err != nil {
			b.Fatal(err)
		}
	}
	return dir
}

func goIn(dir string, args ...string) *exec.Cmd {
	c := exec.Command("go", args...)
	c.Dir = dir
	return c
}
