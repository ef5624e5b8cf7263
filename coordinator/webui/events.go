package webui

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/internal/base/retry"
)

const eventStream = "text/event-stream"

// serveEvents streams live updates of a page as server-sent events. The event "reader" comes first and names the logged-in
// user, because a login may end between two streams. The event "main" carries the page's content whenever that has
// changed. "end" says that the content is final, and "reload" says that the login has ended.
func (w *Window) serveEvents(out http.ResponseWriter, v *visit, show func(*visit) (*view, error)) error {
	leave, ok := w.openStream(v)
	if !ok {
		return status.Error(codes.ResourceExhausted, "too many open pages are receiving live updates from this coordinator")
	}
	defer leave()
	ctx, cancel := context.WithTimeout(v.Context(), streamLife)
	defer cancel()
	out.Header().Set("Content-Type", eventStream)
	out.Header().Set("X-Accel-Buffering", "no")
	for last := ""; w.identify(v.Request).same(v.Reader); {
		changed, began := w.Farm.FSM.Changed(), time.Now()
		var content strings.Builder
		p, err := show(v)
		if err == nil {
			err = execute(&content, p.Template, "main", p.Data)
		}
		if err != nil {
			if last == "" {
				return err
			}
			return nil // the browser asks again, and gets the error
		}
		if last == "" {
			sendEvent(out, "reader", v.Reader.Name)
		}
		if content.String() != last {
			last = content.String()
			sendEvent(out, "main", last)
		}
		if !p.Live {
			sendEvent(out, "end", "")
			return nil
		}
		if http.NewResponseController(out).Flush() != nil ||
			!retry.Pause(ctx, max(eventPause, eventShare*time.Since(began))) || !retry.PauseOr(ctx, eventRest, changed) {
			return nil
		}
	}
	sendEvent(out, "reload", "")
	return nil
}

// dataLines encodes every kind of line end so that it stays inside the data of a server-sent event.
var dataLines = strings.NewReplacer("\r\n", "\ndata: ", "\r", "\ndata: ", "\n", "\ndata: ")

func sendEvent(to io.Writer, name, data string) {
	fmt.Fprintf(to, "event: %s\ndata: %s\n\n", name, dataLines.Replace(data))
}
