package monitoring

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/pprof"
	"time"

	"golang.org/x/net/netutil"

	"gavel/internal/node/localuser"
)

// These are the limits and the media type of the HTTP server for metrics.
const (
	maxWatchers      = 64
	headerTimeout    = 10 * time.Second
	longestAnswer    = 5 * time.Minute // a profile may be taken for that long
	maxHeaderBytes   = 16 << 10
	idleConnection   = 2 * time.Minute
	metricsMediaType = "text/plain; version=0.0.4; charset=utf-8"
)

// SharedFault marks a reason for not being ready that all nodes behind a load balancer have. /readyz?balancer passes in
// spite of it: a load balancer without any node would hide the fault from the clients.
type SharedFault struct{ Err error }

func (s SharedFault) Error() string { return s.Err.Error() }

// Serve runs an HTTP server until stop is called. /metrics returns the metrics, /healthz the result of alive, and
// /readyz the result of ready. /debug/pprof/ serves profiles, but only to root and the node's own user. alive may block for
// long if the node hangs. The caller must have checked the address with daemon.Watch.Validate.
func Serve(address string, metrics io.WriterTo, alive, ready func() error) (stop func() error, err error) {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("listening on metrics_listen: %w", err)
	}
	web := &http.Server{
		Handler: handler(metrics, alive, ready), ReadHeaderTimeout: headerTimeout, ReadTimeout: headerTimeout, WriteTimeout: longestAnswer,
		IdleTimeout: idleConnection, MaxHeaderBytes: maxHeaderBytes,
	}
	ended := make(chan error, 1)
	go func() { ended <- web.Serve(netutil.LimitListener(listener, maxWatchers)) }()
	return func() error {
		err := web.Close()
		if end := <-ended; !errors.Is(end, http.ErrServerClosed) {
			err = errors.Join(err, end)
		}
		return err
	}, nil
}

func handler(metrics io.WriterTo, alive, ready func() error) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /metrics", func(to http.ResponseWriter, _ *http.Request) {
		to.Header().Set("Content-Type", metricsMediaType)
		if n, err := metrics.WriteTo(to); err != nil && n == 0 {
			http.Error(to, err.Error(), http.StatusInternalServerError)
		}
	})
	mux.Handle("GET /healthz", healthHandler(alive))
	mux.HandleFunc("GET /readyz", func(to http.ResponseWriter, r *http.Request) {
		err := ready()
		if errors.As(err, new(SharedFault)) && r.URL.Query().Has("balancer") {
			err = nil
		}
		healthHandler(func() error { return err }).ServeHTTP(to, r)
	})
	for path, profile := range map[string]http.HandlerFunc{
		"/debug/pprof/": pprof.Index, "/debug/pprof/cmdline": pprof.Cmdline, "/debug/pprof/profile": pprof.Profile, "/debug/pprof/symbol": pprof.Symbol, "/debug/pprof/trace": pprof.Trace,
	} {
		mux.Handle(path, ownerOnly(profile))
	}
	return mux
}

// healthHandler returns a handler that answers "ok", or status 503 with the error of check.
func healthHandler(check func() error) http.Handler {
	return http.HandlerFunc(func(to http.ResponseWriter, _ *http.Request) {
		if err := check(); err != nil {
			http.Error(to, err.Error(), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(to, "ok")
	})
}

// ownerOnly wraps h so that it serves only root and the node's own user. It guards the profiles, which show the node's
// command line and cost it time.
func ownerOnly(h http.Handler) http.Handler {
	return http.HandlerFunc(func(to http.ResponseWriter, r *http.Request) {
		if uid, err := localuser.OfRequest(r); err != nil || !localuser.Owner(uid) {
			http.Error(to, "only root and the node's own user may read profiles, on the node's machine", http.StatusForbidden)
			return
		}
		h.ServeHTTP(to, r)
	})
}
