package window

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"net/http"
	"time"
)

// serveStatic serves an embedded file. "all.css" is all style sheets in the order of their names.
func serveStatic(out http.ResponseWriter, r *http.Request) {
	name := r.PathValue("file")
	parts := []string{"static/" + name}
	if name == "all.css" {
		parts, _ = fs.Glob(files, "static/*.css") // the pattern is valid
	}
	var content []byte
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
