package bazel

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kballard/go-shellquote"
	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/api/farmtls"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/base/durable"
	"gavel/internal/bazel/toolchain"
	"gavel/internal/reapi/tokenclient"
)

// Bounds of Bazel's --jobs. The minimum is high because one worker slot builds many short actions as a single build (a
// shift), so even a small farm needs many actions at once. Each job costs Bazel a thread.
const (
	minJobs, maxJobs = 64, 1000
	jobsPerSlot      = 4
)

// retries is Bazel's --remote_retries. Bazel waits 0.1 s before its first retry, and twice as long before each next
// one, but at most 5 s. So its default of 5 lasts 3 s, and 20 last 76 s: enough for the restart of a proxy, or for
// a load balancer to change the coordinator.
const retries = 20

// bazelrcFlags are the flags of bazelrc.
type bazelrcFlags struct {
	address, certificate string
	helper, noBES, proxy bool

	toolchain  bool
	image      string
	properties []string
}

// BazelrcCommand returns the command gavel bazelrc.
func BazelrcCommand() *cobra.Command {
	var f bazelrcFlags
	c := connect.Command(&cobra.Command{
		Use:   "bazelrc",
		Short: "print the lines with which Bazel uses a token, a proxy or the farm's compiler",
		Long: `Prints the lines of a .bazelrc with which Bazel builds on a farm, with a token of
gavel keys token. The lines have no secret, so you can commit them. They are for
a plain bazel, because gavel bazel needs none.

  gavel bazelrc >> .bazelrc

Each user puts the token into user.bazelrc, which must not be committed; the
printed comment shows how. With --helper, Bazel 7 or newer asks gavel
credential-helper instead.

If the coordinator's certificate is self-signed, it is written to the file of
--certificate. Run the command at the top of the workspace, and commit that too.

Bazel 4 needs --no-bes, because it cannot send the token with its events.

With --proxy the lines are for gavel proxy, and need no token or certificate.
In both forms Bazel retries for a minute, so a build outlasts a restart.

With --toolchain, Bazel compiles C and C++ with the farm's compiler, so your
machine may have another one or none. One verified build asks the workers, or
the image of --image, for their tools. Gavel writes a platform and a toolchain
into the directory gavel_toolchain, and prints the lines that select them. Run
it at the top of the workspace, and commit both. Bazel 9 needs a dependency on
rules_cc in MODULE.bazel.

  gavel bazelrc --toolchain >> .bazelrc
  gavel bazelrc --toolchain --image gcc:14    # replaces the toolchain

These lines name no farm, so they also serve gavel bazel. With a flag for a
proxy or a token, such as --proxy, those lines are printed too. Gavel never
replaces a file that you have written or edited.`,
		Args: cli.Wants(),
	}, connect.Requester, connect.NoJSON, f.run)
	flags := c.Flags()
	flags.StringVar(&f.address, "address", "", "the `HOST:PORT` at which Bazel reaches the coordinator, its load balancer or the proxy (default: the farm's public address, the coordinator's own, or "+proxyAddress+")")
	flags.StringVar(&f.certificate, "certificate", "gavel-farm.crt", "the `FILE` with the certificate that Bazel trusts, if it needs one")
	flags.BoolVar(&f.helper, "helper", false, "take the token from gavel credential-helper")
	flags.BoolVar(&f.proxy, "proxy", false, "print the lines for gavel proxy")
	flags.BoolVar(&f.noBES, "no-bes", false, "send no build events, so that the farm's pages do not show Bazel's runs")
	flags.BoolVar(&f.toolchain, "toolchain", false, "write a toolchain for the farm's C and C++ compiler, and print the lines for it")
	flags.StringVar(&f.image, "image", "", "with --toolchain: build in the image with this `NAME` or digest (default: the workers' own tools)")
	flags.StringArrayVar(&f.properties, "property", nil, "with --toolchain: give the platform the property `NAME=VALUE`, such as Pool=arm64; can be repeated")
	return c
}

func (f *bazelrcFlags) check() error {
	if host, _, err := net.SplitHostPort(f.address); f.address != "" && (err != nil || host == "") {
		return cli.Usage("--address %q: want HOST:PORT, such as farm.example:7300", f.address)
	}
	if f.proxy && f.helper {
		return cli.Usage("--helper gives Bazel a token, and a proxy needs none: leave --helper or --proxy out")
	}
	if !f.toolchain && (f.image != "" || len(f.properties) > 0) {
		return cli.Usage("--image and --property describe the platform of a toolchain: add --toolchain")
	}
	return nil
}

