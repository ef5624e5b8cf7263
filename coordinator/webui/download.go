package webui

import (
	"context"
	"io"
	"mime"
	"net/http"
	"time"

	"gavel/coordinator/revokedstreams"
)

// attach sends a file as a download, which a browser saves and never shows or runs. If write fails after its first
// byte, attach aborts the connection, so that the user cannot mistake a partial file for a complete one. Writes fail
// once the user of ctx has lost access.
func attach(ctx context.Context, out http.ResponseWriter, name string, write func(io.Writer) error) error {
	a := &attachment{ctx: ctx, out: out, name: name}
	err := write(a)
	if err == nil {
		_, err = a.Write(nil) // an empty file needs its headers too
	}
	if err != nil && a.begun {
		panic(http.ErrAbortHandler)
	}
	return err
}

type attachment struct {
	ctx   context.Context
	out   http.ResponseWriter
	name  string
	begun bool
}

// Write implements io.Writer. It extends the write deadline each time, so a download may take any time as long as it
// makes progress.
func (a *attachment) Write(p []byte) (int, error) {
	if err := revokedstreams.Check(a.ctx); err != nil {
		return 0, err
	}
	h := a.out.Header()
	if !a.begun {
		a.begun = true
		h.Set("Content-Type", "application/octet-stream")
		h.Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": a.name}))
		h.Set("Content-Security-Policy", "default-src 'none'; sandbox")
	}
	_ = http.NewResponseController(a.out).SetWriteDeadline(time.Now().Add(downloadStall)) // else the server's own stays
	return a.out.Write(p)
}
