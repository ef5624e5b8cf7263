package reapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"

	"gavel/api/client"
	"gavel/cas"
	"gavel/internal/proof/lineage"
	"gavel/internal/protocol/lineageclient"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/testkit/fakefarm"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/issuertest"
	"gavel/internal/testkit/publictool"
)

// pipelines is a team's farm with a rule for the protected tags of GitLab. ann pays for the jobs.
type pipelines struct {
	*testing.T
	f             *farmtest.Farm
	issuer        *issuertest.Issuer
	cluster       string
	ann, ben, eve string // keys; eve is of another team
}

func (p *pipelines) check(err error) {
	p.Helper()
	if err != nil {
		p.Fatal(err)
	}
}

// login starts the job of a commit, and returns its key and what gavel said.
func (p *pipelines) login(commit, protected string) (key, said string, _ error) {
	key = filepath.Join(p.TempDir(), "key")
	c := farmtest.Play(p.Context(), "ci", "login", key, "--farm", p.f.Dir, "--cluster", p.cluster)
	c.Env = append(c.Env, "GAVEL_ID_TOKEN="+p.issuer.Token("gavel:"+p.cluster, issuertest.GitLab("push", "v1"), issuertest.Claims{
		"ref_type": "tag", "ref_protected": protected, "sha": commit, "environment": "prod", "pipeline_id": commit[:4],
		"ci_config_ref_uri": "gitlab.example/acme/app//.gitlab-ci.yml@refs/tags/v1",
	}))
	out, err := c.CombinedOutput()
	return key, string(out), err
}

func (p *pipelines) job(commit string) string {
	key, said, err := p.login(commit, "true")
	if err != nil {
		p.Fatal(said)
	}
	return key
}

// row runs actions that end with a code until one is in a shift. It returns that one's name, which is its output too.
func (p *pipelines) row(r *remote, code int) (name string, result *repb.ActionResult) {
	for round := 0; result == nil && !p.Failed(); round++ {
		var mu sync.Mutex
		var all sync.WaitGroup
		for i := range 24 {
			all.Go(func() {
				own := fmt.Sprintf("x%d-%d-%d", code, round, i)
				a := p.run(r, own, code)
				mu.Lock()
				defer mu.Unlock()
				if _, row, _ := pipeline.BuildOf(a.GetResult().GetExecutionMetadata().GetWorker()); row > 0 {
					name, result = own, a.Result
				}
			})
		}
		all.Wait()
	}
	return name, result
}

func (p *pipelines) run(r *remote, name string, code int) (a *repb.ExecuteResponse) {
	d, err := r.action(p.Context(), name, code)
	if err == nil {
		a, err = r.run(p.Context(), d)
	}
	if err != nil || a.Status.GetCode() != 0 {
		p.Errorf("%s: %v %v", name, err, a.GetStatus())
	}
	return a
}

func (p *pipelines) file(content []byte) string {
	path := filepath.Join(p.TempDir(), "file")
	p.check(os.WriteFile(path, content, 0o644))
	return path
}

// signed runs gavel prove, whose last flag names the bundle, and returns that.
func (p *pipelines) signed(key string, args ...string) []byte {
	p.Helper()
	path := filepath.Join(p.TempDir(), "bundle")
	p.f.Cli(client.ExitDone, append(append([]string{"prove"}, args...), path, "--key", key)...)
	raw, err := os.ReadFile(path)
	p.check(err)
	return raw
}

func (p *pipelines) provenance(key, file string) []byte {
	p.Helper()
	return p.signed(key, file, "-o", filepath.Join(p.TempDir(), "proof"), "--provenance")
}

// states wants texts in a bundle's statement. One that begins with ! must be absent.
func (p *pipelines) states(bundle []byte, texts ...string) {
	p.Helper()
	var b struct{ DsseEnvelope struct{ Payload []byte } }
	p.check(json.Unmarshal(bundle, &b))
	for _, text := range texts {
		if text, absent := strings.CutPrefix(text, "!"); bytes.Contains(b.DsseEnvelope.Payload, []byte(text)) == absent {
			p.Errorf("%s, want absent: %t, in %s", text, absent, b.DsseEnvelope.Payload)
		}
	}
}

// cosign runs the command of docs/spec/ATTESTATIONS.md.
func (p *pipelines) cosign(bundle []byte, file string) bool {
	said, err := publictool.Offline(p.T, "", publictool.Path(p.T, "cosign"), "verify-blob-attestation", "--key", p.f.File().ClusterKey,
		"--bundle", p.file(bundle), "--type", "slsaprovenance1", "--insecure-ignore-tlog", file)
	p.Log(said)
	return err == nil && strings.Contains(said, "Verified OK")
}

