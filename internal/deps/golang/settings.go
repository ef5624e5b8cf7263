package golang

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/mod/module"

	"gavel/internal/deps/fetch"
)

// settings holds the go command's configuration, from environment variables and from `go env -w`.
type settings struct{ file map[string]string }

func readSettings() *settings {
	name := os.Getenv("GOENV")
	if name == "off" {
		return &settings{}
	}
	if name == "" {
		dir, err := os.UserConfigDir()
		if err != nil {
			return &settings{}
		}
		name = filepath.Join(dir, "go", "env")
	}
	return &settings{file: readEnv(name)}
}

// readEnv reads a settings file of the go command. It returns nil if the file cannot be read.
func readEnv(name string) map[string]string {
	f, err := os.Open(name)
	if err != nil {
		return nil
	}
	defer f.Close()
	values := map[string]string{}
	for lines := bufio.NewScanner(f); lines.Scan(); {
		if key, value, ok := strings.Cut(lines.Text(), "="); ok && !strings.HasPrefix(key, "#") {
			values[strings.TrimSpace(key)] = strings.TrimSpace(value)
		}
	}
	return values
}

func (s *settings) get(name string) string {
	if value := os.Getenv(name); value != "" {
		return value
	}
	return s.file[name]
}

// cache returns the directory in which the go command keeps downloads, or "".
func (s *settings) cache() string {
	if dir := s.get("GOMODCACHE"); dir != "" {
		return filepath.Join(dir, "cache", "download")
	}
	first := filepath.SplitList(s.get("GOPATH"))
	if len(first) > 0 && first[0] != "" {
		return filepath.Join(first[0], "pkg", "mod", "cache", "download")
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return ""
	}
	return filepath.Join(home, "go", "pkg", "mod", "cache", "download")
}

// proxy is one element of GOPROXY.
type proxy struct {
	url    string // empty: direct
	header http.Header
	skip   bool // the next one is asked after any error
}

// errNoProxy is the error for a module that must be downloaded when no module proxy is configured.
var errNoProxy = errors.New("GOPROXY is not set, and this machine has no Go toolchain to supply a default: set GOPROXY to the URL of a module proxy, or install Go")

// goproxy returns the user's GOPROXY, or else the default in the toolchain's go.env, or "".
func (s *settings) goproxy(ctx context.Context) string {
	if text := s.get("GOPROXY"); text != "" {
		return text
	}
	if root := s.get("GOROOT"); root != "" {
		if text := readEnv(filepath.Join(root, "go.env"))["GOPROXY"]; text != "" {
			return text
		}
	}
	// Only the go command knows its GOROOT, because it may be a script of a version manager.
	c := exec.CommandContext(ctx, "go", "env", "GOPROXY")
	c.Dir, c.Env = "/", append(os.Environ(), "GOTOOLCHAIN=local", "GOWORK=off", "GOFLAGS=-mod=mod")
	out, err := c.Output()
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(out))
}

// parseProxies parses a value of GOPROXY. off is true if the list does not end with "direct", so that only the listed
// proxies may be asked.
func (s *settings) parseProxies(text string) (list []proxy, off bool, err error) {
	for text != "" {
		end := strings.IndexAny(text, ",|")
		word, skip := text, false
		if end >= 0 {
			word, skip, text = text[:end], text[end] == '|', text[end+1:]
		} else {
			text = ""
		}
		switch word = strings.TrimSpace(word); word {
		case "":
		case "off":
			return list, true, nil
		case "direct":
			return append(list, proxy{}), false, nil
		default:
			if !strings.Contains(word, "://") {
				if strings.HasPrefix(word, ".") || filepath.IsAbs(word) || !strings.Contains(word, ".") {
					return nil, false, fmt.Errorf("GOPROXY has %.200q, which is not a URL, \"direct\" or \"off\"", word)
				}
				word = "https://" + word
			}
			p := proxy{url: strings.TrimSuffix(word, "/"), skip: skip}
			if s.get("GOAUTH") != "off" && strings.HasPrefix(p.url, "https:") { // the go command sends none without TLS
				p.header = fetch.NetrcOfHost(p.url)
			}
			list = append(list, p)
		}
	}
	return list, true, nil
}

// private reports whether GOPRIVATE or GONOPROXY forbids asking a proxy for a module.
func (s *settings) private(path string) bool {
	patterns := s.get("GONOPROXY")
	if patterns == "" {
		patterns = s.get("GOPRIVATE")
	}
	return patterns != "none" && module.MatchPrefixPatterns(patterns, path)
}

// downloadWithGo runs the go command to download a module from its repository, with the user's credentials. It returns the path
// of the module's zip, or of its go.mod if mod is true.
func downloadWithGo(ctx context.Context, v module.Version, mod bool) (string, error) {
	got, err := download(ctx, v)
	if mod {
		return got.GoMod, err
	}
	return got.Zip, err
}

// downloaded is the JSON output of go mod download for one module.
type downloaded struct{ Zip, GoMod, Sum, Error string }

func download(ctx context.Context, v module.Version) (answer downloaded, err error) {
	tool, err := exec.LookPath("go")
	if err != nil {
		return answer, errors.New("no proxy has the module, and fetching it from its repository needs the go command, which is not installed")
	}
	c := exec.CommandContext(ctx, tool, "mod", "download", "-json", v.Path+"@"+v.Version)
	c.Dir = "/" // no go.mod may say more about it, and other users can write to a temporary directory
	c.Env = append(os.Environ(), "GOWORK=off", "GO111MODULE=on", "GOFLAGS=-mod=mod")
	out, err := c.Output()
	if jerr := json.Unmarshal(out, &answer); jerr != nil {
		return answer, fmt.Errorf("no proxy has the module, and go mod download failed: %w", cmp.Or(stderrError(err), jerr))
	}
	if answer.Error != "" {
		return answer, fmt.Errorf("go mod download: %s", strings.Join(strings.Fields(answer.Error), " "))
	}
	return answer, nil
}
