package gotoolchain

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	gomodule "golang.org/x/mod/module"
)

// modulePath is the path of the module that contains toolchains.
const modulePath = "golang.org/toolchain"

// goDatabaseKey is the public key of the Go project's checksum database (cmd/go, modfetch/key.go).
const goDatabaseKey = "Ac4zctda0e5eza+HJyk9SxEdh+s3Ux18htTTAD8OuAn8"

// isGoDatabase reports whether the first word of GOSUMDB, NAME or NAME+HASH+KEY, means the Go
// project's database. The go command has no other database's key built in, so it refuses every
// other NAME without a key (dbDial in cmd/go).
func isGoDatabase(word string) bool {
	parts := strings.SplitN(word, "+", 3)
	return len(parts) == 1 || len(parts) == 3 && parts[2] == goDatabaseKey
}

// settings contains the go command's settings that decide whether it consults the checksum database.
type settings struct{ GOPROXY, GOSUMDB, GONOSUMDB string }

func readSettings(ctx context.Context, dir string) (s settings, err error) {
	out, err := run(ctx, dir, nil, "env", "-json", "GOPROXY", "GOSUMDB", "GONOSUMDB")
	if err != nil {
		return s, err
	}
	if err := json.Unmarshal([]byte(out), &s); err != nil {
		return s, fmt.Errorf("reading the go command's settings: %w", err)
	}
	return s, nil
}

// filesOnly reports whether all modules come from a directory. Only then does GONOSUMDB
// apply to toolchains (useSumDB in cmd/go).
func (s settings) filesOnly() bool {
	return strings.HasPrefix(s.GOPROXY, "file://") && !strings.ContainsAny(s.GOPROXY, ",|")
}

// unvouched returns why a toolchain that is fetched with these settings is not checked against the Go project's
// checksum database. It returns "" if it is checked.
func (s settings) unvouched() string {
	database, _, _ := strings.Cut(strings.TrimSpace(s.GOSUMDB), " ")
	switch {
	case database == "off" || database == "":
		return "the database is switched off here (GOSUMDB=off)"
	case s.filesOnly() && gomodule.MatchPrefixPatterns(s.GONOSUMDB, modulePath):
		return "it comes from a directory (GOPROXY=" + s.GOPROXY + "), and GONOSUMDB or GOPRIVATE excludes it here"
	case !isGoDatabase(database):
		return "GOSUMDB names another database than the Go project's"
	}
	return ""
}

// forced returns environment variables that make the go command consult the checksum database whenever it can. They are
// needed because earlier Go releases let more settings exempt a toolchain.
func (s settings) forced() []string {
	if s.filesOnly() {
		return nil
	}
	return []string{"GONOSUMDB=none"}
}
