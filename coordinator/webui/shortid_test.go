package webui

import (
	"fmt"
	"html"
	"net/http"
	"strings"
	"testing"

	"gavel/coordinator/logpublisher"
	"gavel/raftfsm/build"
)

// twins is a log in which two ids begin with any digits.
type twins struct{ *logpublisher.Publisher }

func (twins) SettledIDs(string, int) ([]build.ID, error) { return []build.ID{{1}, {2}}, nil }

func TestAShortIDWorksInEveryAddress(t *testing.T) {
	h := newHistory(t, 1, 0)
	id := fmt.Sprintf("%x", h.logged[0].Build)
	parts := []string{"", "?of=run", "/action/3", "/difference", "/log", "/inputs?path=a%2Fb&download", "/outputs", "/attestation/w%201", "/dossier"}
	for _, part := range parts {
		if page := html.UnescapeString(h.read("/build/"+strings.ToUpper(id[:8])+part, http.StatusSeeOther)); !strings.Contains(page, `"/build/`+id+part+`"`) {
			t.Errorf("%s leads to %s", part, page)
		}
		h.read("/build/00000000"+part, http.StatusNotFound)
		h.read("/build/"+id[:7]+part, http.StatusBadRequest)
	}
	h.Farm.Evidence = twins{h.log}
	for _, part := range parts {
		if page := h.read("/build/"+id[:8]+part, http.StatusBadRequest); !strings.Contains(page, "several builds begin with") {
			t.Errorf("%s with an ambiguous id says %s", part, page)
		}
	}
}
