package account

import (
	"strings"
	"testing"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/shortid"
	"gavel/internal/reapi/tokenclient"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// A replaced key once got no report, although the tokens that it had made went on working.
func TestEachChangeNamesWhatStillGivesAccess(t *testing.T) {
	held := &holdings{
		tokens: []tokenclient.Listed{{Order: key("token"), Name: "laptop", Owner: "ann", State: tokenclient.Valid}},
		rules:  []client.CIRule{{Name: "app", Payer: "ann"}},
	}
	as := func(admission raftfsm.Admission) *AdmissionReport {
		farm := sampleRoll(t, listOf("acme", "ann", "unused"))
		farm.accounts[key("ann")].Admission = admission.String()
		return &AdmissionReport{held: held, farm: farm, hasPrivate: true}
	}
	ann := &gavelv1.KeyHistory{Account: rawKey("ann"), Name: "ann", Role: "requester"}
	admin := &gavelv1.KeyHistory{Account: rawKey("admin"), Name: "admin", Role: "admin"}
	dropped := []build.ID{key("ann")}
	byOwner := &AdmissionReport{held: held, farm: new(snapshot)}
	for name, c := range map[string]struct {
		lines     []string
		want      string
		endsToken bool
	}{
		"dropped":               {as(raftfsm.AdmissionStranger).droppedLines("acme", dropped), "token laptop: refused", false},
		"dropped to a customer": {as(raftfsm.AdmissionCustomer).droppedLines("acme", dropped), "token laptop: valid only", true},
		"revoked":               {as(raftfsm.AdmissionMember).revokedLines(ann), "admit acme --drop ann", false},
		"revoked by its owner":  {byOwner.revokedLines(ann), "token laptop: revoked", false},
		"replaced":              {byOwner.replacedLines(ann), "token laptop: still valid", true},
		"the admin's replaced":  {as(raftfsm.AdmissionMember).replacedLines(admin), shortid.Of(key("unused")), false},
	} {
		said := strings.Join(c.lines, "\n")
		for _, want := range []string{c.want, "token laptop", "CI rule app", "gavel backup"} {
			if !strings.Contains(said, want) {
				t.Errorf("%s: the report lacks %q:\n%s", name, want, said)
			}
		}
		onTerminal := cli.Fit(said, 40)
		if strings.Contains(onTerminal, "gavel keys token revoke "+shortid.Of(key("token"))) != c.endsToken {
			t.Errorf("%s: want a command that ends the token: %v, got:\n%s", name, c.endsToken, said)
		}
	}
}
