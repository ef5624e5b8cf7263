package keys

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cmd/gavel/account"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/cmd/gavel/market"
	"gavel/cmd/gavel/ui"
	"gavel/internal/logins"
	"gavel/internal/logins/keychange"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/verify/keys"
)

// KeyHistoryReport is the JSON output of gavel keys history, one for each account.
type KeyHistoryReport struct {
	Account string           `json:"account"` // hex
	Name    string           `json:"name"`
	Role    string           `json:"role"`
	Key     string           `json:"key"` // fingerprint of the one that is in use
	Revoked bool             `json:"revoked"`
	Events  []keyEventReport `json:"events"`
}

type keyEventReport struct {
	OldKey     string `json:"old_key"`           // fingerprint
	NewKey     string `json:"new_key,omitempty"` // fingerprint; empty of a revocation
	Revoked    bool   `json:"revoked"`
	Reason     string `json:"reason"`
	By         string `json:"by"`
	FarmMillis int64  `json:"farm_millis"`
	WallMillis int64  `json:"wall_millis"` // since 1970
	Index      uint64 `json:"index"`       // of the Raft entry
}

func fingerprintOf(pkix []byte) string {
	if len(pkix) == 0 {
		return ""
	}
	return keys.Fingerprint(keys.ID(pkix))
}

func newKeyHistory(h *gavelv1.KeyHistory) *KeyHistoryReport {
	r := &KeyHistoryReport{
		Account: hex.EncodeToString(h.Account), Name: h.Name, Role: h.Role, Key: fingerprintOf(h.Key), Revoked: h.Revoked, Events: []keyEventReport{},
	}
	for _, e := range h.Events {
		r.Events = append(r.Events, keyEventReport{
			OldKey: fingerprintOf(e.OldKey), NewKey: fingerprintOf(e.NewKey), Revoked: e.Revoked, Reason: e.Reason, By: e.By,
			FarmMillis: e.FarmMillis, WallMillis: e.WallMillis, Index: e.Index,
		})
	}
	return r
}

func (r *KeyHistoryReport) write(term *cli.Terminal) error {
	state := "in use"
	if r.Revoked {
		state = "revoked"
	}
	term.Print("%s (%s)  %s, %s", r.Name, r.Role, r.Key, state)
	if r.Role != ClusterName {
		term.Print("account %s", r.Account)
	}
	t := ui.NewTable("age", "change", "key", "by", "reason", "entry")
	t.Bare, t.Columns[5].Optional = true, true
	for _, e := range r.Events {
		at, change, key := time.UnixMilli(e.WallMillis), "revoked", ui.Cell{Text: e.OldKey, Shown: fmt.Sprintf("%.19s", e.OldKey)}
		if !e.Revoked {
			change, key = "replaced", ui.Cell{Text: e.OldKey + " by " + e.NewKey, Shown: fmt.Sprintf("%.19s by %.19s", e.OldKey, e.NewKey)}
		}
		t.Row(ui.Cell{Text: "  " + at.UTC().Format(time.RFC3339), Shown: ui.Age(at)}, change, key, ui.Cell{Text: "by " + e.By, Shown: e.By},
			fmt.Sprintf("%q", e.Reason), ui.Cell{Text: fmt.Sprint("entry ", e.Index), Shown: fmt.Sprint(e.Index)})
	}
	return t.Print(term)
}

func historyCommand() *cobra.Command {
	return connect.Command(&cobra.Command{
		Use:   "history [NAME]",
		Short: "show which keys were revoked or replaced",
		Long: `Shows when and why keys were revoked or replaced.

  gavel keys history alice    # of one account
  gavel keys history cluster  # of the cluster's own key
  gavel keys history          # of all keys that were ever changed

The farm remembers only the newest changes of each key. Its transparency log has
all of them.`,
		Args: cobra.MaximumNArgs(1),
	}, connect.Requester, "print JSON", connect.First(func(ctx context.Context, f *client.Farm, call *connect.Call) error {
		in := &gavelv1.KeysRequest{}
		if len(call.Args) == 1 {
			in.Name = call.Args[0]
		}
		answer, err := f.Farm().Keys(ctx, in)
		if err != nil {
			return fmt.Errorf("asking for keys: %w", refusal.Plain(err))
		}
		out := []*KeyHistoryReport{}
		for _, h := range answer.Keys {
			out = append(out, newKeyHistory(h))
		}
		if call.JSON {
			return json.NewEncoder(call.Term.Out).Encode(out)
		}
		if len(out) == 0 {
			call.Term.Say("no key was ever revoked or replaced")
		}
		for _, r := range out {
			if err := r.write(call.Term); err != nil {
				return err
			}
		}
		return nil
	}))
}

