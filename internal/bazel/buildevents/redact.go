package buildevents

import (
	"bytes"
	"slices"

	"gavel/internal/base/lazyregexp"
)

var (
	// secretOption matches an option with a header or a variable, and the rest of its line. Bazel prints options with
	// --announce_rc and in some errors.
	secretOption = lazyregexp.New(`(--[a-z_]+_(?:header|env))[= ].*`)
	// announced matches a line of --announce_rc up to its options. Any option of an rc file may hold a secret, such as a --define.
	announced = lazyregexp.New(`(^\s+(?:Inherited )?'[a-z-]+' options:|Found applicable config definition \S+ in file [^:]*:) .*`)
	// urlUser matches the user and the password in an address.
	urlUser = lazyregexp.New(`://[^/@\s]+@`)
	// envBegins ends the line after which Bazel prints a command's environment, one variable per line. Bazel does so with
	// --verbose_failures and --subcommands.
	envBegins = []byte(`exec env - \`)
	variable  = lazyregexp.New(`^    ([^= ]+)=`)
	// ownMessage matches the beginning of one of Bazel's messages, also in colour.
	ownMessage = lazyregexp.New(`^(\r|\x1b\[[0-9;]*[A-Za-z])*(INFO|WARNING|ERROR|FAILED|FAIL):`)
)

// redactor removes HTTP headers and the values of environment variables from the lines of one output stream.
type redactor struct {
	inEnv    bool // the next line may be a variable
	inValue  bool // the next line continues a quoted value
	afterGap bool // text was lost just now
	lost     bool // since then Bazel has begun no message, so each line may be a part of a secret
}

// redactLine removes the secrets from a line and adds the line end. It returns nil if the whole line is secret.
func (w *redactor) redactLine(line []byte) []byte {
	if w.afterGap {
		*w = redactor{lost: true}
		return []byte("[gavel has left out a part of this console]\n")
	}
	if w.lost = w.lost && !ownMessage.Match(line); w.lost {
		return nil
	}
	// A value is in single quotes, within which Bazel writes a quote as '\''. Of a line that was cut nobody knows the end.
	toggles := len(line) < partBytes && bytes.Count(bytes.ReplaceAll(line, []byte(`'\''`), nil), []byte(`'`))%2 == 1
	if w.inValue {
		w.inValue = !toggles
		return nil
	}
	if m := variable.FindSubmatch(line); w.inEnv && m != nil {
		w.inValue = toggles
		return slices.Concat(m[0], []byte("[withheld] \\\n"))
	}
	w.inEnv = bytes.HasSuffix(bytes.TrimRight(line, "\r"), envBegins)
	line = announced.ReplaceAll(line, []byte("$1 [withheld to the end of the line]"))
	line = secretOption.ReplaceAll(line, []byte("$1 [withheld to the end of the line]"))
	return append(urlUser.ReplaceAll(line, []byte("://[withheld]@")), '\n')
}
