package coordinator

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"

	"golang.org/x/net/netutil"

	"gavel/api/secure"
	"gavel/coordinator/window"
)

type connectionKey struct{}

// serveWeb serves the transparency log over HTTP and HTTPS, and the window once it is open.
func (n *node) serveWeb() error {
	if n.config.LogListen == "" {
		return nil
	}
	listener, err := net.Listen("tcp", n.config.LogListen)
	if err != nil {
		return fmt.Errorf("listening for readers of the log: %w; is another farm running on this port?", err)
	}
	logOnly := n.evidence.Files()
	serve := func(out http.ResponseWriter, r *http.Request) {
		r = r.WithContext(r.Context()) // a copy: net/http does not know of the mux's TLS
		r.TLS = secure.TLSState(r.Context().Value(connectionKey{}).(net.Conn))
		if w := n.window.Load(); w != nil {
			w.ServeHTTP(out, r)
		} else {
			logOnly.ServeHTTP(out, r)
		}
	}
	web := &http.Server{
		Handler: http.HandlerFunc(serve), ReadHeaderTimeout: httpHeaderTimeout, ReadTimeout: httpTimeout, WriteTimeout: httpTimeout,
		IdleTimeout: idlePing, MaxHeaderBytes: maxHTTPHeaderBytes,
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(ctx, connectionKey{}, c)
		},
	}
	// The log is public and signed, so even a secure farm serves it in plain text too.
	mux := secure.NewDoor(secure.HTTP, n.encryption.certificate, nil)
	// With any other URL, gavel login --web prints the fingerprint of the coordinator's usual certificate.
	if operator := n.encryption.operator; operator != nil && strings.HasPrefix(n.config.LogURL, "https:") {
		mux.Foreign = operator.Current
	}
	go func() {
		if err := web.Serve(mux.Listener(netutil.LimitListener(listener, maxHTTPConnections))); !errors.Is(err, http.ErrServerClosed) {
			n.failed <- fmt.Errorf("serving the log: %w", err)
		}
	}()
	n.onStop(web.Close)
	return nil
}

// openWindow adds the pages to what serveWeb serves.
func (n *node) openWindow() {
	n.window.Store(window.New(window.Config{
		Farm:  n.service,
		Files: n.evidence.Files(),
		Log:   n.log,
		Made:  n.lineage.Made,

		Certificate: n.encryption.certificate.Certificate[0],
		Behind:      n.catchUp.refusal,
	}))
}