// warnOfWorker prints a warning if the key belongs to a worker whose loss would leave a pool with too few workers.
func warnOfWorker(ctx context.Context, f *client.Farm, term *cli.Terminal, h *gavelv1.KeyHistory) {
	if h.Role == escrow.Worker.String() {
		market.WarnOfDeparture(ctx, f, term, h.Name, build.Departure{Worker: build.ID(h.Account)})
	}
}

const keyReasonUsage = "why the key changes, a sentence for the log"

// connectToChange checks the reason for a change of keys, and connects as the owner of --key, or as the admin.
func connectToChange(ctx context.Context, call *connect.Call, reason string) (*client.Farm, error) {
	if !build.ValidReason(reason) {
		return nil, cli.Usage("--reason must be one line of at most %d bytes", build.MaxReasonBytes)
	}
	return call.Connect(ctx)
}

// showKeyHistory prints a key's history as JSON. It connects as the admin, because the key that made the
// change may not be valid any more.
func showKeyHistory(ctx context.Context, call *connect.Call) error {
	if !call.JSON {
		return nil
	}
	call.Key = ""
	f, err := call.Connect(ctx)
	if err != nil {
		return err
	}
	h, err := keychange.History(ctx, f, call.Args[0])
	if err != nil {
		return err
	}
	return json.NewEncoder(call.Term.Out).Encode(newKeyHistory(h))
}

func revokeCommand() *cobra.Command {
	var reason string
	role := connect.Admin.WithKeyUsage("the owner's signing key `FILE` (default: the admin's)")
	c := connect.Command(&cobra.Command{
		Use:   "revoke NAME",
		Short: "revoke an account's key",
		Long: `Revokes the key of the account NAME: the farm refuses whatever the key signs
from now on, and ends the key's open streams. What it signed before stays valid,
but a release that rests on a revoked worker fails a check with a recent status
list.

  gavel keys revoke worker-3 --reason "laptop lost" --farm farm
  gavel keys revoke alice --key alice --farm farm

The admin can revoke any key, with keys/admin in the farm's directory, and you
can revoke your own with --key. The farm's log shows every revocation. A worker
whose key is revoked counts as away, and its leases end. With gavel keys rotate
the admin gives the account a new key.

The command names the account's team, tokens, CI rules and images, and says what
becomes of them. The account stays admitted, so the CI jobs that it pays for go
on. If its owner leaves, also drop it with gavel account admit.

The name of the cluster's own key is cluster. The admin's key cannot be revoked.
A coordinator's key cannot be revoked if too few coordinators would be left.`,
		Args: cli.Wants("NAME"),
	}, role, "print the key's history as JSON", func(ctx context.Context, call *connect.Call) error {
		f, err := connectToChange(ctx, call, reason)
		if err != nil {
			return err
		}
		h, err := keychange.History(ctx, f, call.Args[0])
		if err != nil {
			return err
		}
		warnOfWorker(ctx, f, call.Term, h)
		report := account.ReadAdmissionReport(ctx, f, h)
		if _, err := f.Do(ctx, build.TypeRevoke, &build.Revoke{Account: [32]byte(h.Account), Key: build.AccountID(h.Key), Reason: reason}); err != nil {
			return cli.NotDone("the key was not revoked", err)
		}
		call.Term.Say("the key %s of %s is revoked", fingerprintOf(h.Key), call.Args[0])
		report.SayRevoked(call.Term, h)
		return showKeyHistory(ctx, call)
	})
	c.Flags().StringVar(&reason, "reason", "", keyReasonUsage)
	return c
}

