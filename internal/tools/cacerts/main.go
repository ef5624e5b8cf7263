// Cacerts prints the certificate authorities of Mozilla's root store in PEM, for the image of make dist. It
// never reads those of this machine. go.sum fixes their version, so a commit always gives the same bytes.
package main

import (
	"encoding/pem"
	"fmt"
	"io"
	"os"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

const notice = `# Certificate authorities of Mozilla's root store (NSS), from golang.org/x/crypto/x509roots/fallback.
# They are subject to the Mozilla Public License 2.0: https://mozilla.org/MPL/2.0/
`

func main() {
	if err := write(os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "writing the certificate authorities:", err)
		os.Exit(1)
	}
}

// write leaves out the authorities that Mozilla trusts only in part, because PEM cannot say so.
func write(to io.Writer) error {
	out := []byte(notice)
	for root := range bundle.Roots() {
		if root.Constraint == nil {
			out = append(out, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})...)
		}
	}
	_, err := to.Write(out)
	return err
}
