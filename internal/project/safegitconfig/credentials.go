package safegitconfig

import (
	"bytes"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
)

// Finding is the result of searching a text for credentials.
type Finding int

const (
	None    Finding = iota
	Perhaps         // a user's name may be a short token, and a helper's script may have one
	Found
)

// minTokenBytes is the length from which a user name in a URL counts as a token, if the name contains a digit.
const minTokenBytes = 20

var (
	userInURL = lazyregexp.New(`([A-Za-z0-9+]+)://([^/\s@]+|[^/\s@:]*:[^\s@\d][^\s@]*)@`)
	inText    = lazyregexp.New(`(?i)extraheader\s*=[ \t]*[^\s"]|[?&]\w*token=[^\s$]`)
	secretKey = lazyregexp.New(`pass(?:word|wd|phrase)?$|token$|secret$`)
	inHelper  = lazyregexp.New(`(?i)password=["']?[^\s"'$%]`)
)

// InText looks for credentials in a URL, or in a text that Parse does not understand.
func InText(text string) (f Finding) {
	if inText.MatchString(text) {
		return Found
	}
	for _, m := range userInURL.FindAllStringSubmatch(text, -1) {
		switch scheme, user := strings.ToLower(m[1]), m[2]; {
		case strings.Contains(user, ":"):
			return Found
		case strings.Contains(scheme, "ssh"):
		case len(user) >= minTokenBytes && strings.ContainsAny(user, "0123456789"):
			return Found
		default:
			f = Perhaps
		}
	}
	return f
}

// In looks for credentials in a git configuration file, including its comments, or in a credential store.
func In(content []byte) Finding {
	f := InText(string(content))
	settings, err := Parse(content)
	if err != nil {
		return f
	}
	for _, s := range settings {
		switch {
		case s.Value == "":
		case s.Key == "extraheader", secretKey.MatchString(s.Key) && s.Key != "askpass",
			s.Key == "helper" && inHelper.MatchString(s.Value),
			s.Key == "proxy" && strings.Contains(s.Value, "@"):
			return Found
		case s.Section == "credential" && (s.Key == "username" || strings.HasPrefix(s.Value, "!")):
			f = max(f, Perhaps)
		}
		f = max(f, InText(s.Subsection), InText(s.Value))
	}
	return f
}

// named matches the paths that git, its tools and CI systems use for configuration files and credential stores.
var named = lazyregexp.New(`(?i)(?:^|/)(?:\.?git/(?:config|credentials)|\.(?:gitconfig|gitmodules|git-credentials)[^/]*|` +
	`[^/]+\.gitconfig|git-credentials(?:-[^/]*\.config)?|\.lfsconfig|\.gitlab-runner\.ext\.conf)$`)

// Named reports whether a file's path is a usual name of a git configuration or credential store.
func Named(file string) bool {
	base := file[strings.LastIndexByte(file, '/')+1:]
	// Most names have none of these, and the search for them is much quicker.
	return slices.ContainsFunc([]string{"git", "config", "credentials"}, func(part string) bool {
		return strings.Contains(strings.ToLower(base), part)
	}) && named.MatchString(file)
}

var (
	// onlyGit matches lines that occur in git's configuration files, but not in the INI files of other programs.
	onlyGit = lazyregexp.New(`(?im)^\s*\[(?:credential|(?:http|credential|includeif|remote|url|branch|submodule)\s+".*")\]|\bextraheader\s*=`)
	// firstSection matches a section header that can begin a git configuration. It does not match a Markdown link.
	firstSection = lazyregexp.New(`^\[[\w.-]+(?:\s+".*")?\]\s*(?:$|[#;]|[A-Za-z][\w-]*\s*(?:=|$))`)
	store        = lazyregexp.New(`^(?:https?://[^\s/:]*:[^\s/]+@\S+\s*)+$`)
)

// Resembles reports whether the beginning of a file looks like a git configuration or a credential store, whatever the
// file's name. It returns quickly for other files.
func Resembles(head []byte) bool {
	head = bytes.TrimPrefix(head, []byte("\ufeff"))
	for line := range bytes.Lines(head) {
		switch line = bytes.TrimSpace(line); {
		case len(line) == 0, line[0] == '#', line[0] == ';':
		case line[0] == '[':
			return firstSection.Match(line) && onlyGit.Match(head)
		default:
			return bytes.HasPrefix(line, []byte("http")) && store.Match(head)
		}
	}
	return false
}
