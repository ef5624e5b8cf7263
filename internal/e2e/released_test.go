package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"gavel/api"
	"gavel/api/client"
	"gavel/cas"
	"gavel/cmd/gavel/cluster"
	"gavel/internal/base/dataformat"
	"gavel/internal/farmdir"
	"gavel/internal/farmdir/newfarm"
	"gavel/internal/protocol/buildterms"
	"gavel/internal/store/oldstore"
	"gavel/internal/testkit/compat"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/longtest"
	"gavel/raftfsm/build"
	"gavel/verify/dossier"
)

// releasedFarms has directories of farms as releases left them, each under the commit that
// made it, with the accounts, builds and images that the release showed.
// A format that no release has yet is named by its number. testdata/released/make, make-private and
// make-market make such directories.
const releasedFarms = "../../testdata/released"

// A farm's directory that an earlier release made opens with every balance, build and
// image, and audits. Under older rules it refuses new builds, unless it is private and so has switched
// by itself. Under the newest rules it builds on, and audits again, from its first entry.
func TestReleasedFarmsLiveOn(t *testing.T) {
	archives, err := filepath.Glob(filepath.Join(releasedFarms, "*.tar.xz"))
	if err != nil || len(archives) == 0 {
		t.Fatalf("no farm in %s (%v)", releasedFarms, err)
	}
	for _, archive := range archives {
		name := strings.TrimSuffix(filepath.Base(archive), ".tar.xz")
		t.Run(name, func(t *testing.T) {
			if !slices.Contains(compat.Releases, strings.TrimSuffix(name, "-market")) && !strings.HasPrefix(name, "format-") {
				longtest.Long(t) // a format between two releases
			}
			f := farmtest.Unpack(t, archive)
			dir := filepath.Dir(f.Dir)
			f.HasAll(dir)
			hasMarks(t, f)
			f.Audits()
			var status cluster.ClusterReport
			f.Ask(&status, "cluster", "status")
			settings, err := newfarm.ReadSettings(farmdir.Dir(f.Dir))
			switch rules := build.Rules(status.Rules); {
			case rules == build.RulesSized, rules == build.RulesPaid: // they still take builds, so gavel up leaves the switch to the admin
				f.Submit(farmtest.Honest).Report(client.ExitDone)
			case rules == build.NewestRules && strings.HasPrefix(name, "format-"): // it was founded under them
			case err != nil || settings.Private != (rules == build.NewestRules):
				t.Fatalf("the farm has rules %d, and the settings %+v (%v)", status.Rules, settings, err)
			case !settings.Private:
				refusesNewBuilds(t, f)
			}
			var now cluster.RulesReport
			f.Ask(&now, "cluster", "rules", "newest")
			if now.Rules != uint32(build.NewestRules) || status.Rules > now.Rules {
				t.Fatalf("the rules went from %d to %+v", status.Rules, now)
			}
			f.Submit(farmtest.Honest).Report(client.ExitDone)
			f.Conserved()
			f.Audits()
			farmtest.Eventually(t, func() bool { return !oldstore.Present(farmdir.Dir(f.Dir).Store()) }, "the old files of the store are removed")
			f.Stop()
			f.Start()
			f.HasBuilds(dir)
			f.Audits()
		})
	}
}

const rulesCure = "gavel cluster rules newest"

// refusesNewBuilds checks that a farm under older rules takes no build, fails its check, and names the cure.
func refusesNewBuilds(t *testing.T, f *farmtest.Farm) {
	t.Helper()
	if code, _, said := farmtest.Call(t.Context(), "submit", "--farm", f.Dir, "--output", "out", t.TempDir(), "--", "touch", "out"); code != client.ExitUsage || !strings.Contains(said, rulesCure) {
		t.Errorf("gavel submit ends with %d: %s", code, said)
	}
	if code, out, _ := farmtest.Call(t.Context(), "cluster", "status", "--check", "--farm", f.Dir); code != client.ExitFailed || !strings.Contains(out, rulesCure) {
		t.Errorf("gavel cluster status --check ends with %d: %s", code, out)
	}
}

