package python

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"gavel/internal/base/lazyregexp"
)

// checkLine returns an error if a line has a control character or a Unicode line separator. Python's parsers disagree
// on whether such a character ends the line.
func checkLine(line string) error {
	odd := func(r rune) bool { return r != '\t' && unicode.IsControl(r) || r == '\u2028' || r == '\u2029' }
	if strings.ContainsFunc(line, odd) {
		return fmt.Errorf("the line %.100q has a control character", line)
	}
	return nil
}

func withoutLineEnd(line string) string {
	return strings.TrimSuffix(strings.TrimSuffix(line, "\n"), "\r")
}

// fields splits a text, trims the parts, and drops the empty ones.
func fields(text, separator string) (parts []string) {
	for part := range strings.SplitSeq(text, separator) {
		if part = strings.Trim(part, " \t\r"); part != "" {
			parts = append(parts, part)
		}
	}
	return parts
}

// parseLines returns the lines of a file that are not empty.
func parseLines(text string) ([]string, error) {
	for line := range strings.Lines(text) {
		if err := checkLine(withoutLineEnd(line)); err != nil {
			return nil, err
		}
	}
	return fields(text, "\n"), nil
}

// headerKeys lists the valid keys of a metadata format, in lower case: those that may occur once, and those that may be
// repeated.
type headerKeys struct{ single, repeated []string }

var (
	metadataKeys = headerKeys{
		strings.Fields(`metadata-version name version summary description description-content-type keywords home-page download-url
			author author-email maintainer maintainer-email license license-expression requires-python`),
		strings.Fields(`dynamic platform supported-platform license-file classifier requires-dist requires-external project-url
			provides-extra provides-dist obsoletes-dist requires provides obsoletes import-name import-namespace`),
	}
	wheelKeys = headerKeys{[]string{"wheel-version", "generator", "root-is-purelib", "build"}, []string{"tag"}}
	// proseKeys are the header keys whose values may continue on further lines. Only the first line of each is kept.
	proseKeys = strings.Fields("summary description keywords author author-email maintainer maintainer-email license")
)

// headers are the values of a file in the format of e-mail, by their keys in lower case.
type headers map[string][]string

func (h headers) one(key string) string { return strings.Join(h[key], "") }

// parseHeaders parses metadata in the format of e-mail headers. It is stricter than net/mail and Python, which disagree
// about damaged lines.
func parseHeaders(text string, known headerKeys) (headers, error) {
	h, last := headers{}, ""
	for line := range strings.Lines(text) {
		line = withoutLineEnd(line)
		if line == "" {
			break
		}
		if err := checkLine(strings.ReplaceAll(line, "\f", " ")); err != nil { // the GPL has form feeds, which end no header
			return nil, err
		}
		if line[0] == ' ' || line[0] == '\t' {
			if !slices.Contains(proseKeys, last) {
				return nil, fmt.Errorf("the line %.100q continues a key that takes one line", line)
			}
			continue
		}
		key, value, found := strings.Cut(line, ":")
		last = strings.ToLower(key)
		single := slices.Contains(known.single, last)
		switch {
		case !found, utf8.RuneCountInString(key) != len(key), !single && !slices.Contains(known.repeated, last):
			return nil, fmt.Errorf("the key %.100q is unknown", key)
		case single && h[last] != nil:
			return nil, fmt.Errorf("the key %q stands twice", key)
		}
		h[last] = append(h[last], strings.Trim(value, " \t"))
	}
	return h, nil
}

// parseSections reads entry_points.txt or requires.txt. Lines before the first section have the section "".
func parseSections(text string) (map[string][]string, error) {
	lines, err := parseLines(text)
	if err != nil {
		return nil, err
	}
	sections, name := map[string][]string{}, ""
	for _, line := range lines {
		switch {
		case line[0] == '#':
		case line[0] == '[' && strings.HasSuffix(line, "]"):
			name = line[1 : len(line)-1]
			if _, twice := sections[name]; twice {
				return nil, fmt.Errorf("the section %.100q stands twice", name)
			}
			sections[name] = nil
		default:
			sections[name] = append(sections[name], line)
		}
	}
	return sections, nil
}

