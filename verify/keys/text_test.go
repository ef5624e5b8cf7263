package keys

import (
	"bytes"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/userinputtest"
)

// A key can be read whatever an editor did to its file.
func TestKeysAsPeopleSaveThem(t *testing.T) {
	path := filepath.Join(t.TempDir(), "key")
	if _, err := Create(path, ECDSAP256); err != nil {
		t.Fatal(err)
	}
	public, err := os.ReadFile(path + PublicSuffix)
	if err != nil {
		t.Fatal(err)
	}
	read := func(raw []byte) ([]byte, error) {
		k, err := ParsePublic(raw)
		if err != nil {
			return nil, err
		}
		return PKIX(k)
	}
	indented := append([]byte("  "), bytes.ReplaceAll(public, []byte("\n"), []byte("\n  "))...)
	dashes := strings.ReplaceAll(string(public), "-----", "—–-")
	userinputtest.Hold(t, append(userinputtest.Ways(string(public)),
		userinputtest.Way{Name: "indented", Raw: indented},
		userinputtest.Way{Name: "with long dashes", Raw: []byte(dashes), Cause: "hyphens"},
		userinputtest.Way{Name: "cut off", Raw: public[:len(public)-40], Cause: "cut off"},
		userinputtest.Way{Name: "in capitals", Raw: bytes.ToUpper(public), Cause: "all letters of the key to upper case"},
		userinputtest.Way{Name: "in small letters", Raw: bytes.ToLower(public), Cause: "all letters of the key to lower case"},
		userinputtest.Way{Name: "with small letters around it", Raw: []byte(strings.Replace(string(public), "-----BEGIN PUBLIC KEY", "-----Begin Public Key", 1))},
		userinputtest.Way{Name: "without a line", Raw: append([]byte("-----BEGIN PUBLIC KEY-----\n"), public[27+64+1:]...), Cause: "the file is damaged"},
		userinputtest.Way{Name: "OpenSSH's", Raw: []byte("ssh-ed25519 AAAA me@here\n"), Cause: "OpenSSH"},
		userinputtest.Way{Name: "empty", Cause: "empty"},
	), read)
	private, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	userinputtest.Hold(t, append(userinputtest.Ways(string(private)),
		userinputtest.Way{Name: "in capitals", Raw: bytes.ToUpper(private), Cause: "the file is damaged: an editor or a mail program"},
		userinputtest.Way{Name: "without its first bytes", Raw: bytes.Replace(private, []byte("KEY-----\nMIGH"), []byte("KEY-----\nAIGH"), 1), Cause: "have changed or are missing; put back a copy"},
	), func(raw []byte) ([]byte, error) {
		k, err := parsePrivate(raw, func() ([]byte, error) { return nil, errors.New("asked") })
		if err != nil {
			return nil, err
		}
		return k.Public, nil
	})
}

// A damaged key once gave "asn1: structure error", or asked for a passphrase first.
func TestDamagedKeysAreNamed(t *testing.T) {
	for name, create := range map[string]func(path string) (*Signer, error){
		"plain": func(path string) (*Signer, error) { return Create(path, Ed25519) },
		"encrypted": func(path string) (*Signer, error) {
			return CreateEncrypted(path, Ed25519, []byte("x"))
		},
	} {
		path := filepath.Join(t.TempDir(), "alice")
		if _, err := create(path); err != nil {
			t.Fatal(err)
		}
		raw, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, bytes.ToUpper(raw), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Load(t.Context(), path); err == nil || !strings.Contains(err.Error(), path+": the file is damaged") || !strings.Contains(err.Error(), "gavel keys new") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A passphrase from a file that PowerShell or Notepad wrote opens a key that was encrypted with
// the typed passphrase. A key that was encrypted with the byte-order mark still opens too.
func TestPassphraseFileAsPeopleSaveIt(t *testing.T) {
	longtest.Slow(t)
	dir := t.TempDir()
	file := filepath.Join(dir, "pass")
	t.Setenv(PasswordFileVariable, file)
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := CreateEncrypted(filepath.Join(dir, "typed"), Ed25519, []byte("hi")); err != nil {
		t.Fatal(err)
	}
	if _, err := CreateEncrypted(filepath.Join(dir, "marked"), Ed25519, []byte("\ufeffhi")); err != nil {
		t.Fatal(err)
	}
	for what, text := range map[string]string{"as it is": "hi\n", "Windows": "hi\r\n", "Notepad": "\ufeffhi\r\n", "PowerShell": "\xff\xfeh\x00i\x00\r\x00\n\x00", "big end first": "\xfe\xff\x00h\x00i\x00\n", "without a line end": "\xff\xfeh\x00i\x00"} {
		write(text)
		if pass, err := Passphrase("new", true); err != nil || string(pass) != "hi" {
			t.Errorf("%s, for a new key: %q, %v", what, pass, err)
		}
	}
	for what, text := range map[string]string{"UTF-16 without a mark": "h\x00i\x00\n\x00", "UTF-32": "\xff\xfe\x00\x00h\x00\x00\x00", "two carriage returns": "hi\r\r\n", "an end mark of DOS": "hi\x1a", "zeros": "\x00\x00"} {
		write(text)
		if pass, err := Passphrase("new", true); err == nil || !strings.Contains(err.Error(), "save the passphrase file as plain UTF-8") {
			t.Errorf("%s, for a new key: %q, %v", what, pass, err)
		}
	}
	write("\ufeffhi\n")
	for _, name := range []string{"typed", "marked"} {
		if _, err := Load(t.Context(), filepath.Join(dir, name)); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A public key with a byte-order mark was once reported as a private key that everybody can read.
func TestOnlySecretsAreTooOpen(t *testing.T) {
	dir := t.TempDir()
	for says, content := range map[string]string{
		"UTF-32":                          "\xff\xfe\x00\x00x\x00\x00\x00",
		"want a private key":              string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: []byte{1}})),
		"open to everyone; chmod 600 it,": "\ufeff" + string(pem.EncodeToMemory(&pem.Block{Type: blockPrivate, Bytes: []byte{1}})),
	} {
		path := filepath.Join(dir, "key")
		if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
		_, err := Load(t.Context(), path)
		if err == nil || !strings.Contains(err.Error(), says) || strings.Contains(err.Error(), "everyone") != strings.HasPrefix(says, "open") {
			t.Errorf("%v, want %q in it", err, says)
		}
	}
}
