package service

import (
	"strings"
	"testing"

	"gavel/api"
	"gavel/coordinator/ciruns"
	"gavel/internal/testkit/fsmtest"
	"gavel/internal/testkit/kvtest"
	"gavel/raftfsm/build"
)

func TestOnlyThePayerNamesABuildAndReadsTheNames(t *testing.T) {
	f := newFarm(t)
	f.server.Purposes = ciruns.OpenPurposes(kvtest.Open(t), nil)
	ann, ben, admin := f.requester, f.stranger, f.dial(string(fsmtest.Admin))
	shop, blog := api.Purpose{Project: "shop", Job: "test", Commit: "c0ffee"}, api.Purpose{Project: "blog"}
	p, requests := newProject(t, "int main;"), byte(0)
	submit := func(by *party, purpose api.Purpose, replaces build.ID) build.ID {
		t.Helper()
		upload(t, by, p.blobs...)
		terms := p.terms("house")
		terms.Cached, terms.Replaces = true, replaces
		requests++
		receipt, err := by.SubmitAs(t.Context(), [16]byte{requests}, &terms, purpose)
		check(t, err)
		return build.ID(receipt.Subject)
	}
	want := func(what string, reader *party, id build.ID, purpose api.Purpose) {
		t.Helper()
		got, err := reader.Purposes(t.Context(), []build.ID{{1}, id})
		if err != nil || got[id] != purpose || got[build.ID{1}] != (api.Purpose{}) {
			t.Errorf("%s: %v, %v, want %v", what, got, err, purpose)
		}
	}
	cancel := func(id build.ID) {
		t.Helper()
		_, err := ann.Do(t.Context(), build.TypeCancel, &build.Cancel{Build: id})
		check(t, err)
	}

	first := submit(ann, shop, build.ID{})
	if joined := submit(ann, blog, build.ID{}); joined != first {
		t.Fatal("the second request has not joined the first")
	}
	want("the payer, after a join", ann, first, shop)
	want("the admin", admin, first, shop)
	want("another account", ben, first, api.Purpose{})

	cancel(first)
	cancel(first)
	second := submit(ann, api.Purpose{}, first)
	want("a try without names", ann, second, shop)
	cancel(second)
	third := submit(ann, blog, second)
	want("a try with other names", ann, third, shop)
	want("another account that claims a try", ben, submit(ben, api.Purpose{}, first), api.Purpose{})
	want("the first try, at the end", ann, first, shop)

	p = newProject(t, "int unnamed;")
	unnamed := submit(ann, api.Purpose{}, build.ID{})
	submit(ann, blog, build.ID{})
	want("a build without names, after a join", ann, unnamed, api.Purpose{})

	p = newProject(t, "int odd;")
	odd := submit(ann, api.Purpose{Project: "a\r\n\xff", Job: "x" + strings.Repeat("ü", 200)}, build.ID{})
	want("odd names", ann, odd, api.Purpose{Project: "a\uFFFD\uFFFD\uFFFD", Job: "x" + strings.Repeat("ü", 99)})
}

func TestACachedAnswerKeepsThePayersNames(t *testing.T) {
	f := newFarm(t)
	f.server.Purposes = ciruns.OpenPurposes(kvtest.Open(t), nil)
	p := newProject(t, "int main;")
	id := f.settle(p, "binary")
	terms := p.terms("house")
	terms.Cached = true
	receipt, err := f.requester.SubmitAs(t.Context(), [16]byte{1}, &terms, api.Purpose{Project: "blog"})
	check(t, err)
	if got, err := f.requester.Purposes(t.Context(), []build.ID{id}); build.ID(receipt.Subject) != id || len(got) > 0 || err != nil {
		t.Errorf("the answer is build %x, want %x. Its names are %v, %v", receipt.Subject, id, got, err)
	}
}
