package coordinator

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"

	"golang.org/x/net/netutil"

	"gavel/api/farmtls"
	"gavel/coordinator/buildindex"
	"gavel/coordinator/provenancesigner"
	"gavel/coordinator/webui"
	"gavel/verify/tlog"
)

type connectionKey struct{}

// serveWeb serves the transparency log and the farm's web pages over HTTP and HTTPS. Until openWindow has run, it serves
// only the log's open files.
func (n *node) serveWeb() error {
	if n.config.LogListen == "" {
		return nil
	}
	listener, err := net.Listen("tcp", n.config.LogListen)
	if err != nil {
		return fmt.Errorf("listening for HTTP requests for the log: %w; is another farm running on this port?", err)
	}
	serve := func(out http.ResponseWriter, r *http.Request) {
		r = r.WithContext(r.Context()) // copy r to set r.TLS; net/http leaves it nil, because the mux handles TLS
		r.TLS = farmtls.TLSState(r.Context().Value(connectionKey{}).(net.Conn))
		switch w := n.window.Load(); {
		case w != nil:
			w.ServeHTTP(out, r.WithContext(provenancesigner.With(r.Context(), n.provenance)))
		case tlog.IsOpen(strings.TrimPrefix(r.URL.Path, "/")):
			n.evidence.Files().ServeHTTP(out, r)
		default: // only the farm's state says who may read the rest
			http.Error(out, "this coordinator is starting", http.StatusServiceUnavailable)
		}
	}
	web := &http.Server{
		Handler: http.HandlerFunc(serve), ReadHeaderTimeout: httpHeaderTimeout, ReadTimeout: httpTimeout, WriteTimeout: httpTimeout,
		IdleTimeout: idlePing, MaxHeaderBytes: maxHTTPHeaderBytes,
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(ctx, connectionKey{}, c)
		},
	}
	mux := farmtls.NewDoor(farmtls.HTTP, n.encryption.certificate, nil)
	mux.Foreign = n.encryption.publicCertificate
	go func() {
		if err := web.Serve(mux.Listener(netutil.LimitListener(listener, maxHTTPConnections))); !errors.Is(err, http.ErrServerClosed) {
			n.failed <- fmt.Errorf("serving the log: %w", err)
		}
	}()
	n.onStop(web.Close)
	return nil
}

// openWindow adds the farm's web pages (package webui) to the web server.
func (n *node) openWindow() {
	room := n.stores.budget.Config()
	builds := buildindex.New(buildindex.Config{
		Farm: n.service, Files: n.evidence.Files(), DB: n.stores.here.db, Logged: n.evidence.LoggedBuilds, Store: n.stores.served,
		BudgetBytes: room.Bytes / int64(room.Sharers), Full: n.vitals.Load().Full,
	})
	n.startLoop(asMaintenance(func(ctx context.Context) { builds.Run(ctx, n.log) }))
	n.window.Store(webui.New(webui.Config{
		Farm:  n.service,
		Files: n.evidence.Files(),
		Log:   n.log,
		Made:  n.lineage.Made,

		Builds: builds,
		Behind: n.catchUp.refusal,
	}))
}
