package bazel

import (
	"crypto/x509"
	"encoding/pem"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/internal/node/tlsfiles"
	"gavel/internal/reapi/tokens"
)

func TestHelperServesOnlyItsFarm(t *testing.T) {
	home := t.TempDir()
	t.Chdir(home)
	for name, value := range map[string]string{"HOME": home, "XDG_CONFIG_HOME": home, "GAVEL_FARM": "", tokenVariable: ""} {
		t.Setenv(name, value)
	}
	stored, job := tokens.Prefix+strings.Repeat("a", 128), tokens.Prefix+strings.Repeat("b", 128)
	says := func(want, stdin string, args ...string) {
		t.Helper()
		var out strings.Builder
		c := HelperCommand()
		c.SilenceUsage = true
		c.SetArgs(args)
		c.SetIn(strings.NewReader(stdin))
		c.SetOut(&out)
		c.SetErr(&out)
		if err := c.Execute(); !strings.Contains(out.String(), want) || err != nil && strings.Contains(out.String(), "Bearer") {
			t.Errorf("%v with %q: %q, %v; want %q", args, stdin, &out, err, want)
		}
	}
	get := func(uri, want string) { t.Helper(); says(want, `{"uri":"`+uri+`","more":1}`, "get") }
	header := func(token string) string { return `{"headers":{"authorization":["Bearer ` + token + `"]}}` }

	get("grpcs://farm.example:7300", "no token is stored")
	says("Nothing was stored", stored[:100], "store", "--farm", "farm.example:7300")
	says("has the token", stored+"\n", "store", "--farm", "Farm.example:7300,b.example:443")
	if info, err := os.Stat(filepath.Join(home, "gavel", "tokens.json")); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file of tokens: %v, %v", info, err)
	}
	get("https://farm.example:7300/build.bazel.remote.execution.v2.Execution", header(stored))
	get("https://b.example/x", header(stored))
	get("grpc://farm.example:7300", "not encrypted")
	for _, other := range []string{"https://farm.example/x", "https://farm.example.org:7300", "https://farm.example:7300@other.example:7300", "https://127.0.0.1:8980/x", "http://other.example"} {
		get(other, `{"headers":{}}`)
	}
	says("not a Bazel credential request", "", "get")
	says(`no "uri"`, "{}", "get")

	t.Setenv(tokenVariable, job)
	get("grpcs://ci.example:7300", "only for the addresses in GAVEL_FARM")
	t.Setenv("GAVEL_FARM", "ci.example:7300")
	get("grpcs://ci.example:7300", header(job))
	get("https://ci.example:7301", `{"headers":{}}`)
	get("grpcs://farm.example:7300", header(stored))
	says("has no token", "", "erase", "--farm", "farm.example:7300")
	get("grpcs://farm.example:7300", "not among them")
}

func TestBazelrcForAnotherMachine(t *testing.T) {
	t.Chdir(t.TempDir())
	own, err := tlsfiles.SelfSigned("c", "k", "farm.example", slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	c := new(cobra.Command)
	c.SetErr(new(strings.Builder))
	flags := bazelrcFlags{certificate: "my farm.crt"}
	rc := bazelrc{address: "192.0.2.1:7300", pages: "https://farm.example:7501", slots: 50, helper: true, bes: true}
	if err := flags.configureTLS(&rc, &gavelv1.EndpointResponse{Certificates: own.Certificate}, cli.NewTerminal(c)); err != nil {
		t.Fatal(err)
	}
	const want = `build --remote_executor=grpcs://farm.example:7300
build --tls_certificate='my farm.crt'
build --jobs=200
build --remote_retries=20
build --bes_backend=grpcs://farm.example:7300
build --bes_results_url=https://farm.example:7501/bazel/
build --bes_upload_mode=nowait_for_upload_complete
build --experimental_build_event_upload_strategy=local
# Each user runs: gavel keys token | gavel credential-helper store --farm farm.example:7300
build --credential_helper=farm.example=gavel
`
	if rc.String() != want {
		t.Errorf("got\n%s\nwant\n%s", rc, want)
	}
	raw, err := os.ReadFile(flags.certificate)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(raw)
	if _, rest := pem.Decode(raw); err != nil || len(rest) > 0 {
		t.Fatalf("the file must have one certificate: %v\n%s", err, raw)
	}
	if _, err := own.Leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: "farm.example"}); err != nil {
		t.Error(err)
	}
	flags.address, rc.address = "other.example:7300", "other.example:7300"
	if err := flags.configureTLS(&rc, &gavelv1.EndpointResponse{Certificates: own.Certificate}, cli.NewTerminal(c)); err == nil || !strings.Contains(err.Error(), "--address") {
		t.Errorf("an address that the certificate lacks: %v", err)
	}
	rc = bazelrc{address: "127.0.0.1:7300"}
	if err := flags.configureTLS(&rc, &gavelv1.EndpointResponse{Certificates: own.Certificate}, cli.NewTerminal(c)); err != nil || !strings.HasPrefix(rc.String(), "build --remote_executor=grpc://127.0.0.1:7300\nbuild --jobs") {
		t.Errorf("on the coordinator's machine: %v\n%s", err, rc)
	}
}

func TestBazelrcTrustsEachCoordinatorBehindAPublicAddress(t *testing.T) {
	t.Chdir(t.TempDir())
	var all [][]byte
	for _, name := range []string{"one", "two"} {
		own, err := tlsfiles.SelfSigned(name+".crt", name+".key", name+".example", slog.New(slog.DiscardHandler), "farm.example")
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, own.Leaf.Raw)
	}
	var said strings.Builder
	c := new(cobra.Command)
	c.SetErr(&said)
	flags := bazelrcFlags{certificate: "farm.crt"}
	rc := bazelrc{address: "farm.example:30300"}
	at := &gavelv1.EndpointResponse{Certificates: all[:1], PeerCertificates: all[1:], MissingPeers: []string{"three"}}
	if err := flags.configureTLS(&rc, at, cli.NewTerminal(c)); err != nil || rc.address != "farm.example:30300" {
		t.Fatalf("Bazel is sent to %s: %v", rc.address, err)
	}
	raw, err := os.ReadFile(flags.certificate)
	if err != nil {
		t.Fatal(err)
	}
	for i, der := range all {
		if !strings.Contains(string(raw), string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))) {
			t.Errorf("the file lacks certificate %d", i)
		}
	}
	if !strings.Contains(said.String(), "three does not answer") {
		t.Errorf("the command says %q", &said)
	}
}