var entryPointParts = lazyregexp.New(`^([^=]*[^=\s])\s*=\s*([\pL\pN_.-]+)\s*(?:(:)\s*([\pL\pN_.]+))?\s*(\[[\w\s,.-]*\])?$`)

// entryPointsOf returns the entry points of all groups in canonical spelling. Each group has lines such as "name =
// module:function".
func entryPointsOf(groups map[string][]string) ([]string, error) {
	var all []string
	for group, lines := range groups {
		seen := map[string]bool{}
		for _, line := range lines {
			parts := entryPointParts.FindStringSubmatch(line)
			if parts == nil || group == "" {
				return nil, fmt.Errorf("%.100q is not an entry point of a group", line)
			}
			if seen[parts[1]] {
				return nil, fmt.Errorf("the entry point %.100q stands twice", parts[1])
			}
			seen[parts[1]] = true
			all = append(all, fmt.Sprintf("[%s] %s = %s", group, parts[1], strings.ReplaceAll(strings.Join(parts[2:], ""), " ", "")))
		}
	}
	return set(all), nil
}

// config is a setup.cfg by its sections and keys.
type config map[string]map[string]string

// parseConfig parses a setup.cfg as Python's configparser does. Other INI parsers lack its rules for continuation
// lines.
func parseConfig(text string) (config, error) {
	c := config{}
	var section map[string]string
	var key string
	var value []string
	indent := 0
	finish := func() {
		if key != "" {
			section[key] = strings.Join(value, "\n")
		}
		key = ""
	}
	for line := range strings.Lines(text) {
		line = withoutLineEnd(line)
		if err := checkLine(line); err != nil {
			return nil, err
		}
		content := strings.TrimSpace(line)
		if content == "" || content[0] == '#' || content[0] == ';' {
			continue
		}
		depth := utf8.RuneCountInString(line[:strings.Index(line, content)])
		if key != "" && depth > indent {
			value = append(value, content)
			continue
		}
		finish()
		indent = depth
		if content[0] == '[' && strings.HasSuffix(content, "]") {
			name := content[1 : len(content)-1]
			if c[name] != nil {
				return nil, fmt.Errorf("the section %.100q stands twice", name)
			}
			section = map[string]string{}
			c[name] = section
			continue
		}
		at := strings.IndexAny(content, "=:")
		if at <= 0 || section == nil || content[0] == '[' {
			return nil, fmt.Errorf("the line %.100q is not a setting of a section", line)
		}
		key, value = strings.TrimSpace(content[:at]), []string{strings.TrimSpace(content[at+1:])}
		if _, twice := section[key]; twice {
			return nil, fmt.Errorf("the key %.100q stands twice", key)
		}
	}
	finish()
	return c, nil
}

// get returns a value. setuptools also accepts a key with dashes for its underscores.
func (c config) get(section, key string) string {
	if value, ok := c[section][key]; ok {
		return value
	}
	return c[section][strings.ReplaceAll(key, "_", "-")]
}

// configList splits a value into its lines, or at a separator if it has one line. It drops comments.
func configList(value, separator string) (items []string) {
	if strings.Contains(value, "\n") {
		separator = "\n"
	}
	for _, item := range fields(value, separator) {
		item, _, _ = strings.Cut(item, " #")
		items = append(items, strings.TrimSpace(item))
	}
	return items
}

// table is a TOML table. Its getters return the zero value if a key's value has another type.
type table map[string]any

func (t table) table(keys ...string) table {
	for _, key := range keys {
		t, _ = t[key].(map[string]any)
	}
	return t
}

func (t table) text(key string) string {
	text, _ := t[key].(string)
	return text
}

func (t table) list(key string) []any {
	list, _ := t[key].([]any)
	return list
}

func (t table) texts(key string) (texts []string) {
	for _, item := range t.list(key) {
		if text, ok := item.(string); ok {
			texts = append(texts, text)
		}
	}
	return texts
}

// pairs returns a line "key = value" for each key.
func (t table) pairs() (lines []string) {
	for key := range t {
		lines = append(lines, key+" = "+t.text(key))
	}
	return lines
}
