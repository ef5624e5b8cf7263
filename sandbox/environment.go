package sandbox

import (
	"strconv"
	"strings"
)

// SearchPath is the PATH of every command. If a runner has tools in another directory, it appends that directory. The
// exception is a Go installation that the machine's user has chosen, whose directory may come first.
const SearchPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// The fixed environment's values of LC_ALL and TZ.
const (
	locale   = "C.UTF-8"
	timeZone = "UTC"
)

// Environment returns the exact environment of s's command: first the fixed variables, then
// s.Env, each in order. If a variable occurs twice, only the last occurrence stays, because
// programs disagree on which value counts. If the build runs at a path other than WorkRoot,
// paths in the values are rewritten to match. pathTail lists directories to append to the
// fixed PATH.
func Environment(s Spec, pathTail ...string) []string {
	v := s.Surroundings()
	all := append([]string{
		"PATH=" + strings.Join(append([]string{SearchPath}, pathTail...), ":"),
		"HOME=/tmp",
		"TMPDIR=/tmp",
		"HOSTNAME=" + v.Hostname,
		"TZ=" + v.TimeZone,
		"LC_ALL=" + v.Locale,
		"SOURCE_DATE_EPOCH=" + strconv.FormatInt(s.SourceDateEpoch, 10),
	}, replaceWorkRoot(s.Env, v.WorkRoot)...)
	last := make(map[string]int, len(all))
	for i, kv := range all {
		name, _, _ := strings.Cut(kv, "=")
		last[name] = i
	}
	env := all[:0]
	for i, kv := range all {
		name, _, _ := strings.Cut(kv, "=")
		if last[name] == i {
			env = append(env, kv)
		}
	}
	return env
}

// replaceWorkRoot returns env with the prefix WorkRoot replaced by `to` in all paths. It is for builds
// that run in a directory other than WorkRoot.
func replaceWorkRoot(env []string, to string) []string {
	if to == WorkRoot {
		return env
	}
	out := make([]string, 0, len(env))
	for _, kv := range env {
		name, value, _ := strings.Cut(kv, "=")
		out = append(out, name+"="+movedValue(value, to))
	}
	return out
}

// NamesWorkRoot reports whether text contains a path in WorkRoot.
func NamesWorkRoot(text string) bool { return movedValue(text, "") != text }

// movedValue replaces WorkRoot with `to` at the start of each path in value. A path may be the whole value,
// be part of a list, follow an option, or be part of a URL.
func movedValue(value, to string) string {
	const inPath = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_.-"
	var out strings.Builder
	for {
		before, after, found := strings.Cut(value, WorkRoot)
		out.WriteString(before)
		if !found {
			return out.String()
		}
		last, next := before[max(0, len(before)-1):], after[:min(1, len(after))]
		begins := last == "" && out.Len() == 0 || last != "" && !strings.Contains(inPath+"/", last) ||
			strings.HasSuffix(before, "://") || letterOption(before)
		if begins && (next == "" || !strings.Contains(inPath, next)) {
			out.WriteString(to)
		} else {
			out.WriteString(WorkRoot)
		}
		value = after
	}
}

// letterOption reports whether a text ends with a one-letter option, such as
// the -I in -I/build/lib.
func letterOption(text string) bool {
	word := text[strings.LastIndexAny(text, " \t\n")+1:]
	return len(word) == 2 && word[0] == '-'
}
