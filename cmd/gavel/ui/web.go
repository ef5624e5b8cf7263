package ui

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"time"

	"github.com/kballard/go-shellquote"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cmd/gavel/cli"
)

// browserTimeout is how long browse waits for the browser's command to fail. It cannot wait for success, because some
// browsers exit only when their window is closed.
const browserTimeout = time.Second

// BuildPage returns the path of a build's page.
func BuildPage(build string) string { return "/build/" + client.ShortID(build) }

// Link returns the address of one of the farm's pages.
func Link(ctx context.Context, f *client.Farm, path string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, client.ReachTimeout)
	defer cancel()
	pages, err := f.Pages(ctx)
	if err != nil {
		return "", fmt.Errorf("asking for the address of the farm's web pages: %w", refusal.Plain(err))
	}
	return linkTo(pages, path)
}

// linkTo returns the URL of path on the host of the URL pages. It accepts only http and https, because a coordinator
// chooses that address and a local program opens it.
func linkTo(pages, path string) (string, error) {
	u, err := url.Parse(pages)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return "", errors.New("this farm serves no web pages")
	}
	return (&url.URL{Scheme: u.Scheme, Host: u.Host, Path: path}).String(), nil
}

// Open opens one of the farm's pages in a browser, logged in as the connection's account. If no browser starts, Open
// returns a link for the caller to write to out. That link includes the login only if out is a terminal outside a CI
// job.
func Open(ctx context.Context, f *client.Farm, term *cli.Terminal, path string, out io.Writer) (unopened string, err error) {
	plain, err := Link(ctx, f, path)
	if err != nil {
		return "", err
	}
	return open(term, plain, isPrivate(out), func() (string, error) { return loginLink(ctx, f, term, path) }), nil
}

// open implements Open. plain is the link without a login. It calls logIn only if a browser or a private terminal can
// receive the login link.
func open(term *cli.Terminal, plain string, private bool, logIn func() (string, error)) (unopened string) {
	program := browser()
	if program == nil && !private {
		return plain
	}
	link, err := logIn()
	if err != nil {
		term.Say("the page opens without a login: %v", err)
		link = plain
	}
	switch {
	case program != nil && browse(program, link):
		return ""
	case private:
		return link
	}
	return plain
}

// isPrivate reports whether out is a terminal that only the user reads. A CI job's terminal is not private, because
// some CI services publish its output.
func isPrivate(out io.Writer) bool { return cli.IsTerminal(out) && !cli.InCIJob() }

// loginLink returns a one-time link that logs a browser in and redirects it to path. It tells the user that the
// coordinator received the user's log key.
func loginLink(ctx context.Context, f *client.Farm, term *cli.Terminal, path string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, client.ReachTimeout)
	defer cancel()
	l, err := f.WindowLink(ctx, true)
	if err != nil {
		return "", err
	}
	term.Say("%s got your log key for a login as %s, so it can read your logs until that login ends", l.Coordinator, l.Account)
	SayFingerprints(term, l)
	return leadingTo(l.Link, path)
}

// SayFingerprints tells the user which certificates a browser may be shown at a login link.
func SayFingerprints(term *cli.Terminal, l *gavelv1.WindowLoginResponse) {
	if len(l.Certificate) == 0 {
		return
	}
	fingerprints := fmt.Sprintf("%x", l.Certificate)
	for _, other := range l.PeerCertificates {
		fingerprints += fmt.Sprintf(" or %x", other)
	}
	term.Say("if your browser warns about the coordinator's certificate, accept it only if its SHA-256 fingerprint is %s", fingerprints)
}

// leadingTo rewrites a coordinator's login link so that it redirects to path after the login. It keeps only the address
// and the secret of the original link.
func leadingTo(login, path string) (string, error) {
	link, err := linkTo(login, "/login")
	if err != nil {
		return "", err
	}
	u, _ := url.Parse(login) // linkTo has read it
	page := strings.ReplaceAll(url.QueryEscape(path), "%2F", "/")
	return link + "?link=" + url.QueryEscape(u.Query().Get("link")) + "&page=" + page, nil
}

// browser returns the command of $BROWSER, or else that of the desktop's browser. It returns nil if there is neither.
func browser() []string {
	argv, _ := shellquote.Split(os.Getenv("BROWSER")) // a value that cannot be read names no program
	switch {
	case len(argv) > 0:
		return argv
	case runtime.GOOS == "darwin":
		return []string{"open"}
	case runtime.GOOS == "windows":
		return []string{"rundll32", "url.dll,FileProtocolHandler"}
	case os.Getenv("DISPLAY")+os.Getenv("WAYLAND_DISPLAY") != "":
		return []string{"xdg-open"}
	}
	return nil
}

// browse runs the browser command argv on a link, and reports whether the browser started. The browser's output is
// discarded.
func browse(argv []string, link string) bool {
	c := exec.Command(argv[0], append(argv[1:], link)...)
	c.SysProcAttr = apart()
	if c.Start() != nil {
		return false
	}
	ended := make(chan error, 1)
	go func() { ended <- c.Wait() }()
	select {
	case err := <-ended:
		return err == nil
	case <-time.After(browserTimeout):
		return true
	}
}
