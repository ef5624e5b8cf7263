package pipefail

import (
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// unknown stands for a part of a word that only the running shell knows, such as a variable's value.
const unknown = "_"

// A backslash escapes these characters in a here-document, and between double quotes. Elsewhere it escapes all.
const (
	escapedInDocument = "$`\\"
	escapedInQuotes   = escapedInDocument + `"`
	escapedAll        = ""
)

func parse(script string) (*syntax.File, error) {
	return syntax.NewParser(syntax.Variant(syntax.LangBash)).Parse(strings.NewReader(script), "")
}

// wordsOf returns the words of a simple command without their quotes, or nil for another node.
func wordsOf(node syntax.Node) (words []string) {
	if simple, ok := node.(*syntax.CallExpr); ok {
		for _, word := range simple.Args {
			words = append(words, unquote(word.Parts, escapedAll))
		}
	}
	return words
}

// hereText returns the here-document or here-string that a command gets as its standard input, or "".
func hereText(redirects []*syntax.Redirect) (text string) {
	for _, r := range redirects {
		switch delimiter := r.Word.Lit(); {
		case r.N != nil && r.N.Value != "0":
		case r.Op == syntax.WordHdoc:
			text = unquote(r.Word.Parts, escapedAll)
		case r.Hdoc == nil:
		case delimiter == "" || strings.Contains(delimiter, `\`): // a quoted delimiter
			text = r.Hdoc.Lit()
		default:
			text = unquote(r.Hdoc.Parts, escapedInDocument)
		}
	}
	return text
}

func unquote(parts []syntax.WordPart, escaped string) string {
	var text strings.Builder
	for _, part := range parts {
		switch part := part.(type) {
		case *syntax.Lit:
			for at, value := 0, part.Value; at < len(value); at++ {
				if value[at] == '\\' && at+1 < len(value) && (escaped == escapedAll || strings.IndexByte(escaped, value[at+1]) >= 0) {
					at++
				}
				text.WriteByte(value[at])
			}
		case *syntax.SglQuoted:
			text.WriteString(part.Value)
		case *syntax.DblQuoted:
			text.WriteString(unquote(part.Parts, escapedInQuotes))
		default:
			text.WriteString(unknown)
		}
	}
	return text.String()
}

// isConstant reports whether unquote returns exactly the word that a shell makes of these parts.
func isConstant(parts []syntax.WordPart, inQuotes bool) bool {
	return !slices.ContainsFunc(parts, func(part syntax.WordPart) bool {
		switch part := part.(type) {
		case *syntax.Lit:
			return !inQuotes && strings.ContainsAny(part.Value, "*?[{~")
		case *syntax.SglQuoted:
			return part.Dollar
		case *syntax.DblQuoted:
			return part.Dollar || !isConstant(part.Parts, true)
		}
		return true
	})
}

func quote(word string) string { return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'" }
