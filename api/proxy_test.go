package api

import (
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"gavel/internal/testkit/httpfakes"
	"gavel/raftfsm/build"
)

func TestAClientReachesTheFarmThroughAProxy(t *testing.T) {
	p := httpfakes.StartProxy(t, map[string]string{"one.example:7300": startFarm(t, 1)[0].address})
	if _, err := dialFarm(t, "refused.example:7300", "one.example:7300").Do(t.Context(), build.TypeStake, payload); err != nil || p.Calls.Load() == 0 {
		t.Errorf("after %d calls of the proxy: %v", p.Calls.Load(), err)
	}
}

// A client tried for 30 s in silence, and then asked whether gavel up was running. With a timeout of an
// hour, this test ends only if Dial gives up by itself.
func TestAProxyThatGivesNoConnectionIsNamedAtOnce(t *testing.T) {
	p := httpfakes.StartProxy(t, nil)
	dial := func(want string) {
		_, err := Dial(t.Context(), Options{Endpoints: []string{"one.example:7300", deadEndpoint(t)}, Timeout: time.Hour})
		p.Blamed(t, err)
		if !errors.Is(err, ErrNoCluster) || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	dial("403 Forbidden")
	p.Close()
	dial("refused")

	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	p.Server.URL = "http://" + silent.Addr().String()
	t.Setenv("HTTPS_PROXY", p.Server.URL)
	dial(errProxySilent.Error())
}

// A proxy also refuses while a coordinator restarts, so a client that has reached the farm keeps trying.
func TestAProxyThatFailsLaterIsTriedAgain(t *testing.T) {
	farm := startFarm(t, 1)[0]
	p := httpfakes.StartProxy(t, map[string]string{"one.example:7300": farm.address})
	c, err := Dial(t.Context(), Options{Endpoints: []string{"one.example:7300"}, Timeout: time.Second})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	farm.stop()
	before := p.Calls.Load()
	_, err = c.Info(t.Context())
	p.Blamed(t, err)
	if p.Calls.Load()-before < 2 {
		t.Errorf("the proxy was asked %d times: %v", p.Calls.Load()-before, err)
	}
}

func TestNoProxyIgnoresTheEnvironment(t *testing.T) {
	p := httpfakes.StartProxy(t, nil)
	c, err := Dial(t.Context(), Options{Endpoints: []string{httpfakes.Proxied(startFarm(t, 1)[0].address)}, NoProxy: true})
	if err != nil || p.Calls.Load() > 0 {
		t.Fatalf("after %d calls of the proxy: %v", p.Calls.Load(), err)
	}
	c.Close()
}
