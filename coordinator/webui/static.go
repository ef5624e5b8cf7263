package webui

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"net/http"
	"time"

	"gavel/internal/base/webstyle"
)

// serveStatic serves an embedded file. "all.css" is the base style sheet, followed by the other style sheets in the
// order of their names.
func serveStatic(out http.ResponseWriter, r *http.Request) {
	name := r.PathValue("file")
	var parts []string
	var content []byte
	switch name {
	case "gavel.svg":
		content = []byte(webstyle.Icon)
	case "all.css":
		content = []byte(webstyle.Base)
		parts, _ = fs.Glob(files, "static/*.css") // the pattern is valid
	default:
		parts = []string{"static/" + name}
	}
	for _, part := range parts {
		more, err := files.ReadFile(part)
		if err != nil {
			http.NotFound(out, r)
			return
		}
		content = append(content, more...)
	}
	out.Header().Set("Cache-Control", "no-cache")
	out.Header().Set("ETag", fmt.Sprintf(`"%.12x"`, sha256.Sum256(content)))
	http.ServeContent(out, r, name, time.Time{}, bytes.NewReader(content))
}
