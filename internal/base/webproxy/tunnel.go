package webproxy

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
)

// maxAnswerBytes limits the head of a proxy's answer.
const maxAnswerBytes = 64 << 10

// Tunnel asks a proxy for a connection to HOST:PORT, and uses open to reach the proxy. It replaces gRPC's own
// tunnel, whose errors quote the proxy's whole page. Such a page can repeat the password.
func Tunnel(ctx context.Context, proxy *url.URL, address string, open func(context.Context, string) (net.Conn, error)) (net.Conn, error) {
	c, err := open(ctx, net.JoinHostPort(proxy.Hostname(), cmp.Or(proxy.Port(), proxy.Scheme)))
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = c.Close() })
	tunnel := c
	if proxy.Scheme == "https" {
		tunnel = tls.Client(c, &tls.Config{ServerName: proxy.Hostname()})
	}
	err = connect(tunnel, proxy.User, address)
	if !stop() {
		return nil, ctx.Err()
	}
	if err != nil {
		_ = c.Close() // the refusal is the error that matters
		return nil, err
	}
	return tunnel, nil
}

// connect sends CONNECT and reads the answer.
func connect(c net.Conn, user *url.Userinfo, address string) error {
	q := &http.Request{Method: http.MethodConnect, URL: &url.URL{Host: address}, Header: http.Header{"User-Agent": {"gavel"}}}
	if user != nil {
		password, _ := user.Password()
		q.Header.Set("Proxy-Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user.Username()+":"+password)))
	}
	if err := q.Write(c); err != nil {
		return err
	}
	// A server may speak first, so no byte after the answer may be read here.
	answer, err := http.ReadResponse(bufio.NewReader(byteByByte{io.LimitReader(c, maxAnswerBytes)}), q)
	if err != nil {
		return errors.New("it does not answer in HTTP")
	}
	return refusal(answer)
}

// refusal returns the error in an answer to CONNECT. It quotes nothing that the proxy has written.
func refusal(answer *http.Response) error {
	if answer.StatusCode == http.StatusOK {
		return nil
	}
	return fmt.Errorf("it answers %d %s", answer.StatusCode, http.StatusText(answer.StatusCode))
}

type byteByByte struct{ io.Reader }

func (r byteByByte) Read(p []byte) (int, error) { return r.Reader.Read(p[:min(1, len(p))]) }
