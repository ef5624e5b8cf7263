package client

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"gavel/internal/testkit/unfriendly"
)

// One 503 of GitHub's token service failed the job.
func TestGitHubIsAskedAgain(t *testing.T) {
	for name, tc := range map[string]struct {
		service *unfriendly.Handler
		token   string
	}{
		"503":      {&unfriendly.Handler{Refuse: 1, Status: http.StatusServiceUnavailable}, "token"},
		"429":      {&unfriendly.Handler{Refuse: 1}, "token"},
		"dropped":  {&unfriendly.Handler{Drop: 1}, "token"},
		"cut":      {&unfriendly.Handler{CutAfter: 5, Cuts: 1}, "token"},
		"a denial": {&unfriendly.Handler{Refuse: 1, Status: http.StatusForbidden}, ""},
	} {
		answers := 0
		tc.service.Next = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if answers++; tc.service.CutAfter > 0 && answers == 1 { // no two tokens are equal
				_, _ = io.WriteString(w, `{ "value": "other"}`)
			}
			_, _ = io.WriteString(w, `{"value":"token"}`)
		})
		server := httptest.NewServer(tc.service)
		t.Setenv(gitHubURL, server.URL)
		if token, err := askGitHub(t.Context(), "gavel"); token != tc.token || (err == nil) != (token != "") {
			t.Errorf("%s: the token is %q: %v", name, token, err)
		}
		server.Close()
	}
}
