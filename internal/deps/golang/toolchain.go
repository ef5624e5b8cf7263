package golang

import (
	"context"
	"fmt"
	"path"
	"strings"

	"golang.org/x/mod/module"

	"gavel/internal/base/hostos"
	"gavel/internal/base/lazyregexp"
	"gavel/internal/deps/fetch"
)

var release = lazyregexp.New(`^go1\.\d+(\.|rc|beta)\d+$`)

// IsRelease reports whether a value of GOTOOLCHAIN names one release, such as go1.24.1.
func IsRelease(name string) bool { return release.MatchString(name) }

// Toolchain returns a Go release for the workers, in the form of the toolchain module to which the go command switches.
// No lock file has its hash, so the go command on this machine downloads it and verifies it against the checksum
// database.
func Toolchain(ctx context.Context, name, at string) (*fetch.Wanted, error) {
	return ToolchainFor(ctx, hostos.WorkerArch(), name, at)
}

// ToolchainFor is like Toolchain, but returns the Go release for the architecture arch.
func ToolchainFor(ctx context.Context, arch, name, at string) (*fetch.Wanted, error) {
	v := module.Version{Path: "golang.org/toolchain", Version: "v0.0.1-" + name + ".linux-" + arch}
	got, err := download(ctx, v)
	var sum fetch.Sum
	if err == nil {
		sum, err = fetch.ParseBase64(fetch.GoZip, strings.TrimPrefix(got.Sum, "h1:"))
	}
	if err != nil {
		return nil, fmt.Errorf("GOTOOLCHAIN names %s, which cannot be fetched: %w", name, err)
	}
	return &fetch.Wanted{Env: environment(at), Files: []*fetch.File{{
		Package: purl(v), Label: name, Name: v.Version + ".zip", Lock: "GOTOOLCHAIN", Sums: []fetch.Sum{sum},
		Local: []string{got.Zip}, Place: path.Join(v.Path, "@v", v.Version+".zip"),
	}}}, nil
}
