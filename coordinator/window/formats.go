package window

import (
	"fmt"
	"html/template"
	"strings"
	"time"

	"gavel/api/words"
	"gavel/raftfsm/escrow"
)

// formats are the functions of all templates. What only one page needs is a method of its data.
var formats = template.FuncMap{
	"hex":     func(id any) string { return fmt.Sprintf("%x", id) },
	"short":   func(id any) string { return fmt.Sprintf("%.6x", id) },
	"credits": func(micro int64) string { return escrow.Credits(micro).String() },
	"millis":  millis,
	"join":    strings.Join,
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
