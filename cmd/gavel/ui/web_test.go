//go:build linux

package ui

import (
	"errors"
	"io"
	"testing"

	"gavel/cmd/gavel/cli"
)

// A login link goes to a browser or to a person's terminal, and never into a log.
func TestWhereALoginLinkGoes(t *testing.T) {
	t.Setenv("DISPLAY", "")
	t.Setenv("WAYLAND_DISPLAY", "")
	const wantsLogin = `sh -c 'test "$0" = secret'`
	for _, c := range []struct {
		browser      string
		private      bool
		refusal      error
		asks         bool
		wantUnopened string
	}{
		{"", false, nil, false, "plain"},
		{"", true, nil, true, "secret"},
		{"", true, errors.New("too many logins"), true, "plain"},
		{wantsLogin, false, nil, true, ""},
		{"/missing/browser", false, nil, true, "plain"},
		{"/missing/browser", true, nil, true, "secret"},
	} {
		t.Setenv("BROWSER", c.browser)
		asked := false
		got := open(&cli.Terminal{Out: io.Discard, Err: io.Discard}, "plain", c.private, func() (string, error) {
			asked = true
			return "secret", c.refusal
		})
		if got != c.wantUnopened || asked != c.asks {
			t.Errorf("%+v: it returns %q, and asked for a login: %v", c, got, asked)
		}
	}
}

// A coordinator chooses the login link, and a program opens it.
func TestALoginLinkKeepsOnlyAddressAndSecret(t *testing.T) {
	for login, want := range map[string]string{
		"https://farm.example:7501/login?link=ABC":     "https://farm.example:7501/login?link=ABC&page=/build/1a",
		"http://me@farm.example/x?link=A%26B&page=/#y": "http://farm.example/login?link=A%26B&page=/build/1a",
		"file:///login?link=ABC":                       "",
		"--flag":                                       "",
	} {
		if got, err := leadingTo(login, "/build/1a"); got != want || (err != nil) != (want == "") {
			t.Errorf("%s gives %q, %v, want %q", login, got, err, want)
		}
	}
}
