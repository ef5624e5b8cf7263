package webui

import (
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/service"
	"gavel/internal/testkit/faults"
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
		h.ServeHTTP(out, r)
		if out.Code != want {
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
	for _, path := range []string{"/", "/builds", "/market", "/ledger", "/runs", "/bazel", "/build/00", "/build/00/log"} {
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

func TestALoginWithTwoAccounts(t *testing.T) {
	h := newHistory(t, 1, 0)
	h.Farm.LogURL = "https://farm.example"
	owner, local := h.requesters[0].ID, h.requesters[1].ID
	h.must(h.Farm.TakeNotes(t.Context(), local, &gavelv1.InvocationNotes{Batch: 1, Notes: []*gavelv1.InvocationNote{
		{Kind: gavelv1.InvocationNote_KIND_COMMAND, Invocation: "run", Detail: "build //:one"},
	}}))
	jar, _ := cookiejar.New(nil) // it never fails
	ask := func(method, path string) *httptest.ResponseRecorder {
		r, out := httptest.NewRequest(method, h.Farm.LogURL+path, nil), httptest.NewRecorder()
		r.Header.Set("Accept", "text/html")
		for _, c := range jar.Cookies(r.URL) {
			r.AddCookie(c)
		}
		h.ServeHTTP(out, r)
		jar.SetCookies(r.URL, out.Result().Cookies())
		return out
	}
	link := func(account build.ID) string {
		answer, err := linkServer{w: h.Window}.Login(service.As(t.Context(), account), &gavelv1.WindowLoginRequest{})
		h.must(err)
		return answer.Link[strings.Index(answer.Link, "link="):]
	}
	ask("POST", "/login?"+link(owner))
	if out := ask("GET", "/bazel/run"); out.Code != http.StatusNotFound || !strings.Contains(out.Body.String(), "gavel login --web") {
		t.Errorf("another account gets status %d: %s", out.Code, out.Body)
	}
	second := link(local)
	if to := ask("POST", "/login?"+link(owner)+"&"+second).Header().Get("Location"); to != "/bazel/run" {
		t.Errorf("the login leads to %q", to)
	}
	for _, path := range []string{"/bazel/run", "/bazel"} {
		if out := ask("GET", path); !strings.Contains(out.Body.String(), "build //:one") {
			t.Errorf("%s lacks the second account's invocation: %s", path, out.Body)
		}
	}
	if out := ask("POST", "/login?"+link(owner)+"&"+second); out.Code != http.StatusUnauthorized {
		t.Errorf("a used second link gets status %d", out.Code)
	}
	for _, page := range []string{"//elsewhere.example", "/bazel/../..//elsewhere.example", "https://elsewhere.example/bazel/run"} {
		if bazelLink.MatchString(page) {
			t.Errorf("a login may lead to %s", page)
		}
	}
}

// The link of --web once led to the page that strangers see.
func TestALinkLeadsToItsPage(t *testing.T) {
	h := newHistory(t, 1, 0)
	h.Farm.LogURL = "https://farm.example"
	ask := func(method, link, cookie string) *httptest.ResponseRecorder {
		r, out := httptest.NewRequest(method, link, nil), httptest.NewRecorder()
		r.Header.Set("Cookie", cookie)
		h.ServeHTTP(out, r)
		return out
	}
	link := func(account int, logKey []byte, page string) string {
		answer, err := linkServer{w: h.Window}.Login(service.As(t.Context(), h.requesters[account].ID), &gavelv1.WindowLoginRequest{LogKey: logKey})
		h.must(err)
		return answer.Link + "&page=" + page
	}
	logIn := func(link, wantPage string) (cookie string) {
		out := ask("POST", link, "")
		if to := out.Header().Get("Location"); to != wantPage {
			t.Errorf("%s leads to %q, want %q", link, to, wantPage)
		}
		cookie, _, _ = strings.Cut(out.Header().Get("Set-Cookie"), ";")
		return cookie
	}
	const page = "/build/1a2b3c4d"
	key := []byte(strings.Repeat("k", 32))
	owner := logIn(link(0, key, page), page)
	withoutLogs := logIn(link(0, nil, "/builds"), "/builds")
	stranger := logIn(link(1, key, "//elsewhere.example"), "/")

	again := link(0, key, page)
	for _, cookie := range []string{"", withoutLogs, stranger} {
		if out := ask("GET", again, cookie); out.Code != http.StatusOK || !strings.Contains(out.Body.String(), "Log in as") {
			t.Errorf("a browser without this login gets status %d", out.Code)
		}
	}
	if to := ask("GET", again, owner).Header().Get("Location"); to != page {
		t.Errorf("a browser with this login goes to %q", to)
	}
	if out := ask("POST", again, ""); out.Code != http.StatusUnauthorized {
		t.Errorf("the link works a second time: status %d", out.Code)
	}

	h.cookie = ""
	h.Farm.FSM.Read(func(st *raftfsm.State) { st.Genesis().Pools[0].Lane = build.LaneHouse })
	for path, advised := range map[string]bool{page: true, page + ";ls": false} {
		if strings.Contains(h.read(path, http.StatusUnauthorized), "gavel status 1a2b3c4d") != advised {
			t.Errorf("%s: want the command that opens the build: %v", path, advised)
		}
	}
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

func TestALoginEndsDuringASleep(t *testing.T) {
	var s logins
	secret, err := s.add(login{}, loginLife)
	if err != nil {
		t.Fatal(err)
	}
	defer s.end(secret)
	l := s.find(secret, false)
	l.ends = faults.AddSleep(t, l.ends, -loginLife)
	if s.find(secret, false) != nil {
		t.Error("the login has outlived its time")
	}
}
