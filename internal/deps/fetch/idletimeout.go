package fetch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"
)

// errSilent says that a registry has sent nothing for the client's Timeout.
var errSilent = errors.New("has sent nothing")

// idleTimeoutTransport is a RoundTripper that cancels a request if the server sends nothing for too long, either before the response
// or within its body.
type idleTimeoutTransport struct {
	base    http.RoundTripper
	timeout time.Duration
}

func (p idleTimeoutTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	w := &idleTimeoutBody{timeout: p.timeout}
	w.ctx, w.cancel = context.WithCancelCause(request.Context())
	w.watch = time.AfterFunc(p.timeout, func() { w.cancel(fmt.Errorf("%s %w for %s", request.URL.Host, errSilent, p.timeout)) })
	answer, err := p.base.RoundTrip(request.WithContext(w.ctx))
	if err != nil {
		defer w.stop()
		return nil, w.explain(err)
	}
	w.body, answer.Body = answer.Body, w
	return answer, nil
}

// idleTimeoutBody is a response body that restarts the idle timer whenever data arrives.
type idleTimeoutBody struct {
	body    io.ReadCloser
	watch   *time.Timer
	timeout time.Duration
	cancel  context.CancelCauseFunc
	ctx     context.Context
}

func (w *idleTimeoutBody) Read(b []byte) (int, error) {
	n, err := w.body.Read(b)
	if n > 0 {
		w.watch.Reset(w.timeout)
	}
	return n, w.explain(err)
}

func (w *idleTimeoutBody) explain(err error) error {
	if cause := context.Cause(w.ctx); err != nil && !errors.Is(err, io.EOF) && errors.Is(cause, errSilent) {
		return cause
	}
	return err
}

func (w *idleTimeoutBody) stop() {
	w.watch.Stop()
	w.cancel(nil)
}

func (w *idleTimeoutBody) Close() error {
	w.stop()
	return w.body.Close()
}
