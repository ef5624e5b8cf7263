package coordinator

import (
	"errors"
	"fmt"
	"net"
	"net/http"

	"golang.org/x/net/netutil"

	"gavel/coordinator/publish"
	"gavel/coordinator/window"
	"gavel/verify/tlog"
)

// serveWeb serves the transparency log over HTTP, and the window once it is open.
func (n *node) serveWeb() error {
	if n.config.LogListen == "" {
		return nil
	}
	listener, err := net.Listen("tcp", n.config.LogListen)
	if err != nil {
		return fmt.Errorf("listening for readers of the log: %w; is another farm running on this port?", err)
	}
	logOnly := tlog.Handler(publish.LogDir(n.config.Dir))
	serve := func(out http.ResponseWriter, r *http.Request) {
		if w := n.window.Load(); w != nil {
			w.ServeHTTP(out, r)
		} else {
			logOnly.ServeHTTP(out, r)
		}
	}
	web := &http.Server{
		Handler: http.HandlerFunc(serve), ReadHeaderTimeout: httpHeaderTimeout, ReadTimeout: httpTimeout, WriteTimeout: httpTimeout,
		IdleTimeout: idlePing, MaxHeaderBytes: maxHTTPHeaderBytes,
	}
	go func() {
		if err := web.Serve(netutil.LimitListener(listener, maxHTTPConnections)); !errors.Is(err, http.ErrServerClosed) {
			n.failed <- fmt.Errorf("serving the log: %w", err)
		}
	}()
	n.onStop(web.Close)
	return nil
}

// openWindow adds the pages to what serveWeb serves.
func (n *node) openWindow() {
	n.window.Store(window.New(window.Config{
		Farm:   n.service,
		LogDir: publish.LogDir(n.config.Dir),
		Log:    n.log,
	}))
}
