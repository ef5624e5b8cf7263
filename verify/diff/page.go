package diff

import (
	_ "embed"
	"html/template"
	"io"
	"sync"

	"gavel/internal/base/printable"
)

//go:embed page.html
var pageText string

// page returns the template of the HTML report. html/template escapes everything from outside.
var page = sync.OnceValue(func() *template.Template {
	return template.Must(template.New("page").Funcs(template.FuncMap{
		"quote": Quote, "harmless": printable.Text,
		"title":   func(d *Difference) string { return d.title() },
		"line":    func(f Finding) string { return f.String() },
		"known":   func(f Finding) bool { return f.known() },
		"summary": func(r *Report) string { return r.summary() },
	}).Parse(pageText))
})

// HTML writes the report as one page that loads nothing else: no script, style, image or font.
func (r *Report) HTML(w io.Writer) error { return Page(w, r) }

// Page writes several reports as one page.
func Page(w io.Writer, reports ...*Report) error { return page().Execute(w, reports) }
