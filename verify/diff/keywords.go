package diff

import (
	"fmt"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
)

// keywords lists words, such as "host" or "user", that reveal the meaning of the value after them, with the cause to
// report if that value differs.
var keywords = []struct {
	cause Cause
	note  string
	key   *lazyregexp.Regexp
}{
	{HostName, "by the word before it", lazyregexp.New(`(?i)\b(?:host|host[-_ ]?name|build[-_ ]?host|node[-_ ]?name|machine[-_ ]?name|computer[-_ ]?name|built[-_ ]?on|uname)\b`)},
	{Owner, "by the word before it", lazyregexp.New(`(?i)\b(?:user|user[-_ ]?name|log[-_ ]?name|build[-_ ]?user|built[-_ ]?by|builder|owner|uid|gid)\b`)},
	{Parallelism, "by the word before it", lazyregexp.New(`(?i)\b(?:jobs|nproc|ncpus?|cpus?|cores|n?threads|workers|shards|gomaxprocs|parallel(?:ism)?)\b|(?:^|\s)-j\b`)},
	{Locale, "by the word before it", lazyregexp.New(`\b(?:LANG|LANGUAGE|LC_[A-Z]+|locale|charset|collation)\b`)},
	{Timestamp, "by the word before it", lazyregexp.New(`(?i)\b(?:time[-_ ]?stamp|build[-_ ]?(?:time|date)|mtime|SOURCE_DATE_EPOCH|TZ|timezone|time zone)\b`)},
	{Permission, "by the word before it", lazyregexp.New(`(?i)\b(?:umask|permissions?)\b`)},
	{Toolchain, "by the word before it", lazyregexp.New(`(?i)\b(?:GCC|clang|rustc|javac|Created-By|Build-Jdk(?:-Spec)?|GNU (?:C|AS|ld)\b|-trimpath|-ldflags|-gcflags|-buildmode|CGO_[A-Z]+|GOAMD64|GOARCH|GOOS|compiler|toolchain)\b|^go\s+go1\.`)},
	{BuildID, "by the word before it", lazyregexp.New(`(?i)\bbuild[-_ ]?id\b`)},
	{Random, "by the word before it", lazyregexp.New(`(?i)\b(?:uuid|guid|nonce|salt|seed|random)\b`)},
	{Random, "a number that the kernel chose", lazyregexp.New(`(?i)\b(?:pid|process id|thread id|tid)\b`)},
}

// comparison matches the operators with which shells and programs compare.
var comparison = lazyregexp.New(`(?:^|\s)-(?:eq|ne|[lg][te])\b|[=!<>]=|[<>]`)

// causeByKeyword finds the cause of a difference of a few words from the keyword before them. For example, "host: a" and "host:
// b" differ in a host name.
func (s *session) causeByKeyword(a, b string) (Cause, string, bool) {
	prefix, x, y := differingWords(a, b)
	for _, k := range keywords {
		at := k.key.FindAllStringIndex(prefix, -1)
		if len(at) == 0 || k.cause == Parallelism && !areShortNumbers(x, y) {
			continue
		}
		last := at[len(at)-1]
		between := prefix[last[1]:]
		if k.cause != Toolchain && k.cause != Timestamp && strings.ContainsAny(strings.TrimSpace(x)+strings.TrimSpace(y), " \t;|&") || comparison.MatchString(between) {
			continue // the value of a key is one word, and a comparison is not a value
		}
		if k.note == "by the word before it" && k.cause == Random && (len(x) < 6 || causeIfRandom(x, y) == "") {
			continue // a seed such as 42 was chosen by a person
		}
		// The value belongs to the key if only signs, or an equal beginning of the value, are
		// between them.
		if len(strings.FieldsFunc(between, func(r rune) bool { return strings.ContainsRune(" \t:=\"'<>,()/", r) })) <= 1 {
			return k.cause, k.note, true
		}
	}
	if jobsFlag.MatchString(x) && jobsFlag.MatchString(y) {
		return Parallelism, "a flag for a number of jobs", true
	}
	return "", "", false
}

// differingWords returns the common prefix of two texts, and the part of each text that differs, extended to whole words.
func differingWords(a, b string) (prefix, x, y string) {
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	for n > 0 && wordByte(a[n-1]) {
		n--
	}
	m := 0
	for m < len(a)-n && m < len(b)-n && a[len(a)-1-m] == b[len(b)-1-m] {
		m++
	}
	for m > 0 && wordByte(a[len(a)-m]) {
		m--
	}
	return a[:n], a[n : len(a)-m], b[n : len(b)-m]
}

func wordByte(c byte) bool {
	return c == '_' || c == '-' || c == '.' || c >= '0' && c <= '9' || c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= 0x80
}

var jobsFlag = lazyregexp.New(`^--?(?:j|jobs|threads|cpus|parallel)=?[0-9]+$`)

// areShortNumbers reports whether both x and y are decimal numbers of at most seven digits.
func areShortNumbers(x, y string) bool {
	digits := func(s string) bool {
		s = strings.TrimSpace(s)
		return s != "" && len(s) <= 7 && strings.Trim(s, "0123456789") == ""
	}
	return digits(x) && digits(y)
}

// causeByKnownName finds the cause of a difference if the differing word is one of Options.HostNames or Options.Users.
func (s *session) causeByKnownName(a, b string) (Cause, string, bool) {
	if len(s.opts.HostNames) == 0 && len(s.opts.Users) == 0 {
		return "", "", false
	}
	_, x, y := differingWords(a, b)
	if x == "" || y == "" {
		return "", "", false
	}
	for _, side := range []string{x, y} {
		switch {
		case slices.Contains(s.opts.HostNames, side):
			return HostName, fmt.Sprintf("%s is the name of a machine that took part", Quote(side)), true
		case slices.Contains(s.opts.Users, side):
			return Owner, fmt.Sprintf("%s is a user that took part", Quote(side)), true
		}
	}
	return "", "", false
}

// collation returns a note if two orderings of the same names can be explained by different locales, and "" otherwise.
// One side must be sorted by bytes, and the other like a dictionary, ignoring case and punctuation.
func collation(a, b []string) string {
	if len(a) < 3 {
		return ""
	}
	dictionary := func(s string) string {
		return strings.ToLower(strings.Map(func(r rune) rune {
			if strings.ContainsRune("-_./ ", r) {
				return -1
			}
			return r
		}, s))
	}
	bytewise := func(x []string) bool { return slices.IsSorted(x) }
	folded := func(x []string) bool {
		return slices.IsSortedFunc(x, func(p, q string) int { return strings.Compare(dictionary(p), dictionary(q)) })
	}
	switch {
	case bytewise(a) && !bytewise(b) && folded(b), bytewise(b) && !bytewise(a) && folded(a):
		return "one side is sorted by bytes, the other like a dictionary: locales sort differently"
	}
	return ""
}
