package logins

import (
	"bytes"
	"encoding/base64"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/api/seal"
	"gavel/verify/keys"
)

// exported makes a key and its line.
func exported(t *testing.T, algorithm keys.Algorithm) (path, line string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "key")
	if _, err := keys.Create(path, algorithm); err != nil {
		t.Fatal(err)
	}
	line, err := Export(t.Context(), path, [32]byte{7})
	if err != nil {
		t.Fatal(err)
	}
	return path, line
}

// A line signs for the same account as the file that it was made of, and opens the same logs.
func TestALineIsTheKey(t *testing.T) {
	for _, algorithm := range []keys.Algorithm{keys.Ed25519, keys.ECDSAP256} {
		path, line := exported(t, algorithm)
		want, err := LoadKey(t.Context(), path)
		if err != nil {
			t.Fatal(err)
		}
		saved := filepath.Join(t.TempDir(), "secret")
		if err := os.WriteFile(saved, []byte(line+"\r\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, text := range []string{line, " " + line + "\n", `"` + line + `"`, line[:70] + "\n" + line[70:], saved} {
			got, err := LoadKey(t.Context(), text)
			if err != nil {
				t.Fatal(err)
			}
			sig, err := got.Sign([]byte("m"))
			if err != nil || keys.Verify(want.PublicPKIX(), []byte("m"), sig) != nil || got.ID != want.ID || got.Cluster != [32]byte{7} {
				t.Errorf("%s: another key: %v", algorithm, err)
			}
			log, err := seal.ReadKey(path + LogKeySuffix)
			if err != nil || log.Public() != got.LogKey.Public() {
				t.Errorf("%s: the line opens other logs: %v", algorithm, err)
			}
		}
	}
}

// Whatever goes wrong with a key, its text is in no error.
func TestAMistypedKeyIsNotShown(t *testing.T) {
	path, line := exported(t, keys.Ed25519)
	file, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	middle := len(line) / 2
	other := "A"
	if line[middle] == 'A' {
		other = "B"
	}
	for what, text := range map[string]string{
		"cut off":             line[:middle],
		"without its start":   line[5:],
		"its end":             line[len(line)-30:],
		"one character":       line[:middle] + other + line[middle+1:],
		"a character missing": line[:middle] + line[middle+1:],
		"in capitals":         strings.ToUpper(line),
		"a file's content":    string(file),
	} {
		_, err := LoadKey(t.Context(), text)
		if err == nil {
			t.Errorf("%s: accepted", what)
			continue
		}
		for i := 0; i+12 <= len(text); i++ {
			if part := text[i : i+12]; !strings.HasPrefix(linePrefix, part[:min(len(part), 10)]) && strings.Contains(err.Error(), part) {
				t.Errorf("%s: the error has a part of the key: %v", what, err)
				break
			}
		}
	}
	if _, err := LoadKey(t.Context(), line[:len(line)-1]); !errors.Is(err, ErrLine) {
		t.Error(err)
	}
	if shown := Hide("--key " + line + ": no"); strings.Contains(shown, line[12:20]) || !strings.HasSuffix(shown, ": no") {
		t.Error(shown)
	}
}

// The body of a key's file may have slashes, as a path does. A mistyped path is named.
func TestAKeysBodyIsNotShown(t *testing.T) {
	seed := bytes.Repeat([]byte{0xff, 0xf0, 0x01}, 11)[:32] // its base64 has a slash in each group of four
	for what, body := range map[string][]byte{"a seed": seed, "a PKCS #8 key": slices.Concat([]byte("0.\x02\x01\x000\x05\x06\x03+ep\x04\x22\x04\x20"), seed)} {
		text := base64.StdEncoding.EncodeToString(body)
		for _, text := range []string{text, `"` + text + `"`, text[1:], "/" + strings.ReplaceAll(text, "/", "a")} {
			if _, err := LoadKey(t.Context(), text); err == nil || strings.Contains(err.Error(), text[8:16]) {
				t.Errorf("%s: %v", what, err)
			}
		}
	}
	for _, path := range []string{filepath.Join(t.TempDir(), "withoutkeys", "requester"), "keys/requester", "/srv/farm-of-the-department/keys/production/requester"} {
		if _, err := LoadKey(t.Context(), path); err == nil || !strings.Contains(err.Error(), path) {
			t.Errorf("%s is not named: %v", path, err)
		}
	}
}

// Nothing that looks like a key's line stops the program, and what is accepted is hidden.
func FuzzLine(f *testing.F) {
	f.Add(linePrefix)
	for _, kind := range []byte{0, lineEd25519, lineP256} {
		body := make([]byte, bodyBytes)
		body[0], body[bodyBytes-1], body[2*partBytes] = kind, 1, 1
		f.Add(linePrefix + base64.RawURLEncoding.EncodeToString(append(body, checksum(body)...)))
	}
	f.Fuzz(func(t *testing.T, text string) {
		key, err := parseLine(text)
		if err != nil {
			return
		}
		if sig, err := key.Sign([]byte("m")); err != nil || keys.Verify(key.PublicPKIX(), []byte("m"), sig) != nil {
			t.Errorf("a key that signs nothing: %v", err)
		}
		if whole := strings.NewReplacer("\r", "", "\n", "").Replace(text); strings.Contains(Hide(whole), whole[len(linePrefix):]) {
			t.Error("it is shown")
		}
	})
}
