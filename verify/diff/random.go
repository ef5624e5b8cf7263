package diff

import (
	"strings"

	"gavel/internal/base/lazyregexp"
)

// These patterns match words that reveal the meaning of a hexadecimal or base64 number after them. Without such a word,
// the number may be code, a key or a digest, and is not reported as random.
var (
	idWord     = lazyregexp.New(`(?i)(?:^|[^a-z])(?:id|uuid|guid|nonce|salt|seed|session|request|trace|span|random|rand|boundary|cookie|run|instance)s?[^0-9a-z]{0,4}$`)
	digestWord = lazyregexp.New(`(?i)(?:\b|_)(?:(?:pub|priv|api|public|private|secret)?_?-?key|secret|token|pass|passw(?:or)?d|sha-?[0-9]+|md5|digest|checksum|hash|sig|signature|fingerprint|cert|integrity|code|opcodes?|image|layer|blob)(?:\b|_)`)
	memoryWord = lazyregexp.New(`(?i)(?:\bat|@|\b(?:ptr|pointer|address|addr|object|instance|handle)[:= ]?|#<[A-Z][\w:]*:) ?\(?$`)
	commitWord = lazyregexp.New(`(?i)(?:(?:(?:\b|_)(?:commit|revision|rev|git|hg|svn|changeset|head|describe|tree|branch|vcs)|[a-z](?:commit|revision))(?:[ ._-]?(?:id|hash|sha|ref))?(?:\.full|\.abbrev)?[^0-9a-z]{1,4}(?:g(?:it)?)?|\d\.\d+[0-9a-z.~-]*[-+.~](?:g(?:it)?\.?)?|\x00[-.+](?:g(?:it)?\.?)?)$`)
)

// isID reports whether the words before a number say that the number is an id. It is false if they also mention a
// commit or a digest.
func isID(before, _, _ string) bool {
	return idWord.MatchString(before) && !commitWord.MatchString(before) && !digestWord.MatchString(before)
}

// commitBefore recognises the id of a commit by the text before it: a word, or a version that
// contains it, as "git describe" and Go write it.
func commitBefore(before, found, after string) bool {
	return commitWord.MatchString(before) && (after == "" || !wordByte(after[0]) || strings.ContainsAny(after[:1], "-._")) && (len(found) > 12 || mixed(found) || !versionBefore.MatchString(before))
}

// commitOrCount returns Commit if at least one of two values mixes digits and letters. Otherwise it returns "", because
// the values may be plain decimal numbers.
func commitOrCount(a, b string) Cause {
	if mixed(a) || mixed(b) {
		return Commit
	}
	return ""
}

var versionBefore = lazyregexp.New(`(?i)\d[0-9a-z.~-]*[-+.~]$`)

// isCommit reports whether a value is only the id of a commit, as git archive writes it into the
// comment of a tar or a zip.
func isCommit(s string) bool {
	return (len(s) == 40 || len(s) == 64) && strings.Trim(s, "0123456789abcdef") == ""
}

// inMemory reports whether the text before a number marks it as a memory address. Without such a word, the number may
// be a constant of a program.
func inMemory(before, _, _ string) bool { return memoryWord.MatchString(before) }

// isTemporaryName reports whether a matched name belongs to a temporary file. It accepts names that only compilers use, and
// names below a temporary directory.
func isTemporaryName(before, found, _ string) bool {
	return strings.HasPrefix(found, "cc") || strings.Contains(before, "tmp/") || strings.Contains(before, "/T/")
}

// causeIfRandom returns Random if two values of equal length agree in so few positions that they look independently
// random. Otherwise it returns "", because one value may be a small edit of the other.
func causeIfRandom(a, b string) Cause {
	if len(a) != len(b) {
		return ""
	}
	same := 0
	for i := range len(a) {
		if a[i] == b[i] {
			same++
		}
	}
	if 4*same > len(a) || strings.Contains(a, "00000") || strings.Contains(b, "00000") {
		return ""
	}
	return Random
}

// mixed reports whether a text contains both digits and the hexadecimal letters a to f, in either case. A long decimal
// number does not count as random.
func mixed(s string) bool {
	return strings.ContainsAny(s, "0123456789") && strings.ContainsAny(strings.ToLower(s), "abcdef")
}

// mixedCase reports whether a text has capitals, small letters and digits, unlike a long word.
func mixedCase(s string) bool {
	var upper, lower, digit int
	for _, c := range s {
		switch {
		case c >= 'A' && c <= 'Z':
			upper++
		case c >= 'a' && c <= 'z':
			lower++
		case c >= '0' && c <= '9':
			digit++
		}
	}
	return upper >= 3 && lower >= 3 && digit >= 2
}
