package keys

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"strconv"
	"sync"

	"golang.org/x/term"

	"gavel/internal/base/hostos"
	"gavel/internal/base/userinput"
)

// These environment variables supply a passphrase, and are tried in this order: the passphrase itself, a file that
// other users cannot read, or an open file descriptor. The descriptor is read once for all keys of the process. If none
// is set, the user is asked on the terminal.
const (
	PasswordVariable     = "GAVEL_PASSWORD"
	PasswordFileVariable = "GAVEL_PASSWORD_FILE"
	PasswordFDVariable   = "GAVEL_PASSWORD_FD"
)

// ErrPassphrase says that the passphrase of a key is missing or wrong.
var ErrPassphrase = errors.New("the passphrase is missing or wrong")

// Passphrase returns the passphrase for the key at path, from the environment or typed on the
// terminal. For a new key it must be typed twice.
func Passphrase(path string, newKey bool) ([]byte, error) {
	pass, found, err := environmentPassphrase()
	if !found && err == nil {
		pass, err = askPassphrase(path, newKey)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: key file %s: %w", ErrPassphrase, path, err)
	}
	if newKey {
		pass = withoutMark(pass)
	}
	if newKey && bytes.ContainsAny(pass, "\x00\r\x1a") {
		return nil, fmt.Errorf("%w: key file %s: the passphrase has control characters, which nobody can type: save the passphrase file as plain UTF-8", ErrPassphrase, path)
	}
	if len(pass) == 0 {
		return nil, fmt.Errorf("%w: key file %s: the passphrase is empty", ErrPassphrase, path)
	}
	return pass, nil
}

// withoutMark removes the UTF-8 or UTF-16 byte-order mark that some editors put at the start of a file. Otherwise the
// passphrase in the file could not be typed elsewhere.
func withoutMark(pass []byte) []byte {
	for _, mark := range []string{"\xef\xbb\xbf", "\xff\xfe", "\xfe\xff"} {
		if !bytes.HasPrefix(pass, []byte(mark)) {
			continue
		}
		whole := pass
		if mark != "\xef\xbb\xbf" {
			whole = pass[:len(pass)&^1] // the line was cut in the middle of a two-byte line feed
		}
		if text, err := userinput.Text(whole); err == nil {
			return bytes.TrimRight(text, "\n")
		}
	}
	return pass
}

func environmentPassphrase() (pass []byte, found bool, err error) {
	if text, ok := os.LookupEnv(PasswordVariable); ok {
		return []byte(text), true, nil
	}
	if path := os.Getenv(PasswordFileVariable); path != "" {
		pass, err := readPassphraseFile(path)
		return pass, true, err
	}
	if text := os.Getenv(PasswordFDVariable); text != "" {
		fd, err := strconv.ParseUint(text, 10, 31)
		if err != nil {
			return nil, true, fmt.Errorf("%s is %q, want the number of an open file descriptor", PasswordFDVariable, text)
		}
		pass, err := descriptors.read(int(fd))
		return pass, true, err
	}
	return nil, false, nil
}

func readPassphraseFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("reading the passphrase: %w", err)
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	if err != nil {
		return nil, fmt.Errorf("reading the passphrase: %w", err)
	}
	if mode := info.Mode().Perm(); info.Mode().IsRegular() && hostos.OpenToAll(mode) {
		return nil, fmt.Errorf("the passphrase file %s has mode %04o, so it is open to everyone; chmod 600 it", path, mode)
	}
	return firstLine(f)
}

// firstLine reads the first line, which is the passphrase.
func firstLine(from io.Reader) ([]byte, error) {
	raw, err := io.ReadAll(io.LimitReader(from, maxPassphraseBytes+1))
	if err != nil {
		return nil, fmt.Errorf("reading the passphrase: %w", err)
	}
	line, _, _ := bytes.Cut(raw, []byte{'\n'})
	line = bytes.TrimSuffix(line, []byte{'\r'})
	if len(line) > maxPassphraseBytes {
		return nil, fmt.Errorf("the passphrase has more than %d bytes", maxPassphraseBytes)
	}
	return line, nil
}

// descriptorReader caches the passphrases that it has read from file descriptors. A pipe can be read only once, but a
// process may need the passphrase for several keys.
type descriptorReader struct {
	mu  sync.Mutex
	was map[int][]byte
}

var descriptors = &descriptorReader{was: make(map[int][]byte)}

func (d *descriptorReader) read(fd int) ([]byte, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if line, ok := d.was[fd]; ok {
		return bytes.Clone(line), nil
	}
	f := os.NewFile(uintptr(fd), "passphrase")
	if f == nil {
		return nil, fmt.Errorf("%s names descriptor %d, which is not open", PasswordFDVariable, fd)
	}
	line, err := firstLine(f)
	if err := errors.Join(err, f.Close()); err != nil {
		return nil, err
	}
	d.was[fd] = line
	return bytes.Clone(line), nil
}

// askPassphrase asks on the process's controlling terminal, even if standard input is something
// else.
func askPassphrase(path string, newKey bool) ([]byte, error) {
	name := "/dev/tty"
	if runtime.GOOS == "windows" {
		name = "CONIN$"
	}
	tty, err := os.OpenFile(name, os.O_RDWR|hostos.NoTerminal, 0)
	if err != nil {
		return nil, fmt.Errorf("there is no terminal to ask for the passphrase; set %s to the passphrase, %s to a file that holds it, or %s to an open file descriptor", PasswordVariable, PasswordFileVariable, PasswordFDVariable)
	}
	defer func() { _ = tty.Close() }()
	return askOn(tty, path, newKey)
}

func askOn(tty *os.File, path string, newKey bool) ([]byte, error) {
	prompts := tty
	if runtime.GOOS == "windows" { // a console's input cannot be written to
		prompts = os.Stderr
	}
	ask := func(what string) ([]byte, error) {
		if _, err := fmt.Fprintf(prompts, "%s %s: ", what, path); err != nil {
			return nil, err
		}
		pass, err := term.ReadPassword(int(tty.Fd()))
		_, _ = fmt.Fprintln(prompts)
		if len(pass) > maxPassphraseBytes {
			err = fmt.Errorf("the passphrase has more than %d bytes", maxPassphraseBytes)
		}
		return pass, err
	}
	if !newKey {
		return ask("passphrase of")
	}
	first, err := ask("new passphrase for")
	if err != nil {
		return nil, err
	}
	again, err := ask("the same again for")
	if err != nil {
		return nil, err
	}
	if !bytes.Equal(first, again) {
		return nil, errors.New("the two passphrases differ; nothing was written")
	}
	return first, nil
}
