//go:build linux

package commands_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/api"
	"gavel/cmd/gavel/builds"
	"gavel/cmd/gavel/commands"
	"gavel/internal/base/dataformat"
	"gavel/internal/farmdir"
	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/longtest"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/dossier"
)

// coordinatorOf is a party of a made-up world as api wants a signer.
type coordinatorOf struct{ *audittest.Party }

func (c coordinatorOf) PublicPKIX() []byte { return c.PKIX }

// A copy of a log is audited from the command line: good, with a byte changed, and
// gone; and copied once more.
func TestAuditCommand(t *testing.T) {
	longtest.Slow(t)
	w, err := audittest.New(audittest.Options{Seed: 6})
	if err != nil {
		t.Fatal(err)
	}
	s, err := w.Serve()
	if err != nil {
		t.Fatal(err)
	}
	dir, again := t.TempDir(), filepath.Join(t.TempDir(), "again")
	if err := s.Write(dir); err != nil {
		t.Fatal(err)
	}
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	gavel := func(want int, args ...string) (string, string) {
		t.Helper()
		var out, errs bytes.Buffer
		if got := commands.Run(t.Context(), args, &out, &errs); got != want {
			t.Errorf("gavel %s: exit status %d, want %d: %s", strings.Join(args, " "), got, want, errs.String())
		}
		return out.String(), errs.String()
	}
	cluster := fmt.Sprintf("%x", w.Cluster)
	for _, other := range []string{"", strings.Repeat("cd", 32)} {
		t.Setenv(dossier.ClusterVariable, other)
		if text, _ := gavel(3, "audit", "--dir", dir); !strings.Contains(text, "Audit again with --cluster ID") || strings.Contains(text, "no violation found") {
			t.Errorf("with the variable %q, the report of an unnamed farm is:\n%s", other, text)
		}
	}
	gavel(0, "audit", "export", "-o", filepath.Join(t.TempDir(), "unnamed"), "--dir", dir)
	gavel(0, "audit", "--dir", dir, "--cluster", cluster)
	t.Setenv(dossier.ClusterVariable, cluster)
	text, _ := gavel(0, "audit", "--dir", dir)
	t.Setenv(dossier.ClusterVariable, "")
	for _, says := range []string{"no violation found", "not proven:", "SIMULATED"} {
		if !strings.Contains(text, says) {
			t.Errorf("the report does not say %q:\n%s", says, text)
		}
	}
	if err := dataformat.Mark(dir); err != nil { // as in a plain copy of a node's log
		t.Fatal(err)
	}
	gavel(0, "audit", "export", "-o", again, "--dir", dir)
	if _, says := gavel(2, "audit", "export", "-o", again, "--dir", dir); !strings.Contains(says, again+" is not empty") || strings.Contains(says, "cannot audit the log") {
		t.Errorf("exported over itself: %s", says)
	}
	gavel(2, "audit", "export", "--dir", dir)
	gavel(2, "audit", "--dir", filepath.Join(dir, "missing"))
	gavel(2, "audit", "--dir", dir, "--url", "http://127.0.0.1:1")
	gavel(2, "audit", "--dir", dir, "--cluster", "12")
	farm, another := t.TempDir(), strings.Repeat("ab", 32)
	if err := os.WriteFile(farmdir.Dir(farm).Genesis(), wire.Encode(s.Genesis), 0o644); err != nil {
		t.Fatal(err)
	}
	if _, says := gavel(2, "audit", "--farm", farm, "--cluster", another); !strings.Contains(says, fmt.Sprintf("the farm in %s is cluster %x, but you gave --cluster %s", farm, w.Cluster, another)) {
		t.Errorf("another cluster: %s", says)
	}

	t.Setenv(dossier.FarmVariable, farm)

	// A receipt as a coordinator signs it, and as gavel submit keeps it.
	var batch build.Batch
	for i := len(w.Entries) - 1; len(batch.Commands) == 0; i-- {
		if wire.Decode(w.Entries[i].Data, &batch) != nil || len(batch.Commands) == 0 || !batch.Commands[0].Type.Signed() {
			batch = build.Batch{}
			continue
		}
		receipt, err := api.NewReceipt(w.Cluster, coordinatorOf{w.Coordinators[0]}, wire.Encode(&batch.Commands[0]), w.Entries[i].Index, w.Applied[i].Outcomes[0])
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(t.TempDir(), "receipt.json")
		if err := builds.KeepReceipt(path, receipt); err != nil {
			t.Fatal(err)
		}
		if text, _ := gavel(0, "audit", "--fresh", "--dir", dir, "--receipt", path); !strings.Contains(text, "receipts: 1") {
			t.Error(text)
		}
		for _, unchecked := range []uint64{0, 1 << 40} { // never logged, and not published yet
			other, err := api.NewReceipt(w.Cluster, coordinatorOf{w.Coordinators[0]}, wire.Encode(&batch.Commands[0]), unchecked, w.Applied[i].Outcomes[0])
			if err == nil {
				err = builds.KeepReceipt(path, other)
			}
			if err != nil {
				t.Fatal(err)
			}
			if text, _ := gavel(3, "audit", "--dir", dir, "--receipt", path, "--json"); !strings.Contains(text, `"verdict":"unconfirmed"`) || !strings.Contains(text, "receipt receipt.json") {
				t.Errorf("a receipt for index %d: %s", unchecked, text)
			}
		}
		receipt.Index--
		if receipt.Signature, err = w.Coordinators[0].Sign([]byte("something else")); err != nil {
			t.Fatal(err)
		}
		if err := builds.KeepReceipt(path, receipt); err != nil {
			t.Fatal(err)
		}
		gavel(2, "audit", "--fresh", "--dir", dir, "--receipt", path)
	}

	name := filepath.Join(again, "epoch", "2")
	raw, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	raw[len(raw)/2] ^= 1
	if err := os.WriteFile(name, raw, 0o644); err != nil {
		t.Fatal(err)
	}
	text, _ = gavel(1, "audit", "--dir", again, "--json")
	var report struct {
		Leaves, Builds, Auctions, Draws, Transfers *uint64
		Deviations                                 []struct {
			Leaf             json.RawMessage // null for what is no leaf
			Field, Want, Got *string
		}
	}
	if err := json.Unmarshal([]byte(text), &report); err != nil {
		t.Fatal(err)
	}
	if report.Leaves == nil || report.Builds == nil || report.Auctions == nil || report.Draws == nil || report.Transfers == nil || len(report.Deviations) == 0 || len(report.Deviations[0].Leaf) == 0 || report.Deviations[0].Field == nil {
		t.Errorf("the report is %s", text)
	}
}
