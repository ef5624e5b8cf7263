package main

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"testing"
)

func TestAuthoritiesOfCommonServicesAreThere(t *testing.T) {
	var out bytes.Buffer
	if err := write(&out); err != nil {
		t.Fatal(err)
	}
	lacking := map[string]bool{"Amazon Root CA 1": true, "ISRG Root X1": true, "GTS Root R1": true}
	for block, rest := pem.Decode(out.Bytes()); block != nil; block, rest = pem.Decode(rest) {
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			t.Fatal(err)
		}
		delete(lacking, c.Subject.CommonName)
	}
	if len(lacking) > 0 {
		t.Errorf("the file lacks %v", lacking)
	}
}