// One job builds a file with a token for Bazel, and a job of a later commit gets it from the cache through the proxy.
func TestProvenanceNamesTheJob(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--private", "--workers", "3")
	team := f.Colleagues("team", "ann", "ben")
	p := &pipelines{T: t, f: f, issuer: issuertest.New(t), ann: team[0], ben: team[1], eve: f.Colleagues("others", "eve")[0]}
	_, p.cluster, _ = strings.Cut(strings.TrimSpace(f.Cli(client.ExitDone, "ci", "add", "ship", "--gitlab", "acme/app", "--issuer", p.issuer.URL,
		"--payer", "ann", "--tag", "v*", "--environment", "prod", "--workflow", ".gitlab-ci.yml")), "GAVEL_CLUSTER=")
	first, second := strings.Repeat("1a", 20), strings.Repeat("2b", 20)
	if _, said, err := p.login(first, "false"); err == nil || !strings.Contains(said, "not protected") {
		t.Errorf("the job of an unprotected tag: %s", said)
	}

	builder := p.job(first)
	bazel := dial(t, f.File().Endpoints[0], grpc.WithPerRPCCredentials(withToken(f.Cli(client.ExitDone, "keys", "token", "--key", builder))))
	name, result := p.row(bazel, 0)
	file, step := p.file([]byte(name)), fakefarm.Auxiliary(t, result)["gavel-proof"]
	statement := p.signed(builder, step, "--statement", "-o")
	p.states(statement, "printf "+name+" >out", `"exitCode":0`, `"invocationId":"`+step+`"`, "!gavel-shift")
	ordered := p.provenance(builder, file)
	p.states(ordered, `"gitCommit":"`+first, `"repository":"acme/app"`, `//.gitlab-ci.yml@refs/tags/v1"`, `/acme/app/-/pipelines/1a1a"`, `"cached":false`)
	if !p.cosign(statement, file) || !p.cosign(ordered, file) || p.cosign(ordered, p.file([]byte("another"))) {
		t.Error("cosign must accept both statements for the file, and for no other")
	}
	p.failedRow(bazel, builder)
	f.Cli(client.ExitDone, "ci", "logout", "--key", builder)

	taker := p.job(second)
	proxy, proxyEnds := endingProxy(t, f, "--key", taker)
	if hit := p.run(proxy, name, 0); !hit.GetCachedResult() || fakefarm.Auxiliary(t, hit.Result)["gavel-proof"] != step {
		t.Fatalf("the second job gets %v", hit)
	}
	if !bytes.Equal(p.signed(taker, file, "--statement", "-o"), statement) {
		t.Error("a result from the cache has another statement")
	}
	var cached []byte
	farmtest.Eventually(t, func() bool { // another coordinator may be slow to write the hit
		cached = p.provenance(taker, file)
		return !bytes.Equal(cached, ordered)
	}, "the provenance names the job that asks")
	p.states(cached, `"gitCommit":"`+second, `"cached":true`, "!"+first)
	f.Cli(client.ExitDone, "ci", "logout", "--key", taker)
	proxyEnds(client.ExitUsage, "its CI job has ended")

	p.sameEverywhere(name, result, map[string][]byte{"": ordered, first: ordered, second: cached})
	p.stranger(name, file, step)
	p.notInTheLog(first, second)
	f.Audits()
}

