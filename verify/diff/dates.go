package diff

import (
	"strings"

	"gavel/internal/base/lazyregexp"
)

// These are parts of the regular expressions for dates. They match the output of markDateNames, in which each byte of a
// month's name is \x01, of a day's name \x02, and of a time zone \x03.
const (
	year   = `(?:19[7-9][0-9]|20[0-9]{2})`
	month  = `(?:0[1-9]|1[0-2])`
	day    = `(?:0[1-9]|[12][0-9]|3[01])`
	anyMon = `(?:1[0-2]|0?[1-9])`          // 7 and 07
	anyDay = `(?:[12][0-9]|3[01]|0?[1-9])` // 7 and 07
	days   = `[\x01\x02]+[,.]{0,2}`
	abbr   = `\x03+`
	zone   = `(?: ?(?:Z\b|\x03*[+-][0-9]{2}[:']?[0-9]{2}'?|` + abbr + `))?(?: ` + abbr + `)?(?: \([A-Z][A-Za-z ]{2,40}\))?`
	half   = `(?:[ \x{a0}\x{202f}]?(?i:a\.?m\b\.?|p\.?m\b\.?))?` // of the day
	// clock matches a time of day next to a date, where seconds and leading zeros may be missing. run matches such a time
	// without colons.
	clock = `(?:[01][0-9]|2[0-3]|[0-9])[:.h][0-5][0-9](?:[:.m](?:[0-5][0-9]|60)(?:[.,][0-9]{1,9})?)?` + half + zone
	run   = `(?:[01][0-9]|2[0-3])[-_]?[0-5][0-9][-_]?(?:[0-5][0-9]|60)(?:[.,][0-9]{1,9})?` + zone
	// wide matches times of day in Japanese, Chinese and Korean.
	wide = `(?:午前|午後|上午|下午|오전|오후)? ?[0-9]{1,2} ?(?:時|时|点|시) ?(?:[0-9]{1,2} ?(?:分|분) ?)?(?:[0-9]{1,2} ?(?:秒|초))?`
)

var (
	named = `\x01+\.?`
	dayOf = `(?:[12][0-9]|3[01]|[0 ]?[1-9])(?:st|nd|rd|th|er|º|\.)?`
	// dates match a day, month or week with its year.
	dates = strings.Join([]string{
		year + `-` + month + `-` + day, year + `/` + anyMon + `/` + anyDay, year + `\.` + month + `\.` + day, year + `_` + month + `_` + day,
		anyDay + `/` + anyMon + `/` + year, anyMon + `/` + anyDay + `/` + year, // 18/12/2026, 12/18/2026
		anyDay + `\. ?` + anyMon + `\. ?` + year, // 18.12.2026
		day + `-` + month + `-` + year, month + `-` + day + `-` + year,
		named + `[ -]` + dayOf + `,? ?[ -]` + year,                                 // Dec 18, 2026
		dayOf + `(?: of| de)?[ /-]` + named + `(?: de| del)?,?[ /-]` + year + `\b`, // 18 Dec 2026, 18/Dec/2026
		day + `-` + named + `-[0-9]{2}\b`, day + named + year + `\b`,               // 18-Dec-26, 18DEC2026
		year + `[ -]` + named + `[ -]` + dayOf,               // 2026 Dec 18
		named + `(?: de)?,? ` + year,                         // November 2026
		year + `-?W(?:0[1-9]|[1-4][0-9]|5[0-3])(?:-?[1-7])?`, // week dates of ISO 8601
		`(?:` + year + `|(?:令和|平成) ?[0-9元]{1,2}) ?[年년] ?[0-9]{1,2} ?[月월](?: ?[0-9]{1,2} ?[日일](?: ?(?:[(（][日月火水木金土][)）]|[日月火水木金土]曜日?|星期[一二三四五六日]|[월화수목금토일]요일))?)?`, // Japanese, Chinese, Korean
	}, "|")
	// stamps match a date with a time of day.
	stamps = strings.Join([]string{
		`(?:` + days + ` )?(?:` + dates + `)(?:(?:[T _:-]|, ?|  |,? (?:at|um|à|a las|alle|kl\.) )(?:` + clock + `)|[T _-]` + run + `|T[0-2][0-9][0-5][0-9]Z?\b| ?` + wide + `)(?: m=[+-][0-9.]+)?`,
		`(?:` + days + ` )?` + named + ` ` + dayOf + `,? (?:` + clock + `)(?: ` + year + `\b)?`, // ctime, ls -l, syslog
		`(?:` + days + ` )?` + dayOf + ` ` + named + ` (?:` + clock + `)(?: ` + year + `\b)?`,   // date in many locales
	}, "|")
	digitStamps = year + month + day + `(?:[T_-]?(?:[01][0-9]|2[0-3])[0-5][0-9](?:[0-5][0-9](?:[.,]?[0-9]{1,9})?)?(?:Z|[+-][0-9]{2}[:']?[0-9]{2}'?)?)?` +
		`|[0-9]{2}` + month + day + `(?:[01][0-9]|2[0-3])[0-5][0-9][0-5][0-9]Z` // UTCTime of a certificate
)