// hasMarks checks that the farm's directory, its store and the directories of its nodes name the newest data format.
func hasMarks(t *testing.T, f *farmtest.Farm) {
	t.Helper()
	dirs := []string{".", "store", "store/actions"}
	for _, n := range f.File().Nodes {
		dirs = append(dirs, n.Name)
		if n.Role == "coordinator" {
			dirs = append(dirs, n.Name+"/tlog", "store/coordinators/"+n.Name)
		} else {
			dirs = append(dirs, n.Name+"/cache", n.Name+"/images")
		}
	}
	for _, dir := range dirs {
		farmtest.Eventually(t, func() bool { // the farm is ready when a majority of coordinators is
			mark, err := os.ReadFile(filepath.Join(f.Dir, dir, dataformat.Name))
			return err == nil && string(mark) == fmt.Sprintln(dataformat.Current)
		}, "%s has the mark", dir)
	}
}

// bazelFarms are the archives in releasedFarms that testdata/released/make-private made.
var bazelFarms = []string{"c4bcb39", "beabdd49", "0b7fcf57", "1997cb3f", "0472053b", "818b05d0", "ef2a0a81", "b4727526"}

// A private farm on which Bazel has built with an earlier release serves its action cache, has its
// attestations verified, and gives verdicts to its last direct answers. Under the newest rules the
// same actions give the outputs that Bazel got then.
func TestReleasedBazelFarms(t *testing.T) {
	for _, name := range bazelFarms {
		t.Run(name, func(t *testing.T) {
			if name != bazelFarms[0] && name != bazelFarms[len(bazelFarms)-1] {
				longtest.Long(t) // TestReleasedFarmsLiveOn opens the farm of every release
			}
			f := farmtest.UnpackStopped(t, filepath.Join(releasedFarms, name+".tar.xz"))
			b := openBazelFarm(t, f)
			cached, direct := b.actions("cached.txt"), b.actions("direct.txt")
			b.verifyDownloads()

			// Workers of this machine may have other tools than those that filled the cache, so none runs yet.
			stop := b.startCoordinators()
			for _, action := range cached {
				b.sameOutputs(b.cached(action))
			}
			b.refusesUnderOldRules(cached[0])
			stop()

			f.Start() // it leaves rules that take no builds
			b.confirm()
			for _, action := range direct {
				b.sameOutputs(b.cached(action))
			}
			for path := range b.outputs {
				if !b.served[path] {
					t.Errorf("no result in the cache has %s", path)
				}
			}
			known := f.Inquirer("local", 0)
			for path, hash := range b.outputs {
				if filepath.Base(path) != randomOutput { // no build has the bytes of that direct answer
					known.Producer(hash) // the first start has made the index
				}
			}
			f.Cli(client.ExitDone, "cluster", "rules", "newest")
			b.buildAgain(slices.Concat(cached, direct))
			b.confirm()
			f.Audits()
		})
	}
}

// bazelFarm is an unpacked farm, as a client of the Remote Execution API sees it.
type bazelFarm struct {
	t       *testing.T
	f       *farmtest.Farm
	dir     string // with what Bazel and the release said
	conn    *grpc.ClientConn
	outputs map[string]string // the hash of each file that Bazel got, by its path
	served  map[string]bool   // the paths that a result has had
}

// randomOutput differs in each build, so the cache may have another one than Bazel got.
const randomOutput = "random.txt"

func openBazelFarm(t *testing.T, f *farmtest.Farm) *bazelFarm {
	b := &bazelFarm{t: t, f: f, dir: filepath.Join(filepath.Dir(f.Dir), "bazel"), outputs: map[string]string{}, served: map[string]bool{}}
	for _, line := range b.lines("outputs.sha256") {
		hash, path, _ := strings.Cut(line, "  ")
		b.outputs[path] = hash
	}
	var err error
	b.conn, err = grpc.NewClient(f.File().Endpoints[0], grpc.WithTransportCredentials(insecure.NewCredentials()))
	b.must(err)
	t.Cleanup(func() { b.conn.Close() })
	return b
}

