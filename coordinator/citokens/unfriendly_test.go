package citokens

import (
	"errors"
	"net/http"
	"testing"
	"time"

	"gavel/internal/testkit/issuertest"
	"gavel/raftfsm/build"
)

func TestABusyIssuerIsAskedAgain(t *testing.T) {
	i := issuertest.New(t)
	check := func(c *Checker) error {
		_, _, err := c.Check(t.Context(), cluster, rules(i, build.GitHub, false), i.Token(audience, push), key, time.Now())
		return err
	}
	i.Faults.Drop, i.Faults.Refuse, i.Faults.Status, i.Faults.CutAfter, i.Faults.Cuts = 1, 1, http.StatusServiceUnavailable, 20, 1
	if err := check(new(Checker)); err != nil || i.Faults.Requests.Load() != 8 {
		t.Errorf("after %d requests: %v", i.Faults.Requests.Load(), err)
	}

	i = issuertest.New(t)
	i.Faults.Percent, i.Faults.RetryAfter = 100, "6" // beyond the time of a fetch
	var c Checker
	for range 3 {
		if err := check(&c); !errors.Is(err, ErrUnreachable) || i.Faults.Requests.Load() != 1 {
			t.Errorf("after %d requests to an issuer that wants a rest: %v", i.Faults.Requests.Load(), err)
		}
	}
}
