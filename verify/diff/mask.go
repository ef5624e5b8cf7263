package diff

import (
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"gavel/internal/base/lazyregexp"
)

// mask recognises one kind of value in a text, such as a date or a path. If such values differ between two texts, the
// mask names the cause.
type mask struct {
	cause   Cause
	note    string
	pattern *lazyregexp.Regexp                     // the value, or its group if it has one
	holds   func(string) bool                      // checks a match; nil accepts all
	fits    func(before, found, after string) bool // the same, by the surrounding text
	judge   func(a, b string) Cause                // returns the cause for two different values, or "" if they show none; nil means cause
	remark  func(a, b string) string               // an additional remark on two different values
	spelled bool                                   // the pattern has marks instead of names
}

// element matches one character of a path element. It accepts more characters than a shell allows without quotes.
const element = `[^\s/\\"'<>|;:,()\[\]{}=` + "`" + `\x00-\x1f\x7f]`

// masks lists all masks in the order in which they are tried. The order matters: for example, a date inside a path is
// recognised as a date.
var masks = slices.Concat([]mask{
	{cause: Random, note: "a UUID", pattern: lazyregexp.New(`(?i)\b[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}\b`)},
	{cause: BuildID, note: "a build id: a digest that depends on the other differences", pattern: lazyregexp.New(`(?i)\bbuild[ -]?id[:=]? *"?[-_/=+0-9A-Za-z]{16,}"?`)},
}, dateMasks, []mask{
	{cause: Commit, note: "the id of a commit", fits: commitBefore, judge: commitOrCount, pattern: lazyregexp.New(`(?i)(?:^|[^0-9a-z]|[^0-9a-z]g(?:it)?)([0-9a-f]{7,64})`)},
	{cause: Random, note: "the name of a temporary file", fits: isTemporaryName, pattern: lazyregexp.New(`\b(?:cc[A-Za-z0-9]{6}\.(?:[os]|ltrans[0-9]*\.[os]|res)\b|(?:tmp[._-]?|go-build|rustc|pip-[a-z-]+-)[A-Za-z0-9_]{6,12})`)},
	{cause: Random, note: "a memory address, which differs in each process", fits: inMemory, pattern: lazyregexp.New(`\b0x[0-9a-f]{8,16}\b`)},
	{cause: Unknown, note: "a URL", pattern: lazyregexp.New(`\b(?:https?|ftp|ssh|git)://[^\s"'<>\x00]+`)},
	{cause: BuildPath, note: "an absolute path", pattern: lazyregexp.New(
		`(?:^|[^A-Za-z0-9_.~/\\-]|-[A-Za-z])((?:[A-Za-z]:[\\/]|/)(?:(?:` + element + `+[\\/]+)+` + element + `*|` + element + `{2,}))`), judge: otherPath},
	{cause: HostName, note: "user and host", fits: noMail, pattern: lazyregexp.New(`\b[A-Za-z_][-A-Za-z0-9_.]*@[A-Za-z0-9][-A-Za-z0-9.]*\b`), judge: otherHost},
	{cause: Locale, note: "a locale", pattern: lazyregexp.New(`\b(?:C|POSIX|[a-z]{2,3}_[A-Z]{2})(?:\.(?:UTF-?8|utf-?8|ISO-?8859-?[0-9]+|[A-Z0-9-]{3,}))?(?:@[a-z]+)?\b`), holds: isLocale},
	{cause: Locale, note: "a decimal sign", fits: loneNumber, pattern: lazyregexp.New(`\b[0-9]+[.,][0-9]+\b`), judge: otherSign},
	{cause: Random, note: "a hexadecimal id that differs completely", fits: isID, pattern: lazyregexp.New(`(?i)\b[0-9a-f]{16,128}\b`), holds: mixed, judge: causeIfRandom},
	{cause: Random, note: "a base64 id that differs completely", fits: isID, pattern: lazyregexp.New(`[A-Za-z0-9+/_-]{16,88}={0,2}`), holds: mixedCase, judge: causeIfRandom},
})

