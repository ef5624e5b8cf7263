package webui

import (
	"fmt"
	"html/template"
	"strings"
	"time"

	"gavel/internal/display"
	"gavel/internal/display/words"
	"gavel/raftfsm/escrow"
)

// formats holds the functions that all templates can call. A function that only one page needs is a method of that
// page's data instead.
var formats = template.FuncMap{
	"hex":      func(id any) string { return fmt.Sprintf("%x", id) },
	"short":    func(id any) string { return fmt.Sprintf("%.6x", id) },
	"credits":  func(micro int64) string { return escrow.Credits(micro).String() },
	"millis":   millis,
	"date":     func(t time.Time) string { return t.UTC().Format("2006-01-02 15:04") },
	"clip":     clip,
	"tone":     func(o display.Outcome) string { return tones[o] },
	"times":    times,
	"join":     strings.Join,
	"onlyJobs": onlyJobs,
}

// tones maps each outcome to the CSS class of its colour. Only the outcome determines a build's colour.
var tones = map[display.Outcome]string{display.Passed: "good", display.Failed: "bad", display.Running: "busy", "waiting": "busy", display.JobBroken: "bad"}

// clip shortens a name for a list. It keeps the end of a long name.
func clip(name string) string {
	if len(name) > maxNameBytes {
		name = "…" + strings.ToValidUTF8(name[len(name)-maxNameBytes:], "")
	}
	return visible(name)
}

// times formats a count as "once" or "N times".
func times(n any) string {
	if text := fmt.Sprint(n); text != "1" {
		return text + " times"
	}
	return "once"
}

// millis formats a duration in milliseconds for people.
func millis(n int64) string {
	switch {
	case n < 1000:
		return fmt.Sprintf("%d ms", n)
	case n < 60_000:
		return fmt.Sprintf("%d.%d s", n/1000, n%1000/100)
	}
	return words.Lasting(time.Duration(n/1000) * time.Second)
}
