package published

import (
	"html/template"
	"io"
	"strings"
)

const page = `<!doctype html>
<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<title>{{visible (index .Head 0)}}</title>
<style>
:root { color-scheme: light dark }
body { font-family: system-ui, sans-serif; max-width: 70rem; margin: 2rem auto; padding: 0 1rem }
h1 { font-size: 1.3rem } h2 { font-size: 1.05rem }
pre { white-space: pre-wrap; overflow-wrap: anywhere }
ins, del { text-decoration: none } ins { background: #2a42 } del { background: #e332 }
</style>
{{define "lines"}}<pre>{{range .}}{{visible .}}
{{end}}</pre>{{end -}}
<h1>{{visible (index .Head 0)}}</h1>
{{template "lines" slice .Head 1}}
{{range .Files}}<h2>{{visible (index . 0)}}</h2>
{{template "lines" slice . 1}}
{{end}}{{template "lines" .Build}}
{{range .Diffs}}<details open><summary>{{visible (index . 1)}}</summary><pre>{{range .}}
{{- if starts . "+"}}<ins>{{visible .}}</ins>{{else if starts . "-"}}<del>{{visible .}}</del>{{else}}{{visible .}}{{end}}
{{end}}</pre></details>
{{end}}{{template "lines" .Accept}}
</html>
`

// HTML writes the report as one web page, which loads nothing and has no script.
func (r *Report) HTML(w io.Writer) error {
	t, err := template.New("report").Funcs(template.FuncMap{"visible": visible, "starts": strings.HasPrefix}).Parse(page)
	if err != nil {
		return err
	}
	var files, diffs [][]string
	for _, f := range r.Files {
		files = append(files, f.lines())
	}
	for _, m := range r.diffs() {
		diffs = append(diffs, m.diffLines())
	}
	return t.Execute(w, map[string]any{"Head": r.head(), "Files": files, "Build": append(r.skippedLines(), r.buildLines()...), "Diffs": diffs, "Accept": r.acceptLines()})
}
