package diff

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"gavel/internal/base/lazyregexp"
)

// nameMarks maps the names that occur in dates to the marker bytes that replace them. Names are in lower case, except
// for time zones. The map has the months in English, German, French, Spanish, Italian, Portuguese, Dutch, Swedish,
// Danish, Polish and Russian. It omits abbreviations that are also English words (set, out, ago).
var nameMarks = marks(map[byte]string{
	1: `january february march april june july august september october november december januari januar jänner
		februari februar märz maart juni juli augustus oktober dezember janvier février mars avril juin juillet
		août septembre octobre novembre décembre enero febrero marzo abril mayo junio julio agosto septiembre
		octubre noviembre diciembre gennaio febbraio aprile maggio giugno luglio settembre ottobre dicembre
		janeiro fevereiro março maio junho julho setembro outubro novembro dezembro augusti marts stycznia lutego
		marca kwietnia maja maj czerwca lipca sierpnia września października listopada grudnia января февраля
		марта апреля мая июня июля августа сентября октября ноября декабря janv févr sept juil may mai mei jan feb
		mär mrz mar apr avr jun jul aug sep oct okt nov dec dez déc dic`,
	2: `mon monday tue tues tuesday wed wednesday thu thur thurs thursday fri friday sat saturday sun sunday
		mo di mi do fr sa so montag dienstag mittwoch donnerstag freitag samstag sonntag
		lun mer jeu ven sam dim lundi mardi mercredi jeudi vendredi samedi dimanche mié jue vie sáb dom gio sab`,
	3: `UTC GMT UT WET WEST CET CEST MEZ MESZ EET EEST MSK BST IST JST KST HKT SGT SAST EST EDT CST CDT MST MDT PST PDT
		AKST AKDT HST AEST AEDT ACST ACDT AWST NZST NZDT`,
})

func marks(of map[byte]string) map[string]byte {
	out := make(map[string]byte)
	for mark, names := range of {
		for name := range strings.FieldsSeq(names) {
			out[name] = mark
		}
	}
	return out
}

// markDateNames replaces each byte of a month's, day's or time zone's name by a marker byte, so that all offsets stay the
// same. The date patterns then match these markers. A regular expression with hundreds of names would be a hundred
// times slower.
func markDateNames(text string) string {
	var out []byte
	for at := 0; at < len(text); {
		end := at
		for end < len(text) {
			r, n := utf8.DecodeRuneInString(text[end:])
			if !unicode.IsLetter(r) {
				break
			}
			end += n
		}
		if end == at {
			at++
			continue
		}
		if mark := markOf(text[at:end]); mark != 0 {
			if out == nil {
				out = []byte(text)
			}
			for ; at < end; at++ {
				out[at] = mark
			}
		}
		at = end
	}
	if out == nil {
		return text
	}
	return string(out)
}

// markOf returns the marker byte for the name of a month, day or time zone, or 0 for any other word. Time zones must be
// in capitals.
func markOf(word string) byte {
	const longest = 24
	if len(word) < 2 || len(word) > longest {
		return 0
	}
	if mark := nameMarks[word]; mark != 0 {
		return mark
	}
	return nameMarks[strings.ToLower(word)]
}

// startsDate reports whether a date may begin at text[at]. It may begin at the first digit of a number, or at the first
// byte of a marked name. A letter may precede the date, as in demo2026-12-18.
func startsDate(text string, at int) bool {
	before := byte(' ')
	if at > 0 {
		before = text[at-1]
	}
	switch c := text[at]; {
	case c >= '0' && c <= '9':
		return before < '0' || before > '9'
	case c == 1 || c == 2:
		return before != c
	}
	return strings.HasPrefix(text[at:], "令和") || strings.HasPrefix(text[at:], "平成")
}

// findDates returns all matches of a date pattern in a text. The pattern must be anchored at its start.
func findDates(pattern *lazyregexp.Regexp, text string) (out [][]int) {
	text = markDateNames(text)
	for at := 0; at < len(text); at++ {
		if !startsDate(text, at) {
			continue
		}
		if found := pattern.FindStringIndex(text[at:min(len(text), at+maxDateBytes)]); found != nil && found[1] > 0 {
			out = append(out, []int{at, at + found[1]})
			at += found[1] - 1
		}
	}
	return out
}
