package operating

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/issuertest"
)

const howToConfirm = "gavel account admit --confirm"

// useToken makes a call of Bazel with the token in a file.
func useToken(t *testing.T, f *farmtest.Farm, file string) error {
	token, err := os.ReadFile(file)
	noError(t, err)
	conn, err := grpc.NewClient(f.File().Endpoints[0], grpc.WithTransportCredentials(insecure.NewCredentials()))
	noError(t, err)
	defer conn.Close()
	ctx := metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer "+strings.TrimSpace(string(token)))
	_, err = repb.NewContentAddressableStorageClient(conn).FindMissingBlobs(ctx, &repb.FindMissingBlobsRequest{})
	return err
}

// logInJob runs gavel ci login as a GitLab job of the project acme/app that has the given id.
func logInJob(t *testing.T, f *farmtest.Farm, issuer *issuertest.Issuer, cluster, branch, id string) (code int, said string) {
	claims := issuertest.Claims{"project_id": id, "job_project_id": id}
	t.Setenv("GAVEL_ID_TOKEN", issuer.Token("gavel:"+cluster, issuertest.GitLab("push", branch), claims))
	t.Setenv("GAVEL_CLUSTER", cluster)
	code, _, said = farmtest.Call(t.Context(), "ci", "login", filepath.Join(t.TempDir(), "key"), "--farm", f.Dir)
	return code, said
}

// A key that was revoked after the backup built again on the restored farm.
func TestRestoredFarmHoldsKeysUntilTheAdminConfirms(t *testing.T) {
	f := farmtest.New(t, "--private", "--coordinators", "1", "--workers", "3")
	sh, issuer := adminShell{t: t, dir: t.TempDir(), farm: f.Dir}, issuertest.New(t)
	at := func(name string) string { return filepath.Join(sh.dir, name) }
	cluster := variables(accept(f, issuer, "gitlab"))["GAVEL_CLUSTER"]
	if code, said := logInJob(t, f, issuer, cluster, "main", "74"); code != client.ExitDone {
		t.Fatalf("the first job ends with %d: %s", code, said)
	}
	sh.run(`cp "$GAVEL_FARM/keys/admin" .
		for name in ann ben; do gavel keys new $name; gavel account open $name --key $name; done
		gavel account admit staff --add ann ben
		for name in ann admin; do gavel keys token --name laptop --key $name >$name.token; done
		gavel backup - >monday.tar
		gavel keys revoke ben --reason 'the last change'
		gavel backup - >tuesday.tar
		gavel keys new cem; gavel account open cem --key cem; gavel keys revoke cem --reason 'nobody knew cem'`)
	awaitExport := func(reason string) {
		farmtest.Eventually(t, func() bool {
			return sh.run(`rm -rf log; gavel audit export -o log --key admin >&2; grep -rl '`+reason+`' log/epoch || true`) != ""
		}, "the export has the last change")
	}
	awaitExport("nobody knew cem")
	f.Stop()

	holds := func(script string) bool {
		var r struct {
			Held bool `json:"keys_held"`
		}
		noError(t, json.Unmarshal([]byte(sh.run("rm -rf probe; "+script+" --farm probe --key admin --listen 127.0.0.1:0 --json")), &r))
		return r.Held
	}
	if holds("gavel restore tuesday.tar --log log") {
		t.Error("a restore holds the keys, although the newest log shows no lost change")
	}
	if !holds("gavel restore monday.tar --log log") {
		t.Error("a restore holds no keys, although the newest log shows a lost revocation")
	}
	sh.farm = at("restored")
	failsWith(t, client.ExitDone, howToConfirm+" --farm "+sh.farm+" --key "+at("admin"), "restore", at("monday.tar"), "--farm", sh.farm, "--key", at("admin"), "--listen", "127.0.0.1:0")
	g := farmtest.Existing(t, sh.farm)
	g.Stop() // the hold outlasts a restart
	if said := g.Said.String(); !strings.Contains(said, howToConfirm) || strings.Contains(said, "too few workers") {
		t.Errorf("gavel up says: %s", said)
	}
	g.Start()
	status, said := ends(t, client.ExitFailed, "cluster", "status", "--check", "--key", at("admin"), "--farm", g.Dir)
	if !strings.Contains(said, howToConfirm) || strings.Contains(status, "more workers") {
		t.Errorf("gavel cluster status --check says: %s%s", status, said)
	}

	for _, args := range [][]string{
		{"submit", "--output", "o", t.TempDir(), "--key", at("ben"), "--farm", g.Dir, "--", "touch", "o"},
		{"keys", "token", "--key", at("ben"), "--farm", g.Dir},
		{"image", "list", "--key", at("ann"), "--farm", g.Dir},
		{"audit", "--key", at("ann"), "--farm", g.Dir},
		{"builds", "--key", at("ann"), "--farm", g.Dir},
		{"login", "--web", "--key", at("ann"), "--farm", g.Dir},
	} {
		failsWith(t, client.ExitUsage, howToConfirm, args...)
	}
	if said := sh.run(`$(gavel cluster invite --worker --operator acme --key admin) --name w9 --dir w9 2>&1 || true`); !strings.Contains(said, howToConfirm) {
		t.Errorf("a worker with an invitation is told: %s", said)
	}
	for _, file := range []string{"ann.token", "admin.token"} {
		if err := useToken(t, g, at(file)); err == nil || !strings.Contains(err.Error(), howToConfirm) {
			t.Errorf("%s: %v", file, err)
		}
	}
	if code, said := logInJob(t, g, issuer, cluster, "main", "74"); code == client.ExitDone || !strings.Contains(said, howToConfirm) {
		t.Errorf("a CI job ends with %d: %s", code, said)
	}
	sh.run(`gavel backup - --key admin >held.tar; gavel cluster status --key admin`)

	list := sh.run(`gavel account admit --key admin`)
	for _, words := range []string{"ann", "ben", "worker-3", "laptop", "acme/app"} {
		if !strings.Contains(list, words) || strings.Contains(list, "restore-") {
			t.Errorf("the list lacks %q, or has the hold:\n%s", words, list)
		}
	}
	failsWith(t, client.ExitUsage, howToConfirm, "image", "list", "--key", at("ann"), "--farm", g.Dir) // showing confirms nothing
	sh.run(`gavel keys revoke ben --key admin --reason 'once more'`)
	awaitExport("once more")
	if list := sh.run(`gavel account admit --confirm --key admin`); strings.Contains(list, "ben") {
		t.Errorf("the confirmed list has a revoked key:\n%s", list)
	}

	sh.run(`gavel cluster status --wait`) // the workers have waited
	g.Submit(farmtest.Honest, "--key", at("ann")).Report(client.ExitDone)
	failsWith(t, client.ExitUsage, "was revoked", "image", "list", "--key", at("ben"), "--farm", g.Dir)
	noError(t, useToken(t, g, at("ann.token")))
	if code, said := logInJob(t, g, issuer, cluster, "main", "75"); code == client.ExitDone || !strings.Contains(said, "--repository-id 75") {
		t.Errorf("the restored farm has lost a rule's repository id, and a job ends with %d: %s", code, said)
	}
	if code, said := logInJob(t, g, issuer, cluster, "main", "74"); code != client.ExitDone {
		t.Errorf("a CI job ends with %d: %s", code, said)
	}
	sh.run(`gavel audit`)
	if !holds("gavel restore held.tar --log log") {
		t.Error("a second restore has ended a hold that the admin never confirmed")
	}
}
