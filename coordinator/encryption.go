package coordinator

import (
	"cmp"
	"crypto/tls"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"gavel/api"
	"gavel/api/farmtls"
	"gavel/coordinator/members"
	"gavel/internal/node/monitoring"
	"gavel/internal/node/tlsfiles"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// encryption holds the node's TLS settings for connections with other machines.
type encryption struct {
	certificate *tls.Certificate
	operator    *tlsfiles.Pair                  // nil if the operator has given no certificate
	selfSigned  atomic.Pointer[tls.Certificate] // set by grpcMux if operator is nil
	cluster     build.ID
	log         *slog.Logger
}

func newEncryption(c *Config, g *raftfsm.Genesis, signer api.Signer, log *slog.Logger) (*encryption, error) {
	e := &encryption{cluster: g.Digest(), log: log}
	var err error
	if c.TLSCertificate != "" {
		if e.operator, err = tlsfiles.Open(c.TLSCertificate, c.TLSKey, log); err != nil {
			return nil, err
		}
	}
	e.certificate, err = farmtls.NewCertificate(e.cluster, signer)
	return e, err
}

// mux returns a multiplexer for the incoming connections of a protocol. `accept`, if not nil,
// decides which callers are admitted.
func (e *encryption) mux(p farmtls.Protocol, accept farmtls.Accept) *farmtls.Door {
	d := farmtls.NewDoor(p, e.certificate, accept)
	d.Refused = func(from net.Addr, why error) { e.log.Warn("refuses a connection", "from", from.String(), "why", why) }
	return d
}

// publicCertificate returns the certificate for programs other than gavel, such as Bazel and browsers. That is the operator's
// certificate, or else the self-signed one. Until grpcMux has loaded the self-signed certificate, the log is served
// with the node's own certificate.
func (e *encryption) publicCertificate() *tls.Certificate {
	if e.operator != nil {
		return e.operator.Current()
	}
	return cmp.Or(e.selfSigned.Load(), e.certificate)
}

// warnings returns a warning if the operator's TLS certificate has expired or expires soon.
func (e *encryption) warnings() []string {
	if e.operator == nil {
		return nil
	}
	return slices.DeleteFunc([]string{e.operator.Warning()}, func(w string) bool { return w == "" })
}

// addMetrics registers the expiry metrics of the operator's TLS certificate. The gauge for alerts, gavel_certificate_ending,
// has a value even if no certificate is configured.
func (e *encryption) addMetrics(r *monitoring.Registry) {
	r.Gauge("gavel_certificate_left_seconds", "Time until the operator's TLS certificate expires; below 0 after that.", nil, func(set monitoring.Set) {
		if e.operator != nil {
			set(time.Until(e.operator.Current().Leaf.NotAfter).Seconds())
		}
	})
	r.Gauge("gavel_certificate_ending", "1 while the operator's TLS certificate is not valid or expires soon, otherwise 0.", nil, func(set monitoring.Set) {
		set(float64(len(e.warnings())))
	})
}

// grpcMux returns the multiplexer for incoming gRPC connections. It reads or makes the self-signed certificate
// if the operator gave none. That certificate is not signed with the node's identity key, so stealing its key
// file is not enough to impersonate the node to gavel.
func (e *encryption) grpcMux(c *Config) (*farmtls.Door, error) {
	d := e.mux(farmtls.GRPC, nil)
	d.Foreign = e.publicCertificate
	if e.operator != nil {
		return d, nil
	}
	host, _, _ := net.SplitHostPort(c.self().Address) // validate has checked it
	public, _ := c.public()                           // validate has checked it
	own, err := tlsfiles.SelfSigned(filepath.Join(c.Dir, "self-signed.crt"), filepath.Join(c.Dir, "self-signed.key"), cmp.Or(host, "localhost"), e.log, public.hosts...)
	e.selfSigned.Store(own)
	return d, err
}

// toPeer returns the option for gRPC connections to a coordinator.
func (e *encryption) toPeer(m members.Member) grpc.DialOption {
	return grpc.WithTransportCredentials(farmtls.Dialing(m.Address, farmtls.Only(e.cluster, m.ID)))
}
