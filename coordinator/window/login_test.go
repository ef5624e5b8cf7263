package window

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/service"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// The requests go to the handler alone, and seem to come from another machine.
func TestLoginToAPrivateFarm(t *testing.T) {
	h := newHistory(t, 1, 0)
	h.Farm.LogURL = "http://farm.example:7501"
	h.Farm.FSM.Read(func(st *raftfsm.State) { st.Genesis().Pools[0].Lane = build.LaneHouse })
	const site = "https://farm.example:7501"
	plain := strings.NewReplacer("https:", "http:").Replace
	ask := func(want int, method, address string, header ...string) (cookie string) {
		t.Helper()
		r, out := httptest.NewRequest(method, address, nil), httptest.NewRecorder()
		for i := 0; i < len(header); i += 2 {
			r.Header.Set(header[i], header[i+1])
		}
		if h.ServeHTTP(out, r); out.Code != want {
			t.Fatalf("%s %s: status %d, want %d: %.300s", method, address, out.Code, want, out.Body)
		}
		cookie, _, _ = strings.Cut(out.Header().Get("Set-Cookie"), ";")
		return cookie
	}
	newLink := func() string {
		answer, err := linkServer{w: h.Window}.Login(service.As(t.Context(), h.requesters[0].ID), &gavelv1.WindowLoginRequest{})
		h.must(err)
		return answer.Link
	}
	for _, path := range []string{"/", "/builds", "/market", "/ledger", "/bazel", "/build/00", "/build/00/log"} {
		ask(http.StatusUnauthorized, "GET", site+path, "Accept", "text/html")
		ask(http.StatusUnauthorized, "GET", site+path, "Accept", eventStream)
	}
	ask(http.StatusOK, "GET", plain(site)+"/checkpoint")

	link := newLink()
	ask(http.StatusUnauthorized, "GET", site+"/", "Cookie", h.cookieName()+link[strings.Index(link, "="):])
	ask(http.StatusOK, "GET", link)
	ask(http.StatusForbidden, "POST", link, "Sec-Fetch-Site", "cross-site")
	cookie := ask(http.StatusSeeOther, "POST", link)
	ask(http.StatusUnauthorized, "POST", link)
	ask(http.StatusOK, "GET", site+"/", "Cookie", cookie)
	h.loginStreams.all = maxStreams
	ask(http.StatusTooManyRequests, "GET", site+"/", "Cookie", cookie, "Accept", eventStream)
	ask(http.StatusSeeOther, "POST", site+"/logout", "Cookie", cookie)
	ask(http.StatusUnauthorized, "GET", site+"/", "Cookie", cookie)

	// A secret that came in plain text does not work afterwards either.
	link, cookie = newLink(), ask(http.StatusSeeOther, "POST", newLink())
	ask(http.StatusUnauthorized, "GET", plain(link))
	ask(http.StatusUnauthorized, "POST", link)
	ask(http.StatusUnauthorized, "GET", plain(site)+"/", "Cookie", cookie)
	ask(http.StatusUnauthorized, "GET", site+"/", "Cookie", cookie)
}

func TestLoginsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s logins
		add := func(key byte) string {
			time.Sleep(time.Second)
			secret, err := s.add(login{key: build.ID{key}}, loginLife)
			if err != nil {
				t.Fatal(err)
			}
			return secret
		}
		other, first, second := add(1), add(2), add(2)
		for range maxLoginsEach - 1 {
			add(2)
		}
		if s.find(other, false) == nil || s.find(first, false) != nil || s.find(second, false) == nil {
			t.Error("one login too many must end the oldest of that key, and no other")
		}
		time.Sleep(loginLife)
		synctest.Wait()
		if len(s.all) > 0 {
			t.Errorf("%d logins are still in memory after their end", len(s.all))
		}
	})
}
