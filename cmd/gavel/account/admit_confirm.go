package account

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"gavel/api/client"
	"gavel/api/refusal"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/cmd/gavel/ui"
	"gavel/internal/base/shortid"
	"gavel/internal/reapi/tokenclient"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/verify/keys"
)

// showAndConfirm prints whom the farm lets in. If confirm is set, it then ends the hold of the keys that a restore began.
func showAndConfirm(ctx context.Context, call *connect.Call, confirm bool) error {
	f, err := call.Connect(ctx)
	if err != nil {
		return err
	}
	farm, err := readSnapshot(ctx, f)
	if err != nil {
		return cli.NotDone(unchanged, err)
	}
	release := build.KeyRelease(f.Rosters().RecoveryID(f.Cluster()))
	_, held := farm.lists[release.Operator]
	delete(farm.lists, release.Operator)

	t := ui.NewTable("kind", "name", "belongs to", "key or id")
	farm.addKeys(t)
	if err := farm.addTokensAndRules(ctx, f, t); err != nil {
		return cli.NotDone(unchanged, err)
	}
	if err := t.Print(call.Term); err != nil {
		return err
	}
	if farm.admissions.ServesCustomers {
		call.Term.Say("anybody can also open an account, as a customer")
	}
	if !held {
		if confirm {
			call.Term.Say("no key waits for a confirmation: %s", unchanged)
		}
		return nil
	}
	call.Term.Say("an invitation that was revoked or used after the backup works again: see gavel cluster invite --list, and --revoke")
	if !confirm {
		call.Term.Say("the farm was restored, and none of these works yet. Remove all that must stay out: gavel account admit --drop, gavel keys revoke, gavel keys token revoke, gavel ci remove, gavel worker remove")
		call.Term.Say("then let the rest in: gavel account admit --confirm%s", f.Again())
		return nil
	}
	if _, err := f.Do(ctx, build.TypeAdmit, release); err != nil {
		return cli.NotDone("the list is not confirmed", err)
	}
	call.Term.Say("the list is confirmed: these keys, tokens and CI rules work again")
	return nil
}

// addKeys adds a row for each key that the farm serves, except those of the admin and the coordinators.
func (r *snapshot) addKeys(t *ui.Table) {
	var rows [][4]string
	for id, a := range r.accounts {
		if r.letsIn(id) && a.Role != escrow.Admin.String() && a.Role != escrow.Coordinator.String() {
			kind := a.Admission
			if a.Role == escrow.Worker.String() {
				kind = a.Role
			}
			rows = append(rows, [4]string{kind, a.Name, cmp.Or(a.Operator, "-"), keys.Fingerprint(cmp.Or(r.current[id], id))})
		}
	}
	for operator, list := range r.lists {
		for _, m := range list.Members {
			if r.accounts[r.accountOf(m.Account)] == nil {
				rows = append(rows, [4]string{"key", shortid.Of(m.Account), operator, keys.Fingerprint(m.Account)})
			}
		}
	}
	slices.SortFunc(rows, func(a, b [4]string) int { return slices.Compare(a[:], b[:]) })
	for _, row := range rows {
		t.Row(row[0], row[1], row[2], row[3])
	}
}

// letsIn reports whether an account is a member or a customer, and its key is not revoked.
func (r *snapshot) letsIn(account build.ID) bool {
	admission := r.accounts[account].GetAdmission()
	return admission != "" && admission != raftfsm.AdmissionStranger.String() && !r.revoked[account]
}

// addTokensAndRules adds a row for each valid token and each CI rule.
func (r *snapshot) addTokensAndRules(ctx context.Context, f *client.Farm, t *ui.Table) error {
	all, err := tokenclient.List(ctx, f)
	if err != nil {
		return fmt.Errorf("reading the tokens: %w", refusal.Plain(err))
	}
	rules, err := f.CIRules(ctx)
	if err != nil {
		return err
	}
	admitted := map[string]bool{}
	for _, a := range r.accounts {
		admitted[a.Name] = a.Admission != raftfsm.AdmissionStranger.String()
	}
	for _, token := range all {
		if token.State == tokenclient.Valid && admitted[token.Owner] {
			t.Row("token", cmp.Or(token.Name, "-"), token.Owner, shortid.Of(token.Order))
		}
	}
	for _, rule := range rules {
		if admitted[rule.Payer] {
			t.Row("CI rule", rule.Name, rule.Payer, rule.Repository)
		}
	}
	return nil
}
