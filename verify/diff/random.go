package diff

import (
	"strings"
)

// Words that say what a hexadecimal or base64 number is. Without such a word it may be code, a key
// or a digest, which are not random.
var (
	idWord     = lazy(`(?i)(?:^|[^a-z])(?:id|uuid|guid|nonce|salt|seed|session|request|trace|span|random|rand|boundary|cookie|run|instance)s?[^0-9a-z]{0,4}$`)
	digestWord = lazy(`(?i)(?:\b|_)(?:(?:pub|priv|api|public|private|secret)?_?-?key|secret|token|pass|passw(?:or)?d|sha-?[0-9]+|md5|digest|checksum|hash|sig|signature|fingerprint|cert|integrity|code|opcodes?|image|layer|blob)(?:\b|_)`)
	memoryWord = lazy(`(?i)(?:\bat|@|\b(?:ptr|pointer|address|addr|object|instance|handle)[:= ]?|#<[A-Z][\w:]*:) ?\(?$`)
	commitWord = lazy(`(?i)(?:(?:(?:\b|_)(?:commit|revision|rev|git|hg|svn|changeset|head|describe|tree|branch|vcs)|[a-z](?:commit|revision))(?:[ ._-]?(?:id|hash|sha|ref))?(?:\.full|\.abbrev)?[^0-9a-z]{1,4}(?:g(?:it)?)?|\d\.\d+[0-9a-z.~-]*[-+.~](?:g(?:it)?\.?)?|\x00[-.+](?:g(?:it)?\.?)?)$`)
)

// isID distinguishes an id from code, keys and digests.
func isID(before, _, _ string) bool {
	return idWord().MatchString(before) && !commitWord().MatchString(before) && !digestWord().MatchString(before)
}

// commitBefore recognises the id of a commit by the text before it: a word, or a version that
// contains it, as "git describe" and Go write it.
func commitBefore(before, found, after string) bool {
	return commitWord().MatchString(before) && (after == "" || !wordByte(after[0]) || strings.ContainsAny(after[:1], "-._")) && (len(found) > 12 || mixed(found) || !versionBefore().MatchString(before))
}

// commitOrCount distinguishes ids from decimal numbers: of two commit ids, at least one has a
// letter.
func commitOrCount(a, b string) Cause {
	if mixed(a) || mixed(b) {
		return Commit
	}
	return ""
}

var versionBefore = lazy(`(?i)\d[0-9a-z.~-]*[-+.~]$`)

// isCommit reports whether a value is only the id of a commit, as git archive writes it into the
// comment of a tar or a zip.
func isCommit(s string) bool {
	return (len(s) == 40 || len(s) == 64) && strings.Trim(s, "0123456789abcdef") == ""
}

// inMemory recognises a memory address by a word before it. Otherwise the number may be a constant
// of a program.
func inMemory(before, _, _ string) bool { return memoryWord().MatchString(before) }

// temporary accepts names that only compilers use, and names below a directory for temporary
// files.
func temporary(before, found, _ string) bool {
	return strings.HasPrefix(found, "cc") || strings.Contains(before, "tmp/") || strings.Contains(before, "/T/")
}

// apartThroughout distinguishes random values from one value with a small change: two random
// values agree in few places.
func apartThroughout(a, b string) Cause {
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

// mixed reports whether a text has digits and letters, because a long decimal number is not
// random.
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