// run prints nothing if it fails, because users append the lines to a file.
func (f *bazelrcFlags) run(ctx context.Context, call *connect.Call) error {
	if err := f.check(); err != nil {
		return err
	}
	request, err := toolchain.NewRequest(f.image, f.properties)
	if err == nil && f.toolchain {
		err = toolchain.CheckWorkspace(".", func(text string) { call.Term.Say("warning: %s", text) })
	}
	if err != nil {
		return err
	}
	farm, err := call.Connect(ctx)
	if err != nil {
		return err
	}
	var connection, compiler string
	if !f.toolchain || slices.ContainsFunc([]string{"proxy", "helper", "address", "certificate", "no-bes"}, call.Command.Flags().Changed) {
		if connection, err = f.connectionLines(ctx, farm, call.Term); err != nil {
			return err
		}
	}
	if f.toolchain {
		if compiler, err = writeToolchain(ctx, farm, request, call.Term); err != nil {
			return err
		}
	}
	_, err = io.WriteString(call.Term.Out, compiler+connection) // user.bazelrc comes last, so it can override every line
	return err
}

// writeToolchain writes the farm's compiler into the workspace of the working directory, and returns the lines that
// select it.
func writeToolchain(ctx context.Context, farm *client.Farm, request *toolchain.Request, term *cli.Terminal) (string, error) {
	warn := func(text string) { term.Say("warning: %s", text) }
	target, err := toolchain.Locate(ctx, farm, request, warn)
	if err != nil {
		return "", err
	}
	stop := term.During(ctx, "asking for the compiler "+cli.Visible(target.Where()))
	compiler, err := toolchain.Ask(ctx, farm, target, warn)
	stop()
	if err != nil {
		return "", err
	}
	lines, err := toolchain.Write(".", target, compiler)
	if err != nil {
		return "", err
	}
	term.Say("found %s %s", compiler.Version, target.Where())
	if !compiler.HasCXX {
		term.Say("warning: %s cannot build a C++ program there, so the toolchain is only for C. Debian needs the package g++", compiler.Path)
	}
	term.Say("wrote the directory %s. Commit it, and keep the printed lines in .bazelrc", toolchain.Dir)
	return lines, nil
}

// connectionLines returns the lines with which Bazel reaches a proxy, or the farm with a token.
func (f *bazelrcFlags) connectionLines(ctx context.Context, farm *client.Farm, term *cli.Terminal) (string, error) {
	pages, err := farm.Pages(ctx) // it picks the first coordinator, which then answers the next calls too
	if err != nil {
		return "", refusal.Plain(err)
	}
	rc := bazelrc{address: cmp.Or(f.address, proxyAddress), proxy: f.proxy, helper: f.helper, bes: !f.noBES, pages: pages}
	if rc.slots, err = slotsOf(ctx, farm); err != nil {
		return "", err
	}
	if !f.proxy {
		if err := f.forToken(ctx, farm, &rc, term); err != nil {
			return "", err
		}
	}
	return rc.String(), nil
}

// slotsOf returns the total number of slots of the farm's workers, without the workers that are absent or draining.
func slotsOf(ctx context.Context, farm *client.Farm) (slots int, _ error) {
	workers, err := farm.Farm().Workers(ctx, &gavelv1.WorkersRequest{})
	if err != nil {
		return 0, refusal.Plain(err)
	}
	for _, w := range workers.Workers {
		if !w.Absent && !w.Draining {
			slots += int(w.Slots)
		}
	}
	return slots, nil
}

// jobsFor returns the value of Bazel's --jobs for a farm with the given number of worker slots.
func jobsFor(slots int) int { return min(max(minJobs, jobsPerSlot*slots), maxJobs) }

// forToken sets the address and the certificate in rc for a Bazel that connects directly to the farm with a token.
func (f *bazelrcFlags) forToken(ctx context.Context, farm *client.Farm, rc *bazelrc, term *cli.Terminal) error {
	if _, err := tokenclient.Supported(ctx, farm); err != nil {
		return err
	}
	at, err := gavelv1.NewTokensClient(farm.CASConn()).Endpoint(ctx, &gavelv1.EndpointRequest{})
	if err != nil {
		return refusal.Plain(err)
	}
	rc.address = cmp.Or(f.address, at.Address)
	if err := f.configureTLS(rc, at, term); err != nil {
		return cli.Refused(err)
	}
	if f.helper && strings.HasPrefix(rc.address, "[") {
		return cli.Usage("Bazel chooses a credential helper by host name, and %s has no host name: give --address NAME:PORT", rc.address)
	}
	return nil
}