// anchored returns the regular expression, anchored at the start of the text. startsDate finds the positions at which
// to try it.
func anchored(text string) *lazyregexp.Regexp { return lazyregexp.New(`^(?:` + text + `)`) }

// dateMasks are the masks that find dates and times. A date with a time of day counts as one match.
var dateMasks = spelledMasks([]mask{
	{cause: Timestamp, note: "a date and time", remark: zoneRemark, fits: endsThere, pattern: anchored(stamps)},
	{cause: Timestamp, note: "a date", fits: dateAlone, pattern: anchored(`(?:` + days + ` )?(?:` + dates + `)`)},
	{cause: Timestamp, note: "a date and time in digits", fits: dateInDigits, pattern: anchored(digitStamps)},
	{cause: Timestamp, note: "a date", fits: shortDate, pattern: anchored(`[0-9]{1,2}[-/.][0-9]{1,2}[-/.][0-9]{2}`)},
	{cause: Timestamp, note: "a date by the day of the year", fits: dayOfYear, pattern: anchored(year + `-?(?:00[1-9]|0[1-9][0-9]|[12][0-9]{2}|3[0-5][0-9]|36[0-6])(?:T[0-2][0-9]:?[0-5][0-9](?::?[0-5][0-9])?Z?)?`)},
	{cause: Timestamp, note: "a time of day", fits: timeOfDay, pattern: anchored(`(?:[01][0-9]|2[0-3]|[0-9]):[0-5][0-9](?::(?:[0-5][0-9]|60)(?:[.,][0-9]{1,9})?)?` + half + zone)},
	{cause: Timestamp, note: "seconds since 1970", remark: unixRemark, pattern: anchored(`1[0-9]{9}(?:\.[0-9]{1,9})?`), holds: plausibleUnix, fits: noAmount},
	{cause: Timestamp, note: "milli-, micro- or nanoseconds since 1970", pattern: anchored(`1[0-9]{12}(?:[0-9]{3}){0,2}`), holds: plausibleUnix, fits: noAmount},
	{cause: Timestamp, note: "the year of a copyright", fits: copyrightYear, pattern: anchored(year)},
	{cause: Timestamp, note: "how long something took", fits: tookTime, pattern: anchored(`(?:[0-9]+ ?h ?)?(?:[0-9]+ ?m(?:in)? ?)?[0-9]+(?:[.,][0-9]+)? ?(?:ns|µs|us|ms|s|secs?|seconds)\b`)},
})

func spelledMasks(of []mask) []mask {
	for i := range of {
		of[i].spelled = true
	}
	return of
}

// Words that distinguish dates from amounts that look alike.
var (
	dateWord   = lazyregexp.New(`(?i)(?:\b(?:version|ver|dated?|built|build|snapshot|release|rev|nightly|stamp|generated|updated|made|created|compiled|modified|packed|printed|of|on|at)[\s:=._"'-]*|[0-9A-Za-z][-_.+~]|[a-z]*[g-z][a-z]*)$`)
	timeWord   = lazyregexp.New(`(?i)(?:\b(?:at|time|built|made|started|finished|updated|generated|created|um|since)[\s:="'(\[]*)$`)
	amountWord = lazyregexp.New(`(?i)(?:\b|_)(?:pass|passw(?:or)?d|pin|phone|tel|fax|account|serial|total|price|credits?|amount|sum|balance|size|bytes|count|id)\b`)
	tookWord   = lazyregexp.New(`(?i)\b(?:took|taken|elapsed|duration|finished|completed|done|built|passed|real|user|sys)\b|\bin $`)
	waitWord   = lazyregexp.New(`(?i)(?:\b|_)(?:time-?out|sleep|interval|delay|ttl|deadline|wait|period|limit|expir\w*|retry|age)(?:\b|_)`)
	rightsWord = lazyregexp.New(`(?i)(?:copyright|©|\(c\)|&copy;)[\s0-9,–-]*$`)
)

