package logpublisher

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"testing"

	"gavel/api/action"
	"gavel/cas"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
)

// Under newer rules, the older form of a statement by a worker of an earlier release still
// counts. Under older rules the newer form does not, because other coordinators may not
// know it.
func TestStatementHasTheFormThatItsAuthorSigned(t *testing.T) {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	pkix, err := x509.MarshalPKIXPublicKey(public)
	if err != nil {
		t.Fatal(err)
	}
	worker := ID{1}
	a := &action.Action{Digest: cas.Of([]byte("a")), Command: cas.Of([]byte("c")), InputRoot: cas.Of(nil), Argv: []string{"make"}, Root: "host", TimeoutMillis: 1}
	m := &build.Manifest{Status: build.StatusExited}
	for _, c := range []struct {
		rules        build.Rules
		signed, want attest.Form
	}{
		{build.RulesStated, attest.FormStated, attest.FormStated},
		{build.RulesStated, attest.FormFirst, attest.FormFirst},
		{build.RulesRepeat, attest.FormFirst, attest.FormFirst},
		{build.RulesRepeat, attest.FormStated, attest.FormFirst},
	} {
		tr := &build.Transcript{
			Parties: []build.Party{{ID: worker, Key: pkix, Name: "w"}},
			Build:   build.Build{Rules: c.rules, Attempts: []build.Attempt{{Worker: worker}}},
		}
		of := &tr.Build.Attempts[0]
		in := func(f attest.Form) []byte {
			by := action.AuthorOf(tr.Cluster, tr.Build.ID, of, build.Worker{ID: worker, Name: "w"}, false)
			by.Form = f
			statement, err := a.Provenance(by, m).Statement()
			if err != nil {
				t.Fatal(err)
			}
			return statement
		}
		of.Opening.Signature = ed25519.Sign(private, attest.Payload(in(c.signed)))
		got, err := statementOf(tr, 0, a, m, func(st []byte) bool { return ed25519.Verify(public, attest.Payload(st), of.Opening.Signature) })
		if err != nil || !bytes.Equal(got, in(c.want)) {
			t.Errorf("under rules %d, signed in form %d: %s, %v", c.rules, c.signed, got, err)
		}
	}
}