// The job of a tag gets a file from the cache. Only the cluster's key says so, until the job has confirmed the file.
func TestAWorkflowReleasesAFile(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--private", "--workers", "3", "--coordinators", "1")
	p := &pipelines{T: t, f: f, issuer: issuertest.New(t), ann: f.Colleagues("team", "ann")[0]}
	_, p.cluster, _ = strings.Cut(strings.TrimSpace(f.Cli(client.ExitDone, "ci", "add", "ship", "--gitlab", "acme/app", "--issuer", p.issuer.URL, "--payer", "ann", "--tag", "v*")), "GAVEL_CLUSTER=")
	clone := t.TempDir()
	git := func(args ...string) string {
		out, err := exec.Command("git", append([]string{"-C", clone, "-c", "user.name=a", "-c", "user.email=a@example.org"}, args...)...).Output()
		p.check(err)
		return strings.TrimSpace(string(out))
	}
	git("init")
	git("commit", "--allow-empty", "-m", "first")
	git("tag", "v1")
	job := p.job(git("rev-parse", "HEAD"))
	p.run(dial(t, f.Proxy("--key", p.ann)), "app", 0)
	bazel := dial(t, f.Proxy("--key", job))
	if hit := p.run(bazel, "app", 0); !hit.GetCachedResult() {
		t.Fatalf("the job gets %v", hit)
	}
	file, proof := p.file([]byte("app")), filepath.Join(t.TempDir(), "proof")
	policy := p.file(fmt.Appendf(nil, `{"type": "gavel.policy/v1", "simulated": true, "release_repository": "%s/acme/app", "release_ref": "refs/tags/v*", "release_workflow": ".gitlab-ci.yml"}`, p.issuer.URL))
	verify := func(code int, text string) {
		t.Helper()
		(&chains{T: t}).says(code, []string{"verify", file, "--proof", proof, "--release", "v1", "--source", clone, "--policy", policy, "--cluster", p.cluster}, text)
	}
	f.Cli(client.ExitDone, "prove", file, "-o", proof, "--source", clone, "--key", job)
	verify(client.ExitFailed, "only the cluster's key")
	f.Cli(client.ExitDone, "confirm", file, "--source", clone, "--key", job)
	f.Cli(client.ExitDone, "prove", file, "-o", proof, "--source", clone, "--key", job)
	git("commit", "--allow-empty", "-m", "second")
	verify(client.ExitDone, "is from tag v1")
	git("tag", "-f", "v1")
	verify(client.ExitFailed, "the tag v1 points at")
}

func (p *pipelines) failedRow(r *remote, key string) {
	name, result := p.row(r, 3)
	statement, left := p.signed(key, fakefarm.Auxiliary(p, result)["gavel-proof"], "--statement", "-o"), p.file([]byte(name))
	p.states(statement, "printf "+name+" >out", `"exitCode":3`)
	if p.cosign(statement, left) {
		p.Error("cosign accepts the file that a failed command left")
	}
	to := filepath.Join(p.TempDir(), "bundle")
	p.f.Cli(client.ExitFailed, "prove", left, "-o", filepath.Join(p.TempDir(), "proof"), "--provenance", to, "--key", key)
	if _, err := os.Stat(to); err == nil {
		p.Error("the file that a failed command left has a provenance")
	}
}

// sameEverywhere has a teammate ask each coordinator for the provenance of each commit.
func (p *pipelines) sameEverywhere(name string, result *repb.ActionResult, want map[string][]byte) {
	id, row, err := pipeline.BuildOf(result.ExecutionMetadata.Worker)
	p.check(err)
	for _, address := range p.f.File().Endpoints {
		farm, err := client.ConnectKey(p.Context(), address, strings.TrimSpace(p.f.Cli(client.ExitDone, "keys", "export", p.ben)))
		p.check(err)
		for commit, bundle := range want {
			got, err := lineageclient.FetchProvenance(p.Context(), farm.Client, cas.Of([]byte(name)).Sum(), lineage.Step{Build: id, Row: row}, commit)
			if err != nil || !bytes.Equal(got, bundle) {
				p.Errorf("%s has another provenance for the commit %q: %v\n%s", address, commit, err, got)
			}
		}
		farm.Close()
	}
}

// stranger gets no statement. After a cache hit it gets one, but is not told of the job.
func (p *pipelines) stranger(name, file, step string) {
	p.f.Cli(client.ExitFailed, "prove", step, "--statement", "--key", p.eve)
	if hit := p.run(dial(p.T, p.f.Proxy("--key", p.eve)), name, 0); !hit.GetCachedResult() {
		p.Fatalf("the stranger gets %v", hit)
	}
	p.states(p.provenance(p.eve, file), "printf "+name+" >out", "!acme/app", `!"job"`)
}

// notInTheLog searches the published logs and Raft's.
func (p *pipelines) notInTheLog(commits ...string) {
	var rules, elsewhere int
	p.check(filepath.WalkDir(p.f.Dir, func(path string, e fs.DirEntry, _ error) error {
		if e == nil || !e.Type().IsRegular() {
			return nil
		}
		raw, _ := os.ReadFile(path) // the farm runs, so a file may go
		public := strings.Contains(path, "/raft/") || strings.Contains(path, "/log/")
		if public && bytes.Contains(raw, []byte("acme/app")) {
			rules++
		}
		for _, commit := range commits {
			if has := bytes.Contains(raw, []byte(commit)); has && public {
				p.Errorf("%s has the commit of a job", path)
			} else if has {
				elsewhere++
			}
		}
		return nil
	}))
	if rules == 0 || elsewhere == 0 {
		p.Errorf("the search finds the rule %d times in the logs, and commits %d times elsewhere", rules, elsewhere)
	}
}