// endsThere reports whether the matched number ends with the match, and is not the start of a longer number.
func endsThere(_, _, after string) bool {
	return after == "" || after[0] < '0' || after[0] > '9'
}

// dateAlone reports whether a matched date without a time is plausible. It rejects a match that is part of a longer
// sequence of numbers, such as a version or an IP address.
func dateAlone(before, found, after string) bool {
	if !endsThere(before, found, after) || len(after) > 1 && strings.ContainsAny(after[:1], "./") && after[1] >= '0' && after[1] <= '9' {
		return false
	}
	return !strings.Contains(found, ".") || !strings.HasSuffix(before, ".")
}

// dateInDigits reports whether eight digits are likely to be a date, judging by their context. Phone numbers and
// passwords look the same.
func dateInDigits(before, found, after string) bool {
	if after != "" && wordByte(after[0]) && !strings.ContainsAny(after[:1], "_-.") || amountWord.MatchString(before) {
		return false
	}
	return len(found) > 8 && !hexBefore.MatchString(before) || before == "" && after == "" || dateWord.MatchString(before)
}

// hexBefore matches the beginning of a hexadecimal number.
var hexBefore = lazyregexp.New(`(?i)(?:^|[^0-9a-z])[0-9a-f]*[a-f]$`)

// shortDate reports whether a matched date with a two-digit year is plausible. It is if a time follows, if a preceding
// word marks it as a date, or if it has no other interpretation.
func shortDate(before, found, after string) bool {
	return max(strings.Count(found, "/"), strings.Count(found, "."), strings.Count(found, "-")) == 2 && endsThere(before, found, after) &&
		(timeWord.MatchString(before) || dateNamed.MatchString(before) || timeAfter.MatchString(after) ||
			americanOrNot.MatchString(found) && !strings.HasSuffix(before, "/") && !strings.HasPrefix(after, "/"))
}

// dayOfYear reports whether a year followed by three digits is an ordinal date, rather than a serial number. It accepts
// three forms: a match that includes a time of day; a match after a word that names a date; and a match with a dash
// that is the entire text.
func dayOfYear(before, found, after string) bool {
	if !endsThere(before, found, after) || after != "" && (wordByte(after[0]) || after[0] == '-') || amountWord.MatchString(before) {
		return false
	}
	return strings.Contains(found, "T") || strings.Contains(found, "-") && before == "" && after == "" || dateNamed.MatchString(before)
}

var (
	// americanOrNot matches MM/DD/YY and DD/MM/YY if the day is above 12, so that it cannot be a month. The year must be
	// between 2000 and 2039.
	americanOrNot = lazyregexp.New(`^(?:(?:0[1-9]|1[0-2])/(?:1[3-9]|2[0-9]|3[01])|(?:1[3-9]|2[0-9]|3[01])/(?:0[1-9]|1[0-2]))/[0-3][0-9]$`)
	dateNamed     = lazyregexp.New(`(?i)\b(?:dated?|on|datum|built|build|made|created|compiled|modified|generated|updated)[\s:="'(\[]*$`)
	timeAfter     = lazyregexp.New(`^,? [0-9]{1,2}:[0-5][0-9]`)
)

// timeOfDay reports whether a match is a time of day. It rejects parts of MAC and IPv6 addresses, and positions in a
// file that look like a time without seconds.
func timeOfDay(before, found, after string) bool {
	if !endsThere(before, found, after) || strings.HasSuffix(before, ":") || strings.HasPrefix(after, ":") && !strings.HasPrefix(after, ": ") {
		return false
	}
	if before != "" && wordByte(before[len(before)-1]) && !strings.HasSuffix(before, "_") && !strings.HasSuffix(before, "-") {
		return strings.HasSuffix(before, "T")
	}
	return strings.Count(found, ":") == 2 || strings.ContainsAny(found, "mM") || timeWord.MatchString(before)
}

// copyrightYear reports whether a year follows a copyright mark.
func copyrightYear(before, found, after string) bool {
	return endsThere(before, found, after) && rightsWord.MatchString(before)
}

func noAmount(before, found, after string) bool {
	return endsThere(before, found, after) && (after == "" || !wordByte(after[0]) || strings.ContainsAny(after[:1], "_-.")) &&
		!hexBefore.MatchString(before) && !amountWord.MatchString(before) && !amountWord.MatchString(after)
}

// tookTime reports whether a matched duration looks like a measurement, and not like a configured value such as a
// timeout.
func tookTime(before, found, _ string) bool {
	return !waitWord.MatchString(before) && (strings.ContainsAny(found, ".,") || tookWord.MatchString(before))
}
