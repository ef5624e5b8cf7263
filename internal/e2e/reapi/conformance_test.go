package reapi

import (
	"crypto/rand"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"gavel/internal/testkit/farmtest"
)

// demand is one thing that the specification asks of a server.
type demand struct {
	at, name string // at is the declaration in whose comment it stands
	check    func(*caller)
	unmet    bool // the check must find that gavel does otherwise, and docs/spec/CONFORMANCE.md must say why
}

func met(at, name string, check func(*caller)) demand   { return demand{at, name, check, false} }
func unmet(at, name string, check func(*caller)) demand { return demand{at, name, check, true} }

// demands has one case for each MUST and SHOULD; others has what the specification says without these words.
var demands, others = slices.Concat(storage, execution), slices.Concat(storageOthers, executionOthers)

var farmFlags = []string{"--private", "--workers", "3", "--coordinators", "1", "--retain", "240h"}

func TestConformance(t *testing.T) {
	f := farmtest.New(t, farmFlags...)
	for way, address := range map[string]string{"coordinator": f.File().Endpoints[0], "proxy": f.Proxy()} {
		t.Run(way, func(t *testing.T) {
			t.Parallel()
			to := dialEndpoint(t, f, address)
			var all sync.WaitGroup // most cases wait for the farm, so they do not need a processor each
			for _, d := range slices.Concat(demands, others) {
				all.Go(func() {
					t.Run(d.at+"/"+d.name, func(t *testing.T) {
						c := &caller{T: t, endpoint: to, salt: rand.Text()}
						d.check(c)
						if d.unmet && len(c.faults) == 0 {
							t.Error("gavel meets this now: take it off the list in docs/spec/CONFORMANCE.md")
						} else if !d.unmet && len(c.faults) > 0 {
							t.Error(strings.Join(c.faults, "\n"))
						}
					})
				})
			}
			all.Wait()
		})
	}
}

// ofClients counts the MUSTs and SHOULDs of a declaration that only a client can meet.
var ofClients = map[string]int{
	"Execution": 1, "Execution.Execute": 1, "ActionCache": 1, "ActionCache.UpdateActionResult": 1, "ContentAddressableStorage": 8,
	"Action": 1, "Action.command_digest": 1, "Action.input_root_digest": 1, "Action.platform": 2,
	"Command.arguments": 1, "Command.environment_variables": 1, "Command.output_files": 2, "Command.output_directories": 2,
	"Command.output_paths": 2, "Command.platform": 1, "Command.output_node_properties": 1, "Platform.properties": 1,
	"ActionResult.output_files": 1, "ActionResult.output_file_symlinks": 1, "ActionResult.output_symlinks": 1,
	"ActionResult.output_directory_symlinks": 1, "ActionResult.stdout_raw": 1, "ActionResult.stderr_raw": 1, "OutputFile.contents": 1,
	"ExecuteOperationMetadata.digest_function": 1, "FindMissingBlobsRequest.blob_digests": 1, "BatchUpdateBlobsRequest.Request.digest": 2,
	"BatchReadBlobsRequest.digests": 1, "CacheCapabilities.max_cas_blob_size_bytes": 1,
}

// ofChunks matches the declarations about blobs in chunks. They bind only a server that offers those, and a case shows
// that gavel does not.
var ofChunks = regexp.MustCompile(`Chunk|SplitBlob|SpliceBlob|Cdc`)

// keywords counts the MUSTs and SHOULDs in the comment of each declaration of a .proto file.
func keywords(proto string) map[string]int {
	keyword, declared := regexp.MustCompile(`\b(MUST|SHOULD)\b`), regexp.MustCompile(`^(?:service|message|enum|rpc) (\w+)|(\w+) = \d+`)
	counts, pending := map[string]int{}, 0
	var within []string
	for line := range strings.Lines(proto) {
		code, comment, _ := strings.Cut(strings.TrimSpace(line), "//")
		pending += len(keyword.FindAllString(comment, -1))
		if code == "" {
			continue
		}
		name := "?"
		if m := declared.FindStringSubmatch(code); m != nil {
			name = m[1] + m[2]
		}
		if pending > 0 {
			counts[strings.Join(append(within, name), ".")] += pending
		}
		pending = 0
		switch depth := strings.Count(code, "{") - strings.Count(code, "}"); {
		case depth > 0:
			within = append(within, name)
		case depth < 0:
			within = within[:len(within)-1]
		}
	}
	return counts
}

// A newer specification in go.mod fails this test until its new demands have cases.
func TestEveryDemandHasACase(t *testing.T) {
	dir, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/bazelbuild/remote-apis").Output()
	if err != nil {
		t.Fatalf("finding the specification: %v", err)
	}
	proto, err := os.ReadFile(filepath.Join(strings.TrimSpace(string(dir)), "build/bazel/remote/execution/v2/remote_execution.proto"))
	if err != nil {
		t.Fatal(err)
	}
	left := keywords(string(proto))
	maps.DeleteFunc(left, func(at string, _ int) bool { return ofChunks.MatchString(at) })
	for at, n := range ofClients {
		left[at] -= n
	}
	for _, d := range demands {
		left[d.at]--
	}
	for at, n := range left {
		if n != 0 {
			t.Errorf("%s has %+d MUSTs and SHOULDs beside its cases and those of clients", at, n)
		}
	}
}

func TestTheDocsListWhatIsNotMet(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(farmtest.Root(t), "docs", "spec", "CONFORMANCE.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "## What gavel does not meet")
	section, _, _ = strings.Cut(section, "\n## ")
	var listed, want []string
	for _, row := range regexp.MustCompile("(?m)^\\| `(.+?)` \\| (.+?) \\| .{20,} \\|$").FindAllStringSubmatch(section, -1) {
		listed = append(listed, fmt.Sprintf("%s: %s", row[1], row[2]))
	}
	for _, d := range slices.Concat(demands, others) {
		if d.unmet {
			want = append(want, fmt.Sprintf("%s: %s", d.at, d.name))
		}
	}
	slices.Sort(listed)
	slices.Sort(want)
	if !slices.Equal(listed, want) {
		t.Errorf("the page lists, with a reason each:\n%s\nthe cases are:\n%s", strings.Join(listed, "\n"), strings.Join(want, "\n"))
	}
}