// plausibleUnix reports whether a number is a Unix time between 2010 and 2033, the last year in which such times begin
// with the digit 1. Few constants in programs are in this range.
func plausibleUnix(s string) bool {
	whole, _, _ := strings.Cut(s, ".")
	n, err := strconv.ParseInt(whole[:10], 10, 64)
	return err == nil && n >= 1_262_304_000
}

func unixRemark(a, b string) string {
	show := func(s string) string {
		whole, _, _ := strings.Cut(s, ".")
		n, err := strconv.ParseInt(whole, 10, 64)
		if err != nil {
			return "nothing"
		}
		return showTime(time.Unix(n, 0))
	}
	return show(a) + " / " + show(b)
}

// zoneRemark returns a remark if two times differ by a multiple of 15 minutes, up to 14 hours, as the same moment does
// in two time zones. Otherwise it returns "".
func zoneRemark(a, b string) string {
	for _, layout := range []string{"2006-01-02 15:04:05", "2006-01-02T15:04:05", "Jan _2 2006 15:04:05", "Mon Jan _2 15:04:05 2006"} {
		x, errA := time.Parse(layout, a)
		y, errB := time.Parse(layout, b)
		if errA != nil || errB != nil {
			continue
		}
		apart := y.Sub(x).Abs()
		if apart > 0 && apart <= 14*time.Hour && apart%(15*time.Minute) == 0 {
			return fmt.Sprintf("exactly %v apart, like two time zones", apart)
		}
	}
	return ""
}

// mailWord matches words before the mail address of a person.
var mailWord = lazyregexp.New(`(?i)\b(?:contact|e-?mail|mailto|maintainer|author|signed-off-by|from|to|cc)\b|<$`)

func noMail(before, _, _ string) bool { return !mailWord.MatchString(before) }

// loneNumber reports whether a match is a number on its own. It rejects a part of a version, and a match inside
// brackets, which may be two arguments.
func loneNumber(before, _, after string) bool {
	return (before == "" || strings.ContainsAny(before[len(before)-1:], " \t=:;\"'>")) &&
		(after == "" || strings.ContainsAny(after[:1], " \t;\"'<%")) &&
		strings.Count(before, "(") <= strings.Count(before, ")") && strings.Count(before, "[") <= strings.Count(before, "]")
}

// These patterns match the directories in which builds usually run, and the system directories in which they do not.
var (
	buildRoot  = lazyregexp.New(`^(?:[A-Za-z]:)?/(?:private/)?(?:builds?|tmp|var/tmp|var/folders|home|root|work|workspace|usr/src|Users|__w|github/workspace)/`)
	systemRoot = lazyregexp.New(`^/(?:bin|sbin|lib[0-9]*|etc|dev|proc|sys|boot|usr/(?:bin|sbin|lib[0-9]*|include|share|local))/`)
)

// otherPath returns BuildPath if two different paths look like build paths, and "" otherwise. They do if both end in
// the same name, or if both are in typical build directories. Paths in system directories never do, and neither do two
// files in the same directory. Other paths may differ for many reasons, such as one forged byte.
func otherPath(a, b string) Cause {
	a, b = path.Clean(strings.ReplaceAll(a, `\`, "/")), path.Clean(strings.ReplaceAll(b, `\`, "/"))
	switch {
	case strings.Count(a, "/") < 2 || strings.Count(b, "/") < 2, systemRoot.MatchString(a + "/"), systemRoot.MatchString(b + "/"):
		return ""
	case path.Dir(a) == path.Dir(b) && (path.Ext(a) != "" || path.Ext(b) != ""):
		return ""
	case path.Base(a) == path.Base(b), buildRoot.MatchString(a) && buildRoot.MatchString(b):
		return BuildPath
	}
	return ""
}

func otherHost(a, b string) Cause {
	_, x, _ := strings.Cut(a, "@")
	_, y, _ := strings.Cut(b, "@")
	if x != y {
		return HostName
	}
	return Owner
}

// isLocale reports whether a matched locale name is plausible. It rejects "C", which is usually just a letter.
func isLocale(s string) bool { return s != "C" }

// otherSign returns Locale if two numbers differ only in the decimal sign.
func otherSign(a, b string) Cause {
	if strings.ReplaceAll(a, ",", ".") == strings.ReplaceAll(b, ",", ".") {
		return Locale
	}
	return ""
}
