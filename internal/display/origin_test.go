package display

import (
	"strings"
	"testing"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
)

func TestOriginPrefersTheActionsSourceToNotes(t *testing.T) {
	commit := &gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_COMMIT, Build: []byte{1}, Detail: strings.Repeat("b", 40)}
	project := &gavelv1.InvocationNote{Mnemonic: ProjectMnemonic, Build: []byte{1}, Output: "checkout"}
	for _, c := range []struct {
		source string
		notes  []*gavelv1.InvocationNote
		want   string
	}{
		{"git+https://example.org/acme/shop.git@" + strings.Repeat("a", 40), []*gavelv1.InvocationNote{commit, project}, "shop at aaaaaaaaaaaa"},
		{"", []*gavelv1.InvocationNote{commit, project}, "checkout at bbbbbbbbbbbb"},
		{"", []*gavelv1.InvocationNote{commit}, "commit bbbbbbbbbbbb"},
		{"", []*gavelv1.InvocationNote{project}, "checkout"},
		{"", []*gavelv1.InvocationNote{{Mnemonic: ProjectMnemonic, Build: []byte{2}, Output: "of another build"}}, ""},
	} {
		o := new(Overview)
		o.describe(&action.Action{Argv: []string{"make"}, Source: c.source})
		o.Call(c.notes, []byte{1}, -1)
		if got := o.Origin(); got != c.want {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
}
