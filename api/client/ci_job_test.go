package client

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"gavel/internal/testkit/httpfakes"
)

// One 503 of GitHub's token service failed the job.
func TestGitHubIsAskedAgain(t *testing.T) {
	for name, tc := range map[string]struct {
		service *httpfakes.Unfriendly
		token   string
	}{
		"503":      {&httpfakes.Unfriendly{Refuse: 1, Status: http.StatusServiceUnavailable}, "token"},
		"429":      {&httpfakes.Unfriendly{Refuse: 1}, "token"},
		"dropped":  {&httpfakes.Unfriendly{Drop: 1}, "token"},
		"cut":      {&httpfakes.Unfriendly{CutAfter: 5, Cuts: 1}, "token"},
		"a denial": {&httpfakes.Unfriendly{Refuse: 1, Status: http.StatusForbidden}, ""},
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
