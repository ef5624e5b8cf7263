package recovery

import (
	"encoding/hex"
	"encoding/pem"
	"fmt"
	"strings"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/verify/keys"
	"gavel/verify/logleaves"
)

// listKeys lists the revoked and replaced keys of all accounts except the admin and the remaining coordinator.
func (c *comparison) listKeys() {
	for _, a := range c.keptAccounts() {
		change := c.keyChanges[a.ID]
		_, coordinates := c.kept.Member(a.ID)
		if change == nil || a.Role == escrow.Admin || coordinates {
			continue
		}
		var revoke []string
		if !c.kept.KeyRevoked(a.ID) {
			revoke = []string{c.asAdmin(withReason(change.Reason, "keys", "revoke", a.Name)...)}
		}
		if !change.Revoked {
			c.listReplacement(a, change, revoke)
		} else if revoke != nil {
			c.add(fmt.Sprintf("the key of %s was revoked", a.Name), revoke...)
		}
	}
}

// listReplacement lists a replaced key. The admin can replace only a revoked key, so the commands in revoke come first.
func (c *comparison) listReplacement(a *raftfsm.Account, change *logleaves.Key, revoke []string) {
	file, found, commands := c.rotation(a.Name, change)
	var notes []string
	if !found {
		notes = append(notes, fmt.Sprintf("that key's file is not here, so give the new key %s to the owner of %s", file, a.Name))
	}
	if revoke != nil && len(c.kept.StandingOrders(a.ID)) > 0 {
		notes = append(notes, "the revocation also ends the account's tokens")
	}
	c.addWithNote(fmt.Sprintf("the key of %s was replaced by %s", a.Name, keys.Fingerprint(newKeyOf(change))), strings.Join(notes, "; "), append(revoke, commands...)...)
}

// listAdminKey lists a replaced key of the admin. All later commands use the new key.
func (c *comparison) listAdminKey() {
	admin := build.AccountID(c.kept.Genesis().AdminKey)
	change := c.keyChanges[admin]
	if change == nil {
		return
	}
	file, found, commands := c.rotation(c.kept.Name(admin), change)
	note := fmt.Sprintf("from then on the admin's key is %s. Keep the old key for older backups", file)
	if !found {
		note = fmt.Sprintf("that key's file is not here, so the admin gets the new key %s. Copy it to another machine, and keep the old key for older backups", file)
	}
	c.addWithNote("the admin's key was replaced by "+keys.Fingerprint(newKeyOf(change)), note, commands...)
	c.options.Key = file
}

// rotation returns the commands that replace an account's key, and the file of the new key. A new key must sign its own
// rotation. So the commands make another key, unless the file of the logged key is found.
func (c *comparison) rotation(name string, change *logleaves.Key) (file string, found bool, commands []string) {
	file, found = findKey(c.options.KeyDirs, newKeyOf(change))
	if !found {
		file = freeKeyFile(c.options.NewKeyDir, name+"-new")
		commands = []string{shellLine("gavel", "keys", "new", file)}
	}
	return file, found, append(commands, c.asAdmin(withReason(change.Reason, "keys", "rotate", name, file)...))
}

func newKeyOf(change *logleaves.Key) raftfsm.ID {
	pkix, _ := hex.DecodeString(string(change.NewKey)) // a leaf with other text is not read
	return build.AccountID(pkix)
}

func (c *comparison) listClusterKey() {
	const steps = "the coordinator must first be started with the new key: follow the steps for the cluster's key in gavel keys rotate --help"
	switch change := c.keyChanges[build.ClusterKeyID(c.kept.Cluster())]; {
	case change == nil:
	case change.Revoked:
		c.add("the cluster's key was revoked", c.asAdmin(withReason(change.Reason, "keys", "revoke", raftfsm.RoleCluster)...))
	default:
		c.addWithNote("the cluster's key was replaced by "+keys.Fingerprint(newKeyOf(change)), steps)
	}
}

// listTreasurer lists a replaced treasurer. The command takes a public key's file, so another command writes that file.
func (c *comparison) listTreasurer() {
	former := c.kept.Treasurer()
	if former == (raftfsm.ID{}) || former == c.newer.Treasurer() {
		return
	}
	next, known := c.kept.Account(c.newer.Treasurer())
	if !known {
		next, _ = c.newer.Account(c.newer.Treasurer())
	}
	file := freeKeyFile(c.options.NewKeyDir, "next-treasurer") + keys.PublicSuffix
	text := string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: next.Key}))
	c.add(fmt.Sprintf("the treasurer %s was replaced by %s", c.kept.Name(former), next.Name),
		shellLine("printf", "%b", strings.ReplaceAll(text, "\n", `\n`))+" >"+shellLine(file),
		c.asAdmin("treasurer", "set", file, "--name", next.Name))
}
