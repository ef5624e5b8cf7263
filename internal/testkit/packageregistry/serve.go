package packageregistry

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"net/http"
	"time"
)

// serveFile answers with an ETag and takes Range, as the public registries do. So a download can go on that an
// httpfakes.Unfriendly in front of the registry has cut.
func serveFile(w http.ResponseWriter, q *http.Request, content []byte) {
	w.Header().Set("ETag", fmt.Sprintf(`"%x"`, sha256.Sum256(content)))
	http.ServeContent(w, q, "", time.Time{}, bytes.NewReader(content))
}
