package npm

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/base/userinput"
)

// values maps the names of npm settings to their values. The values of a list setting are separated by an empty line,
// as in npm's environment variables.
type values map[string]string

const between = "\n\n"

var iniLine = lazyregexp.New(`^\s*([^=]+?)\s*(?:=(.*))?$`)

// parseINI reads a .npmrc file.
func parseINI(raw []byte) (values, error) {
	text, err := userinput.Text(raw)
	if err != nil {
		return nil, err
	}
	out := values{}
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == ';' || line[0] == '#' {
			continue
		}
		if line[0] == '[' && line[len(line)-1] == ']' {
			break // npm's own settings have no sections
		}
		parts := iniLine.FindStringSubmatch(line)
		if parts == nil {
			continue
		}
		name, value := unquote(parts[1]), "true"
		if strings.Contains(line, "=") {
			value = unquote(parts[2])
		}
		name, list := strings.CutSuffix(name, "[]")
		if before, again := out[name]; again && list {
			value = before + between + value
		}
		out[name] = value
	}
	return out, nil
}

// unquote decodes a name or a value from a .npmrc file. Quoted text is decoded as JSON. Unquoted text ends where a
// comment begins.
func unquote(text string) string {
	text = strings.TrimSpace(text)
	if n := len(text); n > 1 && (text[0] == '"' || text[0] == '\'') && text[n-1] == text[0] {
		if text[0] == '\'' {
			text = text[1 : n-1]
		}
		var inner string
		if json.Unmarshal([]byte(text), &inner) == nil {
			return inner
		}
		return text
	}
	var out strings.Builder
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\' && i+1 < len(text) && strings.IndexByte(`\;#`, text[i+1]) >= 0:
			i++
			out.WriteByte(text[i])
		case c == ';' || c == '#':
			return strings.TrimSpace(out.String())
		default:
			out.WriteByte(c)
		}
	}
	return strings.TrimSpace(out.String())
}

// variable matches ${NAME} and ${NAME?}. The second form expands to "" if the variable is not set.
var variable = lazyregexp.New(`(\\*)\$\{([^${}?]+)(\?)?\}`)

// expand replaces environment variables in text by their values. It leaves a variable as written if the variable is not
// set, or follows a backslash.
func expand(text string) string {
	return variable.ReplaceAllStringFunc(text, func(whole string) string {
		parts := variable.FindStringSubmatch(whole)
		slashes := len(parts[1])
		if slashes%2 == 1 {
			return whole[(slashes+1)/2:]
		}
		value, set := os.LookupEnv(parts[2])
		if !set && parts[3] == "" {
			value = "${" + parts[2] + "}"
		}
		return parts[1][:slashes/2] + value
	})
}

// firstUnsetVariable returns the name of the first variable that remains in text after expand, or "".
func firstUnsetVariable(text string) string {
	if parts := variable.FindStringSubmatch(text); parts != nil {
		return parts[2]
	}
	return ""
}

// readINI reads a .npmrc file. Like npm, it treats a file that cannot be opened as empty.
func readINI(name string) (values, error) {
	f, err := os.Open(name)
	if err != nil {
		return values{}, nil
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || info.IsDir() {
		return values{}, nil
	}
	raw, err := readSmall(f, maxSettingsBytes)
	if err != nil {
		return nil, fmt.Errorf("reading npm's settings: %w", err)
	}
	out, err := parseINI(raw)
	if err != nil {
		return nil, fmt.Errorf("npm's settings in %s: %w", name, err)
	}
	return out, nil
}