func (b *bazelFarm) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

func (b *bazelFarm) lines(name string) []string {
	raw, err := os.ReadFile(filepath.Join(b.dir, name))
	b.must(err)
	return strings.Split(strings.TrimSpace(string(raw)), "\n")
}

func (b *bazelFarm) actions(name string) (all []*repb.Digest) {
	for _, line := range b.lines(name) {
		hash, size, _ := strings.Cut(line, "/")
		n, err := strconv.ParseInt(size, 10, 64)
		b.must(err)
		all = append(all, &repb.Digest{Hash: hash, SizeBytes: n})
	}
	return all
}

// verifyDownloads has gavel verify check each file that the release downloaded, with the summary that it saved.
func (b *bazelFarm) verifyDownloads() {
	checked := 0
	b.must(fs.WalkDir(os.DirFS(b.dir), ".", func(path string, e fs.DirEntry, err error) error {
		build, _, inBuild := strings.Cut(path, "/")
		if err != nil || !inBuild || e.IsDir() || e.Name() == "ends" {
			return err
		}
		d := farmdir.Dir(b.f.Dir)
		code, out, said := farmtest.Call(b.t.Context(), "verify", filepath.Join(d.Attestations(build), dossier.FileSummary), filepath.Join(b.dir, path), "--farm", b.f.Dir)
		if code != client.ExitDone || !strings.HasPrefix(out, "verified") {
			b.t.Errorf("gavel verify ends with %d for %s: %s%s", code, path, out, said)
		}
		checked++
		return nil
	}))
	if checked < len(b.outputs)/2 {
		b.t.Errorf("%d files were verified, and Bazel has built %d", checked, len(b.outputs))
	}
}

// startCoordinators starts the coordinators without workers.
func (b *bazelFarm) startCoordinators() (stop func()) {
	d := farmdir.Dir(b.f.Dir)
	b.must(d.Trust(new(api.Options))) // fails at once for a farm of another draft of the rules
	s, err := newfarm.ReadSettings(d)
	b.must(err)
	b.must(newfarm.WriteConfigs(d, s)) // they name the directory in which the farm was made
	var stops []func()
	stop = sync.OnceFunc(func() {
		for _, stop := range stops {
			stop()
		}
	})
	b.t.Cleanup(stop)
	for i := range s.Coordinators {
		name := newfarm.CoordinatorName(i + 1)
		node := farmtest.Play(context.Background(), "coordinator", "--config", filepath.Join(d.Node(name), newfarm.ConfigName(name)))
		var said farmtest.SyncBuffer
		node.Stderr = &said
		b.must(node.Start())
		stops = append(stops, func() {
			if err := errors.Join(node.Process.Signal(syscall.SIGTERM), node.Wait()); err != nil {
				b.t.Errorf("%s ended with %v: %s", name, err, &said)
			}
		})
	}
	return stop
}

// cached returns an action's result from the cache. It waits for a coordinator that is starting.
func (b *bazelFarm) cached(action *repb.Digest) (r *repb.ActionResult) {
	b.t.Helper()
	var err error
	farmtest.Eventually(b.t, func() bool {
		r, err = repb.NewActionCacheClient(b.conn).GetActionResult(b.t.Context(), &repb.GetActionResultRequest{ActionDigest: action})
		return status.Code(err) != codes.Unavailable
	}, "the coordinator answers")
	b.must(err)
	return r
}

// refusesUnderOldRules checks that Bazel gets no new build from a farm under older rules, and is told the cure.
func (b *bazelFarm) refusesUnderOldRules(action *repb.Digest) {
	var report cluster.RulesReport
	b.f.Ask(&report, "cluster", "rules", "--key", farmdir.Dir(b.f.Dir).Key(farmdir.KeyRequester)) // farm.json still has the paths of the release
	if buildterms.OldRulesRefusal(build.Rules(report.Rules)) == "" {
		return
	}
	s, err := repb.NewExecutionClient(b.conn).Execute(b.t.Context(), &repb.ExecuteRequest{ActionDigest: action, SkipCacheLookup: true})
	b.must(err)
	if got := b.answer(s).Status; codes.Code(got.GetCode()) != codes.FailedPrecondition || !strings.Contains(got.Message, rulesCure) {
		b.t.Errorf("under rules %d Bazel is told %v", report.Rules, got)
	}
}