func rotateCommand() *cobra.Command {
	var reason string
	role := connect.Admin.WithKeyUsage("the old key `FILE`, which signs the new one; leave it out if the old key was revoked")
	var with []string
	c := connect.Command(&cobra.Command{
		Use:   "rotate NAME NEWKEY",
		Short: "replace an account's key by a new one",
		Long: `Replaces the key of the account NAME by the key in the file NEWKEY. The account
keeps its id, its credits and everything else.

  gavel keys new alice-2
  gavel keys rotate alice alice-2 --key alice --farm farm
  gavel keys rotate admin admin-2 --key farm/keys/admin --farm farm
  gavel keys rotate worker-3 w3-2 --farm farm  # after its key was revoked

Make NEWKEY with gavel keys new: a key that any account ever had is refused. The
old key must sign the new one, so give it with --key. If the old key was
revoked, the admin signs instead, and you leave --key out. The old key's log key
is copied to NEWKEY-log, so that earlier logs stay readable. If that copy
fails, the key is replaced all the same, and the status is 1.

Never overwrite or delete the old key while you keep older backups. Only the
admin's old key restores them, and the restored farm knows only the old keys.
Take a new backup after the change.

The old key's open streams and web logins end. Its tokens stay valid, so the
command names them, and whatever else still gives access.

Worker: it must have no part in a running build, so drain it first. After the
change, name the new file as "key_file" in worker.json and start the worker
again. On a farm of gavel up, rename keys/worker-3 in the farm's directory, and
copy the new file and its .pub there instead.

Cluster: its key needs signatures of the old key and of the admin.
  1. Give every coordinator the new key, as "next_cluster_key" in
     coordinator.json. On a farm of gavel up, store it as keys/cluster-next and
     start the farm again.
  2. gavel keys rotate cluster farm/keys/cluster-next \
         --key farm/keys/cluster --farm farm
  3. When the log has everything that the old key signed, save that key under
     another name, for older backups. Then make the new key "cluster_key". On
     a farm of gavel up, stop it, and rename keys/cluster-next and its .pub to
     keys/cluster.

If the admin's key is lost, or the cluster's key was revoked, a majority of the
coordinators must sign: name their key files with --with. For the admin's key,
also give one of them as --key. gavel keys vouch replaces the admin's key too,
and each coordinator signs on its own machine.`,
		Args: cli.Wants("NAME", "NEWKEY"),
	}, role, "print the key's history as JSON", func(ctx context.Context, call *connect.Call) error {
		fresh, err := keys.Load(ctx, call.Args[1])
		if err != nil {
			return cli.Usage("%v", err)
		}
		if err := rotateKey(ctx, call, reason, fresh, with); err != nil {
			return err
		}
		if call.Args[0] == ClusterName {
			return nil
		}
		return showKeyHistory(ctx, call)
	})
	c.Flags().StringVar(&reason, "reason", "", keyReasonUsage)
	c.Flags().StringSliceVar(&with, "with", nil, "key `FILES` of a majority of coordinators, if the admin's key is lost or the cluster's was revoked")
	return c
}

// rotateKey replaces an account's key with the key fresh. The parameter with lists the key files of the coordinators
// that co-sign the change.
func rotateKey(ctx context.Context, call *connect.Call, reason string, fresh *keys.Signer, with []string) error {
	name, oldKey := call.Args[0], call.Key
	ofCluster := name == ClusterName
	if ofCluster {
		call.Key = "" // the old key signs the change, but the admin sends it
	}
	f, err := connectToChange(ctx, call, reason)
	if err != nil {
		return err
	}
	h, err := keychange.History(ctx, f, name)
	if err != nil {
		return err
	}
	warnOfWorker(ctx, f, call.Term, h) // it is away until it starts with the new key
	m, err := signRotation(ctx, f.Cluster(), h, fresh, oldKey, with)
	if err != nil {
		return err
	}
	m.Reason = reason
	report := account.ReadAdmissionReport(ctx, f, h)
	sender, err := f.Account(ctx)
	if err == nil {
		_, err = f.Do(ctx, build.TypeRotate, m)
	}
	if err != nil {
		return cli.NotDone("the key was not replaced", err)
	}
	if ofCluster {
		call.Term.Say("%s is now the key of the cluster. A coordinator that does not have it as next_cluster_key publishes no log until you start it again with this key; nothing is lost in the meantime", keys.Fingerprint(fresh.ID))
	} else {
		call.Term.Say("%s is now the key of %s", keys.Fingerprint(fresh.ID), name)
		call.Term.Say("%s", keySwitchAdvice(m.OldKey, oldKeyFile(f, m.OldKey), call.Args[1]))
	}
	if ofCluster || !h.Revoked { // after a restore, the admin revokes and replaces an account's key without having it
		call.Term.Say("%s", oldKeyAdvice(h.Role, m.OldKey))
	}
	report.SayReplaced(call.Term, h)
	if sender != m.Account {
		return nil
	}
	if err := f.PassLogKey(call.Args[1], fresh.ID); err != nil {
		return fmt.Errorf("the key was replaced, but the new key does not open the logs of earlier builds: %w. Keep the old key's log key, and copy it to %s", err, call.Args[1]+logins.LogKeySuffix)
	}
	return nil
}

// signRotation loads the key files that sign the replacement of h's key by fresh, and returns the signed command. The
// key oldKey signs only for the cluster.
func signRotation(ctx context.Context, farm build.ID, h *gavelv1.KeyHistory, fresh *keys.Signer, oldKey string, with []string) (_ *build.Rotate, err error) {
	var old *keys.Signer
	if h.Role == ClusterName && oldKey != "" {
		if old, err = keys.Load(ctx, oldKey); err != nil {
			return nil, cli.Usage("%v", err)
		}
	}
	coordinators := make([]*keys.Signer, len(with))
	for i, path := range with {
		if coordinators[i], err = keys.Load(ctx, path); err != nil {
			return nil, cli.Usage("%v", err)
		}
	}
	return keychange.SignRotation(farm, h, fresh, old, coordinators)
}

// ClusterName is the name of the cluster's own key in the commands of gavel keys.
const ClusterName = "cluster"
