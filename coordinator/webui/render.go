package webui

import (
	"bytes"
	"embed"
	"errors"
	"html/template"
	"io"
	"net/http"
	"strings"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/internal/base/shortid"
)

//go:embed pages parts static
var files embed.FS

// view holds the template name, the title and the data of a page that is about to be rendered.
type view struct {
	Template string // pages/NAME.html
	Title    string
	Tab      string // the name of the current one of tabs
	Live     bool   // the page is made again, and sent as an event, when the farm changes
	Data     any    // the dot of the template "main"
}

// page registers an HTML page at pattern. show returns the page's data.
func (w *Window) page(pattern string, show func(*visit) (*view, error)) {
	w.handle(pattern, func(out http.ResponseWriter, v *visit) error {
		if v.Header.Get("Accept") == eventStream {
			return w.serveEvents(out, v, show)
		}
		p, err := show(v)
		if err != nil {
			return err
		}
		return w.render(out, v, http.StatusOK, p)
	})
}

// templates caches the parsed page templates by name. A template is parsed on its first request, because parsing at
// start-up would slow down every gavel command.
var templates sync.Map

func execute(to io.Writer, page, part string, data any) error {
	t, ok := templates.Load(page)
	if !ok {
		parsed, err := template.New(page).Funcs(formats).ParseFS(files, "parts/*.html", "pages/"+page+".html")
		if err != nil {
			return err
		}
		t, _ = templates.LoadOrStore(page, parsed)
	}
	return t.(*template.Template).ExecuteTemplate(to, part, data)
}

func (w *Window) render(out http.ResponseWriter, v *visit, code int, p *view) error {
	var page bytes.Buffer
	err := execute(&page, p.Template, "layout", map[string]any{"View": p, "Reader": v.Reader, "Tabs": tabs, "Market": w.hasPrices(), "Node": w.Farm.Name})
	if err != nil {
		return err
	}
	out.Header().Set("Content-Type", "text/html; charset=utf-8")
	out.WriteHeader(code)
	_, _ = page.WriteTo(out) // the reader has gone
	return nil
}

var httpStatus = map[codes.Code]int{
	codes.InvalidArgument: http.StatusBadRequest, codes.NotFound: http.StatusNotFound,
	codes.Unauthenticated: http.StatusUnauthorized, codes.PermissionDenied: http.StatusForbidden,
	codes.FailedPrecondition: http.StatusConflict, codes.ResourceExhausted: http.StatusTooManyRequests,
	codes.Unavailable: http.StatusServiceUnavailable, codes.Aborted: http.StatusServiceUnavailable,
}

func wantsHTML(r *http.Request) bool { return strings.Contains(r.Header.Get("Accept"), "text/html") }

// printedBuild returns the build id from the request's path if the URL is the link that gavel prints for a build, and
// otherwise "". The id is safe to put into a command line.
func printedBuild(v *visit) string {
	if id, ok := strings.CutPrefix(v.URL.Path, "/build/"); ok && shortid.Valid(id) && v.URL.RawQuery == "" {
		return id
	}
	return ""
}

// fail responds with an error page. The text of an unexpected error goes only to the node's log, because it may name
// files on this machine.
func (w *Window) fail(out http.ResponseWriter, v *visit, err error) {
	if v.Context().Err() != nil {
		return
	}
	if to, moved := errors.AsType[movedError](err); moved {
		http.Redirect(out, v.Request, string(to), http.StatusSeeOther)
		return
	}
	code, expected := httpStatus[status.Code(err)]
	text := status.Convert(err).Message()
	if !expected {
		w.Log.Warn("a page failed", "path", v.URL.Path, "err", err)
		code, text = http.StatusInternalServerError, "this page cannot be shown; the coordinator's log says why"
	}
	if !wantsHTML(v.Request) {
		out.Header().Set("Access-Control-Allow-Origin", "*") // a saved checking page shows the text; "*" never applies with a cookie
		http.Error(out, text, code)
		return
	}
	page, title := "error", http.StatusText(code)
	if code == http.StatusUnauthorized {
		page, title = "login", "Log in"
	}
	if code == http.StatusUnauthorized || v.PathValue("invocation") != "" {
		w.rememberPage(out, v)
	}
	if w.render(out, v, code, &view{Template: page, Title: title, Data: map[string]any{"Title": title, "Text": text, "Local": w.aboutLocalBazel(v), "Address": w.loginAddress(), "Build": printedBuild(v)}}) != nil {
		http.Error(out, text, code)
	}
}