// answer waits for the end of an execution.
func (b *bazelFarm) answer(s repb.Execution_ExecuteClient) *repb.ExecuteResponse {
	op, err := s.Recv()
	for err == nil && !op.Done {
		op, err = s.Recv()
	}
	b.must(err)
	answer := new(repb.ExecuteResponse)
	b.must(op.GetResponse().UnmarshalTo(answer))
	return answer
}

// buildAgain has the farm build the actions without its cache.
func (b *bazelFarm) buildAgain(actions []*repb.Digest) {
	var streams []repb.Execution_ExecuteClient
	for chunk := range slices.Chunk(actions, 32) { // an account has at most 64 calls
		streams = streams[:0]
		for _, action := range chunk {
			s, err := repb.NewExecutionClient(b.conn).Execute(b.t.Context(), &repb.ExecuteRequest{ActionDigest: action, SkipCacheLookup: true})
			b.must(err)
			streams = append(streams, s)
		}
		for _, s := range streams {
			answer := b.answer(s)
			b.must(status.ErrorProto(answer.Status))
			b.sameOutputs(answer.Result)
		}
	}
}

// sameOutputs reads a result's files from the farm, and compares them with those that Bazel got.
func (b *bazelFarm) sameOutputs(r *repb.ActionResult) {
	b.t.Helper()
	files := map[string]*repb.Digest{}
	for _, file := range r.OutputFiles {
		files[file.Path] = file.Digest
	}
	for _, dir := range r.OutputDirectories { // it has only sub/file
		tree := new(repb.Tree)
		b.must(proto.Unmarshal(b.read(dir.TreeDigest), tree))
		file := tree.Children[0].Files[0]
		files[filepath.Join(dir.Path, tree.Root.Directories[0].Name, file.Name)] = file.Digest
	}
	if r.ExitCode != 0 || len(files) != 1 {
		b.t.Fatalf("the result is %v, want one file", r)
	}
	for path, d := range files {
		b.served[path] = true
		if got := cas.Of(b.read(d)).Hash; got != b.outputs[path] && filepath.Base(path) != randomOutput {
			b.t.Errorf("%s has the hash %s, and Bazel got %s", path, got, b.outputs[path])
		}
	}
}

func (b *bazelFarm) read(d *repb.Digest) []byte {
	b.t.Helper()
	got, err := repb.NewContentAddressableStorageClient(b.conn).BatchReadBlobs(b.t.Context(), &repb.BatchReadBlobsRequest{Digests: []*repb.Digest{d}})
	b.must(err)
	b.must(status.ErrorProto(got.Responses[0].Status))
	return got.Responses[0].Data
}

// confirm waits for the verdicts about all that the farm has ever answered. Only randomOutput may stay unconfirmed.
func (b *bazelFarm) confirm() {
	b.t.Helper()
	// The check reaches back further than --since, because the farm has just started.
	out := b.f.Cli(client.ExitUnverified, "confirm", "--key", farmdir.Dir(b.f.Dir).Key(farmdir.KeyLocal), "--since", "24h", "--json")
	var found client.Confirmed
	b.must(json.Unmarshal([]byte(out), &found))
	keptNoRecord := strings.HasSuffix(b.t.Name(), "/c4bcb39")
	if len(found.Fallen)+len(found.Uploads)+len(found.Unexplained) > 0 || found.Unfollowed != "" || found.Builds == 0 || found.Unchecked == 0 || found.Partial != keptNoRecord {
		b.t.Errorf("gavel confirm says %s, want that all held but for %s", out, randomOutput)
	}
	for _, result := range slices.Concat(found.NotReproducible, found.NotRebuilt) {
		if len(result.Outputs) != 1 || filepath.Base(result.Outputs[0]) != randomOutput {
			b.t.Errorf("gavel confirm does not confirm %+v", result)
		}
	}
}
