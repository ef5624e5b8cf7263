package actioncache

import (
	"encoding/hex"
	"strings"

	"gavel/cas"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// A row of the cache is called HASH or HASH-ID after its action. The releases have HASH for everybody and HASH-OWNER
// for an account, and these answer every instance name. All other ids are hashes of what a row is for. So all names
// have the form that the mirrors of a release take.

// name is the digest by which a client refers to an action, either SHA-256 or BLAKE3.
type name struct {
	cas.Digest
	blake3 bool
}

// names returns the known digests of the action, with the SHA-256 digest first.
func (q Query) names() (all []name) {
	for _, n := range []name{{q.Action, false}, {q.Blake3, true}} {
		if n.Digest != (cas.Digest{}) {
			all = append(all, n)
		}
	}
	return all
}

// id returns the id of one of the cache's database rows about action n. The argument `kind` names the type of row, such
// as "judgement". The argument `circle` identifies the accounts that share the row: a single owner, or a team.
func (n name) id(kind, instance string, circle build.ID) build.ID {
	function := "sha256"
	if n.blake3 {
		function = "blake3"
	}
	return wire.NewHasher("action-cache").Text(kind).Text(function).I64(n.Size).Text(instance).Fixed(circle).Sum()
}

// keyOf returns the key of a row about an action.
func keyOf(d cas.Digest, id *build.ID) string {
	if id == nil {
		return d.Hash
	}
	return d.Hash + "-" + hex.EncodeToString(id[:])
}

// reader is a caller of the cache, with its account's current team.
type reader struct {
	id, account build.ID
	raftfsm.Teammate
}

func (c *Config) readerOf(caller build.ID) reader {
	account := c.accountOf(caller)
	return reader{caller, account, c.Teammate(account, "")}
}

func (r reader) team() build.ID { return wire.NewHasher("team").Text(r.Team).Sum() }

// readCircles returns the ids under which r looks for results that clients have uploaded. One id stands for r alone. If
// r has a team, a second id stands for that team.
//
// Customers in a team share a different id than its members do. So customers' uploads cannot push out those of members.
// And the verdict on a customer's upload reveals nothing about a member's build.
func (r reader) readCircles() []build.ID {
	switch {
	case r.Team == "":
		return []build.ID{r.id}
	case r.Customer:
		return []build.ID{r.id, wire.NewHasher("customers of a team").Text(r.Team).Sum()}
	}
	return []build.ID{r.id, r.team()}
}

// writeCircles returns the ids under which the results that r uploads are listed. Each id stands for a circle of
// accounts that may get those results: r alone, or r's team. An isolated CI job, which may run code from outside,
// uploads only for itself.
func (r reader) writeCircles() []build.ID {
	if r.Isolated {
		return []build.ID{r.id}
	}
	return r.readCircles()
}

// author identifies who added a result to the cache.
type author struct {
	Owner, Account build.ID
	Rule           string // see raftfsm.Teammate
}

func (r reader) author() author { return author{r.id, r.account, r.Rule} }

// Code is the canonical encoding.
func (a *author) Code(c *wire.Coder) {
	c.Bytes32(&a.Owner)
	c.Bytes32(&a.Account)
	c.String(&a.Rule, build.MaxCITextBytes)
}

// inTeam reports whether an author is another account that is currently in the reader's team. Two users of the same
// account do not count as teammates.
func (c *Config) inTeam(r reader, a author) bool {
	return r.Team != "" && a.Account != r.account && c.Teammate(a.Account, a.Rule).Team == r.Team
}

// sharesUpload reports whether the reader may use an author's uploads because they are teammates.
func (c *Config) sharesUpload(r reader, a author) bool {
	return r.Uploads && a.Account != r.account && r.SharesUploads(c.Teammate(a.Account, a.Rule))
}

// slots holds the database keys under which one caller may find the farm's result for an action: the caller's own key,
// two keys of its team, and the public key.
//
// A team has separate keys for verified and unverified results, so that an unverified result cannot replace a verified
// one. Both are empty if the caller has no team. The field `public` is empty if the action is named by a BLAKE3 digest.
type slots struct{ own, teamVerified, team, public string }

func (s entries) slots(who reader, n name, instance string, anyInstance bool) (out slots) {
	at := func(kind string, circle build.ID) string {
		if anyInstance {
			kind, instance = kind+" of any instance", ""
		}
		return keyOf(n.Digest, new(n.id(kind, instance, circle)))
	}
	switch {
	case n.blake3:
		out.own = at("result", who.id)
	case anyInstance:
		out.own, out.public = keyOf(n.Digest, &who.id), keyOf(n.Digest, nil)
	default:
		out.own, out.public = at("result", who.id), at("result", build.ID{})
	}
	if who.Team != "" {
		out.teamVerified, out.team = at("verified result", who.team()), at("result", who.team())
	}
	return out
}

// listMark is the prefix of a row id in the cache's database that marks the row as a list of uploads (results that
// clients built themselves). Unlike other rows, such a list changes. So coordinators that copy it to each other must
// compare its version.
const listMark = "0000000000000000"

func isList(key string) bool { return strings.Contains(key, "-"+listMark) }

// lists returns the keys of the rows that list an action's uploads, one for each circle (an owner or a team).
func (s entries) lists(n name, instance string, circles ...build.ID) (keys []string) {
	for _, circle := range circles {
		id := n.id("uploads", instance, circle)
		clear(id[:len(listMark)/2])
		keys = append(keys, keyOf(n.Digest, &id))
	}
	return keys
}
