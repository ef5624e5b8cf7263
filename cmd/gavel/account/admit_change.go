package account

import (
	"fmt"
	"slices"
	"strings"

	"gavel/internal/base/shortid"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// party is a key or an account, as the admin has named it.
type party struct {
	Name    string   // of an account; empty for a key
	Key     build.ID // the hash of a key
	Machine string   // empty if none was named
}

// change is the admin's requested change to an operator's key list.
type change struct {
	Operator string
	Outside  bool
	// Replace is true if Add replaces the whole list. The operator's workers stay on the list in any case.
	Replace   bool
	Add, Drop []party
}

// edit is a change to an operator's key list in which names and keys have been resolved to accounts.
type edit struct {
	add   []build.Member
	drop  []build.ID
	kept  []build.Member // the workers that stay although a new list lacks them
	notes []string
}

// plan resolves the names and keys in a change to accounts. An error is a message for the admin, and means that the
// change must not be sent.
func (r *snapshot) plan(c *change) (*edit, error) {
	e := new(edit)
	for _, p := range c.Add {
		if err := r.planAdd(e, c, p); err != nil {
			return nil, err
		}
	}
	for _, p := range c.Drop {
		if err := r.planDrop(e, c.Operator, p); err != nil {
			return nil, err
		}
	}
	if c.Replace {
		r.planRest(e, c.Operator)
		if len(e.drop) > 0 {
			return nil, r.unnamedDrops(e, c.Operator)
		}
	}
	r.warnOfOwnWorkers(e, c.Operator)
	return e, nil
}

// warnOfOwnWorkers adds a warning to e if it adds users to an operator that also has workers. A worker never builds for
// the users of its own operator. So these users cannot build at all if the farm has no other workers.
func (r *snapshot) warnOfOwnWorkers(e *edit, operator string) {
	isUser := func(m build.Member) bool { return m.Machine == "" && !r.isWorker(m.Account) }
	isWorker := func(m build.Member) bool { return r.isWorker(m.Account) }
	if slices.ContainsFunc(e.add, isUser) && slices.ContainsFunc(r.list(operator).Members, isWorker) {
		e.notes = append(e.notes, fmt.Sprintf("warning: %s has workers, and a worker never builds for the users of its own operator. If they should use these workers, drop the users and add them to another operator, such as staff", operator))
	}
}

func (e *edit) adds(account build.ID) bool {
	return slices.ContainsFunc(e.add, func(m build.Member) bool { return m.Account == account })
}

func (r *snapshot) planAdd(e *edit, c *change, p party) error {
	id, err := r.find(p)
	if err != nil {
		return err
	}
	m, name := build.Member{Account: id, Machine: p.Machine}, r.name(id)
	if other := r.accounts[id].GetOperator(); other != c.Operator && slices.Contains(r.names(r.list(other).Members), name) {
		return fmt.Errorf("%s belongs to operator %s. First run: gavel account admit %[2]s --drop %[1]s", name, other)
	}
	if old, listed := r.entry(r.list(c.Operator), id); listed && m.Machine == "" && (!c.Replace || r.isWorker(id)) {
		m.Machine = old.Machine
	}
	if w := r.workers[id]; w != nil {
		if w.Operator != c.Operator {
			return fmt.Errorf("%s is a worker of operator %s, and a worker cannot change its operator", name, w.Operator)
		}
		if p.Machine != "" && p.Machine != w.Machine {
			e.notes = append(e.notes, fmt.Sprintf("warning: %s stays on machine %s, because a registered worker cannot change its machine", name, w.Machine))
		}
		m.Machine = w.Machine
	}
	if !c.Replace && r.isWorker(id) && r.workers[id] == nil && m.Machine == "" {
		return fmt.Errorf("%s is a worker that has not registered, so its machine is unknown. Write %[1]s=MACHINE, with the machine of its worker.json", name)
	}
	if e.adds(id) && !slices.Contains(e.add, m) {
		return fmt.Errorf("%s is named twice, with different machines", name)
	}
	if r.revoked[id] {
		e.notes = append(e.notes, fmt.Sprintf("warning: the key of %s is revoked. Give the account a new key with gavel keys rotate", name))
	}
	if !e.adds(id) {
		e.add = append(e.add, m)
	}
	return nil
}

func (r *snapshot) planDrop(e *edit, operator string, p party) error {
	list := r.lists[operator]
	if list == nil {
		return fmt.Errorf("there is no operator %s", operator)
	}
	id, err := r.find(p)
	if at := slices.IndexFunc(list.Members, func(m build.Member) bool { return shortid.Of(r.accountOf(m.Account)) == p.Name }); at >= 0 {
		id, err = r.accountOf(list.Members[at].Account), nil
	}
	if err != nil {
		return fmt.Errorf("%w. %s", err, r.describe(list))
	}
	name := r.name(id)
	_, listed := r.entry(list, id)
	switch a := r.accounts[id]; {
	case !listed && a.GetOperator() != "":
		return fmt.Errorf("%s belongs to operator %s, not to %s", name, a.Operator, operator)
	case r.workers[id] != nil && !r.revoked[id] && a.Founder:
		return fmt.Errorf("%s is a worker of the farm's genesis, and would stay a member. First run: gavel keys revoke %[1]s", name)
	case r.workers[id] != nil && !r.revoked[id]:
		return fmt.Errorf("%s is a registered worker, and would go on building. With the admin's key, this command removes it and drops its key: gavel worker remove %[1]s", name)
	case !listed:
		return fmt.Errorf("operator %s does not list %s. %s", operator, name, r.describe(list))
	case e.adds(id):
		return fmt.Errorf("%s is named after both --add and --drop", name)
	}
	if !slices.Contains(e.drop, id) {
		e.drop = append(e.drop, id)
	}
	return nil
}

// planRest handles the entries of an operator's old key list that the replacing list omits. It keeps the workers, and
// drops all other entries.
func (r *snapshot) planRest(e *edit, operator string) {
	for _, m := range r.list(operator).Members {
		switch id := r.accountOf(m.Account); {
		case e.adds(id), slices.Contains(e.drop, id):
		case r.workers[m.Account] != nil, r.isWorker(m.Account) && m.Machine != "": // the second has joined, and has not started yet
			e.kept = append(e.kept, m)
		default:
			e.drop = append(e.drop, id)
		}
	}
}

// unnamedDrops returns the refusal of a whole list that lacks some of the operator's keys. The admin may have forgotten
// --add, or may want these keys out, so neither keeping nor dropping them is safe.
func (r *snapshot) unnamedDrops(e *edit, operator string) error {
	var lacking []string
	for _, id := range e.drop {
		lacking = append(lacking, r.name(id))
	}
	slices.Sort(lacking)
	return fmt.Errorf("the new list lacks %s. To add keys and keep the others, give --add. To drop them, first run: gavel account admit %s --drop %s",
		strings.Join(lacking, ", "), operator, strings.Join(lacking, " "))
}

func (r *snapshot) isWorker(id build.ID) bool {
	return r.accounts[id].GetRole() == escrow.Worker.String()
}

// find returns the account id for a name or a key. For a key without an account, it returns the id that the account
// will have.
func (r *snapshot) find(p party) (build.ID, error) {
	if p.Name == "" {
		return r.accountOf(p.Key), nil
	}
	for id, a := range r.accounts { // names are unique, so the order does not matter
		if a.Name == p.Name {
			return id, nil
		}
	}
	return build.ID{}, fmt.Errorf("there is no account %s. For a key, name its file, such as %[1]s.pub", p.Name)
}

// describe returns a message that names all entries of a key list, so that the admin can drop a key without having its
// file.
func (r *snapshot) describe(list *build.Admit) string {
	if len(list.Members) == 0 {
		return list.Operator + " has no keys"
	}
	return list.Operator + " has: " + strings.Join(r.names(list.Members), ", ")
}

// edited returns an operator's list after an edit.
func (r *snapshot) edited(c *change, e *edit) (*build.Admit, error) {
	old := r.list(c.Operator)
	list := &build.Admit{Operator: c.Operator, Members: old.Members, Outside: old.Outside || c.Outside}
	for _, id := range e.drop {
		list = r.without(list, id)
	}
	fits := true
	for _, m := range e.add {
		list, fits = r.without(list, m.Account).With(m)
	}
	if !fits {
		return nil, fmt.Errorf("%s would have %d keys, which is more than an operator can have: drop some, or use another operator", c.Operator, len(list.Members))
	}
	return list, nil
}

// has reports whether the farm has exactly this list.
func (r *snapshot) has(list *build.Admit) bool {
	old := r.lists[list.Operator]
	return old != nil && old.Outside == list.Outside && slices.Equal(old.Members, list.Members)
}
