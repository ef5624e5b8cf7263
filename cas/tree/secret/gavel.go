package secret

import (
	"bytes"
	"crypto"
	"crypto/ecdh"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"slices"

	"gavel/internal/base/lazyregexp"
)

// Kind is the kind of a secret that gavel writes.
type Kind uint8

// The kinds of secrets that gavel writes.
const (
	None          Kind = iota
	Key                // a private key; other programs write the same form
	Share              // a share of a farm's group key, or the polynomial from which shares are dealt
	Opening            // what opens a withheld command
	Configuration      // a worker's configuration, with the prices that it bids
	Journal            // a node's database, with nonces of bids and unpublished data
)

// String describes the kind.
func (k Kind) String() string {
	return [...]string{"nothing secret", "a private key", "a share of a farm's key", "the opening of a withheld command", "a worker's configuration with its prices", "a node's journal"}[k]
}

// blocks are types of PEM blocks that always contain a secret.
var blocks = map[string]Kind{
	"GAVEL BEACON SHARE": Share, "GAVEL BEACON DEALING": Share,
	"ENCRYPTED SIGSTORE PRIVATE KEY": Key, "ENCRYPTED COSIGN PRIVATE KEY": Key,
}

// linePrefix begins a key that gavel keys export printed.
const linePrefix = "gavelkey1_"

// Of returns the kind of secret in a file, by its first HeadBytes. A text that only quotes a key,
// such as a program's source, is not a secret.
func Of(head []byte) Kind {
	head = bytes.TrimPrefix(head, []byte("\xef\xbb\xbf"))
	if isJournal(head) {
		return Journal
	}
	switch first := bytes.TrimSpace(head[:min(len(head), 64)]); {
	case bytes.HasPrefix(first, []byte(linePrefix)):
		return Key
	case bytes.HasPrefix(first, []byte("{")):
		return secretInJSON(head)
	case bytes.HasPrefix(first, []byte("-----BEGIN ")), bytes.HasPrefix(first, []byte("#")):
		kind, alone := secretInPEM(head)
		if alone {
			return kind
		}
	}
	return None
}

// secretInPEM returns the kind of secret in the PEM blocks of text. alone reports whether the rest of text has only blank
// lines and comments.
func secretInPEM(text []byte) (kind Kind, alone bool) {
	alone = true
	for {
		begin := bytes.Index(text, []byte("-----BEGIN "))
		if begin < 0 {
			return kind, alone && onlyComments(text)
		}
		alone = alone && onlyComments(text[:begin])
		block, rest := pem.Decode(text[begin:])
		if block == nil {
			return kind, false
		}
		if k, ok := blocks[block.Type]; ok {
			kind = max(kind, k)
		} else if block.Type == "PRIVATE KEY" && public(block.Bytes) != nil {
			kind = max(kind, Key)
		}
		text = rest
	}
}

func onlyComments(text []byte) bool {
	for line := range bytes.Lines(text) {
		if line = bytes.TrimSpace(line); len(line) > 0 && line[0] != '#' {
			return false
		}
	}
	return true
}

// public returns the public half of a PKCS #8 key, if gavel makes keys of that kind, and otherwise
// nil.
func public(der []byte) crypto.PublicKey {
	key, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		return nil
	}
	switch key := key.(type) {
	case ed25519.PrivateKey:
		return key.Public().(ed25519.PublicKey)
	case *ecdsa.PrivateKey:
		if key.Curve == elliptic.P256() {
			return &key.PublicKey
		}
	case *ecdh.PrivateKey:
		return key.PublicKey()
	}
	return nil
}

// Certificates is the set of public keys that have a certificate, in PKIX form. Gavel's keys have
// none. A key with a certificate belongs to a server, often one in a test.
type Certificates map[string]bool

// Add adds the certificates in text.
func (c Certificates) Add(text []byte) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		if certificate, err := x509.ParseCertificate(block.Bytes); err == nil {
			if key, err := x509.MarshalPKIXPublicKey(certificate.PublicKey); err == nil {
				c[string(key)] = true
			}
		}
	}
}

// For reports whether the PEM text in `head` contains a private key whose certificate is in c.
func (c Certificates) For(head []byte) bool {
	for block, rest := pem.Decode(head); block != nil; block, rest = pem.Decode(rest) {
		if key, err := x509.MarshalPKIXPublicKey(public(block.Bytes)); err == nil && c[string(key)] {
			return true
		}
	}
	return false
}

// opening matches the beginning of a file that holds a build's command which was withheld from the public. Such a file
// is a secret. The pattern is for files longer than HeadBytes, of which only the beginning is examined, so that the
// command is cut off.
var opening = lazyregexp.New(`^\s*\{\s*"command":\s*"[A-Za-z0-9+/=]{1000,}$`)

// secretInJSON returns the kind of gavel secret that head contains as a JSON object, or None.
func secretInJSON(head []byte) Kind {
	if len(head) >= HeadBytes-len("\ufeff") && opening.Match(head) {
		return Opening
	}
	var fields map[string]json.RawMessage
	if json.Unmarshal(head, &fields) != nil {
		return None
	}
	has := func(name string) bool { return fields[name] != nil }
	every := func(names ...string) bool { return !slices.ContainsFunc(names, func(n string) bool { return !has(n) }) }
	switch {
	case every("salt", "commitment", "command") && bytes.Contains(fields["type"], []byte("gavel.withheld/")):
		return Opening
	case every("key_file", "operator", "machine") && slices.ContainsFunc([]string{"price", "price_per_second", "rate", "machine_cost", "ask", "ask_per_second", "finished_price", "min_fee"}, has):
		return Configuration
	}
	return None
}

// journalMagic is in the header of a bbolt database, at journalAt.
var journalMagic = []byte("\xed\xda\x0c\xed")

const journalAt = 16

// journals lists sets of bucket names that identify the databases of a farm's nodes: a worker's state database, and a
// coordinator's database of unpublished entries.
var journals = [][]string{{"attempts", "bids", "durations", "finished"}, {"entries", "items", "transcripts"}}

// isJournal reports whether `head` is the beginning of the bbolt database of a worker or a coordinator. It looks for
// one of the sets of bucket names that the variable `journals` lists. In a small database, these names are in the first
// pages.
func isJournal(head []byte) bool {
	if len(head) < journalAt || !bytes.HasPrefix(head[journalAt:], journalMagic) {
		return false
	}
	return slices.ContainsFunc(journals, func(names []string) bool {
		return !slices.ContainsFunc(names, func(n string) bool { return !bytes.Contains(head, []byte(n)) })
	})
}
