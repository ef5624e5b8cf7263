package statement

import (
	"bytes"
	"cmp"
	"encoding/csv"
	"slices"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/shortid"
	"gavel/internal/money/csvcells"
	"gavel/raftfsm"
	"gavel/raftfsm/escrow"
)

// boughtBuild is a requester's line for a build.
type boughtBuild struct {
	id      raftfsm.ID
	account *Account
	cost    escrow.Credits
	lineEnd int // the offset in Books.text behind the line
}

// Project contains the totals of an account's builds for one project. It is no part of the invoice, because the log has
// no projects.
type Project struct {
	Account string         `json:"account"`
	Name    string         `json:"project"` // empty for the builds that name none
	Builds  int            `json:"builds"`
	Cost    escrow.Credits `json:"cost"`
}

// Builds returns the ids of the builds that the accounts have requested in the month.
func (b *Books) Builds() (ids []raftfsm.ID) {
	for _, bought := range b.bought {
		ids = append(ids, bought.id)
	}
	return ids
}

// Name returns the lines of Close with the project, job and commit of each build. Call it after Close.
func (b *Books) Name(purposes map[raftfsm.ID]api.Purpose) []byte {
	const emptyCells = len(",,\n")
	var out bytes.Buffer
	w, text, copied := csv.NewWriter(&out), b.text.Bytes(), 0
	for _, bought := range b.bought {
		out.Write(text[copied : bought.lineEnd-emptyCells])
		_ = w.Write(purposeCells(purposes[bought.id])) // a buffer never fails
		w.Flush()
		copied = bought.lineEnd
	}
	out.Write(text[copied:])
	return out.Bytes()
}

// Projects returns the totals by account and project. An account's most expensive project comes first. Call it after Close.
func (b *Books) Projects(purposes map[raftfsm.ID]api.Purpose) []Project {
	all, places := []Project{}, map[[2]string]int{}
	for _, bought := range b.bought {
		name := purposes[bought.id].Project
		i, known := places[[2]string{bought.account.ID, name}]
		if !known {
			i = len(all)
			places[[2]string{bought.account.ID, name}] = i
			all = append(all, Project{Account: bought.account.Name, Name: name})
		}
		all[i].Builds++
		all[i].Cost += bought.cost // Usage.add has checked the account's sum
	}
	slices.SortFunc(all, func(x, y Project) int {
		return cmp.Or(cmp.Compare(x.Account, y.Account), cmp.Compare(y.Cost, x.Cost), cmp.Compare(x.Name, y.Name))
	})
	return all
}

func purposeCells(p api.Purpose) []string {
	return []string{csvcells.Text(p.Project), csvcells.Text(p.Job), csvcells.Text(p.Commit)}
}

// purposesIn returns the purposes that a statement names. It stops at a malformed line, which the comparison with the log
// then reports.
func purposesIn(lines []byte) map[raftfsm.ID]api.Purpose {
	all, r := map[raftfsm.ID]api.Purpose{}, csv.NewReader(bytes.NewReader(lines))
	r.FieldsPerRecord = len(header)
	kind, build := slices.Index(header, "kind"), slices.Index(header, "build")
	for row, err := r.Read(); err == nil; row, err = r.Read() {
		if id, ok := shortid.Whole(row[build]); ok && row[kind] == kindBuild {
			cells := row[loggedColumns:]
			all[id] = api.PurposeOf(&gavelv1.Purpose{Project: csvcells.Plain(cells[0]), Job: csvcells.Plain(cells[1]), Commit: csvcells.Plain(cells[2])})
		}
	}
	return all
}
