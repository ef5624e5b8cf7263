package window

import (
	"fmt"
	"html/template"
	"strings"
	"time"

	"gavel/api/words"
	"gavel/internal/protocol/overview"
	"gavel/raftfsm/escrow"
)

// formats are the functions of all templates. What only one page needs is a method of its data.
var formats = template.FuncMap{
	"hex":     func(id any) string { return fmt.Sprintf("%x", id) },
	"short":   func(id any) string { return fmt.Sprintf("%.6x", id) },
	"credits": func(micro int64) string { return escrow.Credits(micro).String() },
	"millis":  millis,
	"date":    func(t time.Time) string { return t.UTC().Format("2006-01-02 15:04") },
	"clip":    clip,
	"tone":    func(o overview.Outcome) string { return tones[o] },
	"times":   times,
	"join":    strings.Join,
}

// tones are the CSS classes of outcomes. Nothing else colours a build.
var tones = map[overview.Outcome]string{overview.Passed: "good", overview.Failed: "bad", overview.Running: "busy"}

// clip returns a name for a list. A long one keeps its end.
func clip(name string) string {
	if len(name) > maxNameBytes {
		name = "…" + strings.ToValidUTF8(name[len(name)-maxNameBytes:], "")
	}
	return visible(name)
}

// times says how often something happened.
func times(n any) string {
	if text := fmt.Sprint(n); text != "1" {
		return text + " times"
	}
	return "once"
}

// millis writes a duration for people.
func millis(n int64) string {
	switch {
	case n < 1000:
		return fmt.Sprintf("%d ms", n)
	case n < 60_000:
		return fmt.Sprintf("%d.%d s", n/1000, n%1000/100)
	}
	return words.Lasting(time.Duration(n/1000) * time.Second)
}
