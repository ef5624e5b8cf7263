package citokens

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"gavel/internal/testkit/faults"
)

// The issuer may have withdrawn a key meanwhile.
func TestDocumentsAreFetchedAgainAfterASleep(t *testing.T) {
	var fetched atomic.Int32
	issuer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, fetched.Add(1)) }))
	defer issuer.Close()
	q, err := http.NewRequest(http.MethodGet, issuer.URL+"/keys", nil)
	if err != nil {
		t.Fatal(err)
	}
	s, now := new(Checker).site(issuer.URL), time.Now()
	for slept, want := range []string{"1", "2"} {
		if body, err := s.get(q, faults.AddSleep(t, now, time.Duration(slept)*time.Hour)); err != nil || string(body) != want {
			t.Errorf("after %d hours: %s, want %s: %v", slept, body, want, err)
		}
	}
}
