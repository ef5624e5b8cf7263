package console

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"runtime"
	"time"

	"github.com/kballard/go-shellquote"

	"gavel/api/client"
	"gavel/api/refusal"
)

// browserPatience is how long Browse waits for a failure. Some programs end only when their window is closed.
const browserPatience = time.Second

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

// linkTo accepts only the web's schemes, because a coordinator chooses the address and a program opens it.
func linkTo(pages, path string) (string, error) {
	u, err := url.Parse(pages)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return "", errors.New("this farm serves no web pages")
	}
	return (&url.URL{Scheme: u.Scheme, Host: u.Host, Path: path}).String(), nil
}

// Browse opens a link with $BROWSER, or else with the desktop's browser. It reports whether one has started.
func Browse(link string) bool {
	argv, _ := shellquote.Split(os.Getenv("BROWSER")) // a value that cannot be read names no program
	switch {
	case len(argv) > 0:
	case runtime.GOOS == "darwin":
		argv = []string{"open"}
	case runtime.GOOS == "windows":
		argv = []string{"rundll32", "url.dll,FileProtocolHandler"}
	case os.Getenv("DISPLAY")+os.Getenv("WAYLAND_DISPLAY") != "":
		argv = []string{"xdg-open"}
	default:
		return false
	}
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
	case <-time.After(browserPatience):
		return true
	}
}
