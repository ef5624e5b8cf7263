package remote

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"slices"
	"strings"
)

// Address locates a blob store in an external service.
type Address struct {
	Scheme   string // s3, grpc, or grpcs for gRPC with TLS
	Host     string // the bucket, or HOST:PORT
	Path     string // the prefix of the objects' names, or the instance; without a slash at either end
	Endpoint string // of S3: http://HOST:PORT or https://HOST
	Region   string // of S3; empty asks the endpoint
}

// Is reports whether a text names a service. Any other text is a directory.
func Is(text string) bool { return strings.Contains(text, "://") }

const forms = "want a directory, s3://BUCKET[/PREFIX]?endpoint=https://HOST[&region=REGION], or grpc://HOST:PORT[/INSTANCE] (grpcs:// with TLS)"

// Parse reads an address. Its errors do not repeat the text, which may contain a password by mistake.
func Parse(text string) (Address, error) {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || u.Fragment != "" {
		return Address{}, errors.New(forms)
	}
	if u.User != nil {
		return Address{}, errors.New("the address must not contain credentials; for S3 set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	}
	query, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return Address{}, errors.New(forms)
	}
	a := Address{Scheme: u.Scheme, Host: u.Host, Path: strings.Trim(u.Path, "/")}
	switch a.Scheme {
	case "s3":
		e, err := url.Parse(query.Get("endpoint"))
		if err != nil || e.Scheme != "http" && e.Scheme != "https" || e.Host == "" || e.User != nil || strings.Trim(e.Path, "/") != "" {
			return Address{}, errors.New("the bucket needs an endpoint, such as s3://BUCKET?endpoint=https://s3.example:9000")
		}
		a.Endpoint, a.Region = e.Scheme+"://"+e.Host, query.Get("region")
		query.Del("endpoint")
		query.Del("region")
	case "grpc", "grpcs":
		if host, port, err := net.SplitHostPort(a.Host); err != nil || host == "" || port == "" {
			return Address{}, errors.New(forms)
		}
	default:
		return Address{}, errors.New(forms)
	}
	if len(query) > 0 {
		return Address{}, fmt.Errorf("option %q is unknown; %s", slices.Sorted(maps.Keys(query))[0], forms)
	}
	return a, nil
}

// String returns the name by which messages call the store.
func (a Address) String() string {
	name := strings.TrimSuffix(a.Scheme+"://"+a.Host+"/"+a.Path, "/")
	if a.Endpoint != "" {
		name += " at " + a.Endpoint
	}
	return name
}
