package webproxy

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"gavel/internal/testkit/httpfakes"
)

func TestWhichVariablesCount(t *testing.T) {
	for _, c := range []struct{ variables, address, want string }{
		{"HTTPS_PROXY=a:1", "one.example:7300", "http://a:1"},
		{"https_proxy=b:1", "one.example:7300", "http://b:1"},
		{"HTTPS_PROXY=a:1 https_proxy=b:1", "one.example:7300", "http://a:1"},
		{"HTTP_PROXY=a:1 ALL_PROXY=a:1", "one.example:7300", "<nil>"},
		{"HTTPS_PROXY=a:1 no_proxy=two.example,one.example", "one.example:7300", "<nil>"},
		{"HTTPS_PROXY=a:1 NO_PROXY=* no_proxy=two.example", "192.0.2.1:7300", "<nil>"},
		{"HTTPS_PROXY=a:1", "127.0.0.2:7300", "<nil>"},
		{"HTTPS_PROXY=a:1", ":7300", "<nil>"},
	} {
		for set := range strings.FieldsSeq("HTTPS_PROXY https_proxy NO_PROXY no_proxy " + c.variables) {
			name, value, _ := strings.Cut(set, "=")
			t.Setenv(name, value)
		}
		if got := fmt.Sprint(For(c.address)); got != c.want {
			t.Errorf("%s: the proxy for %s is %s, want %s", c.variables, c.address, got, c.want)
		}
	}
}

func TestAPasswordThatBreaksTheURLIsNotShown(t *testing.T) {
	t.Setenv("NO_PROXY", "other.example")
	for _, password := range []string{"4711#4711", "4711/4711", "x4711?4711", "4711%zz"} {
		t.Setenv("HTTPS_PROXY", "http://ann:"+password+"@proxy.example:3128")
		e := &Error{For("one.example:7300"), "one.example:7300", errors.New("dial tcp ann:4711: no such host")}
		if e.Proxy != nil && strings.Contains(e.Error(), "4711") {
			t.Errorf("%s: %v", password, e)
		}
	}
}

// net/http reported a proxy's refusal as "Forbidden", which reads like the answer of a registry.
func TestErrorsOfHTTPNameTheProxy(t *testing.T) {
	p := httpfakes.StartProxy(t, nil)
	address, err := url.Parse(p.URL)
	if err != nil {
		t.Fatal(err)
	}
	client := &http.Client{Transport: Named(&http.Transport{Proxy: http.ProxyURL(address)})}
	_, err = client.Get("https://registry.example/v2/")
	p.Blamed(t, err)
	p.Close()
	_, err = client.Get("https://registry.example/v2/")
	p.Blamed(t, err)
}