// configureTLS adjusts the address and the trusted certificate in rc, so that Bazel accepts the coordinator's certificate
// chain. It writes a self-signed certificate to the file that --certificate names. Behind a public address any
// coordinator may answer, so the file then has the certificates of all.
func (f *bazelrcFlags) configureTLS(rc *bazelrc, at *gavelv1.EndpointResponse, term *cli.Terminal) error {
	if farmtls.Loopback(rc.address) { // Bazel speaks plain text there
		return nil
	}
	var leaf *x509.Certificate
	others := x509.NewCertPool()
	for _, der := range at.Certificates {
		c, err := x509.ParseCertificate(der)
		if err != nil {
			return fmt.Errorf("reading the coordinator's certificate: %w", err)
		}
		leaf = cmp.Or(leaf, c)
		others.AddCert(c)
	}
	if leaf == nil {
		return errors.New("the coordinator has no certificate for Bazel: use gavel proxy")
	}
	host, port, _ := net.SplitHostPort(rc.address)
	if err := leaf.VerifyHostname(host); err != nil {
		if f.address != "" || len(leaf.DNSNames) == 0 || strings.HasPrefix(leaf.DNSNames[0], "*") {
			return fmt.Errorf("the coordinator's certificate does not match the coordinator's address, so Bazel would refuse to connect: %w. Give one of the certificate's names with --address. A load balancer's name must be in each coordinator's --tls-certificate", err)
		}
		rc.address = net.JoinHostPort(leaf.DNSNames[0], port)
	}
	if _, err := leaf.Verify(x509.VerifyOptions{Intermediates: others}); err == nil {
		return nil
	}
	rc.certificate = filepath.ToSlash(f.certificate)
	if leaf.CheckSignature(leaf.SignatureAlgorithm, leaf.RawTBSCertificate, leaf.Signature) != nil {
		term.Say("this machine does not know the authority %q: put its certificate into %s", leaf.Issuer.String(), f.certificate)
		return nil
	}
	return f.writeCertificates(slices.Concat([][]byte{leaf.Raw}, at.PeerCertificates), at.MissingPeers, term)
}

// writeCertificates writes self-signed certificates to the file that --certificate names. `missing` names the
// coordinators whose certificates Bazel needs too.
func (f *bazelrcFlags) writeCertificates(certificates [][]byte, missing []string, term *cli.Terminal) error {
	slices.SortFunc(certificates, bytes.Compare) // the file is the same whichever coordinator has answered
	var text []byte
	for _, der := range certificates {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	if err := (durable.File{Temp: ".crt-*", Mode: durable.Ordinary}).Write(f.certificate, text); err != nil {
		return fmt.Errorf("writing the coordinator's certificate: %w. Name another file with --certificate", err)
	}
	if len(certificates) == 1 {
		term.Say("wrote the coordinator's self-signed certificate to %s. It is no secret", f.certificate)
	} else {
		term.Say("wrote the self-signed certificates of %d coordinators to %s. They are no secret", len(certificates), f.certificate)
	}
	for _, name := range missing {
		term.Say("%s does not answer, or lacks the farm's public address, so Bazel may refuse its certificate. Run this command again when it is repaired", name)
	}
	return nil
}

// bazelrc holds the settings that gavel bazelrc prints as lines of a .bazelrc.
type bazelrc struct {
	address, certificate, pages string
	slots                       int // of the farm's workers
	helper, bes, proxy          bool
}

func (rc bazelrc) String() string {
	var b strings.Builder
	option := func(name, value string) {
		fmt.Fprintf(&b, "build --%s=%s\n", name, shellquote.Join(cli.Visible(value)))
	}
	endpoint := "grpcs://" + rc.address
	if rc.proxy || farmtls.Loopback(rc.address) {
		endpoint = "grpc://" + rc.address
	}
	option("remote_executor", endpoint)
	if rc.certificate != "" {
		option("tls_certificate", rc.certificate)
	}
	option("jobs", fmt.Sprint(jobsFor(rc.slots)))
	option("remote_retries", fmt.Sprint(retries))
	if rc.bes = rc.bes && rc.pages != ""; rc.bes {
		option("bes_backend", endpoint)
		option("bes_results_url", rc.pages+"/bazel/")
		// Bazel retries its events for only some seconds. If it waited for them, it would then fail a good build with 38.
		option("bes_upload_mode", "nowait_for_upload_complete")
		option("experimental_build_event_upload_strategy", "local") // no page reads the files that events name, and a failed upload fails Bazel
	}
	if rc.proxy {
		return b.String()
	}
	if rc.helper {
		host, _, _ := net.SplitHostPort(rc.address)
		fmt.Fprintf(&b, "# Each user runs: gavel keys token | gavel credential-helper store --farm %s\n", cli.Visible(rc.address))
		option("credential_helper", host+"=gavel")
		return b.String()
	}
	b.WriteString("# Each user writes the token of gavel keys token into user.bazelrc. Do not commit that file.\n")
	b.WriteString("#   build --remote_header=authorization=\"Bearer TOKEN\"\n")
	if rc.bes {
		b.WriteString("#   build --bes_header=authorization=\"Bearer TOKEN\"\n")
		b.WriteString("# Bazel 4 has no --bes_header. With Bazel 4, use gavel proxy or gavel bazelrc --no-bes.\n")
	}
	b.WriteString("try-import %workspace%/user.bazelrc\n")
	return b.String()
}
