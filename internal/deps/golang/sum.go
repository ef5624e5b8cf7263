package golang

import (
	"fmt"
	"strings"

	"golang.org/x/mod/module"

	"gavel/internal/deps/fetch"
)

// entry is a line of a go.sum.
type entry struct {
	module.Version
	mod bool // it is about the go.mod file alone
	sum fetch.Sum
}

// parseSum parses a go.sum. name is the file's name in error messages.
func parseSum(name string, text []byte) ([]entry, error) {
	var out []entry
	for i, line := range strings.Split(string(text), "\n") {
		fields := strings.Fields(line)
		if len(fields) == 0 {
			continue
		}
		bad := func(why string) error { return fmt.Errorf("%s, line %d: %s", name, i+1, why) }
		if strings.HasPrefix(line, "<<<<<<<") || strings.HasPrefix(line, "=======") || strings.HasPrefix(line, ">>>>>>>") {
			return nil, bad("git has left a conflict there: resolve it, and run go mod tidy")
		}
		if len(fields) != 3 {
			return nil, bad("want a module, its version and its hash")
		}
		e := entry{Version: module.Version{Path: fields[0], Version: fields[1]}}
		e.Version.Version, e.mod = strings.CutSuffix(e.Version.Version, "/go.mod")
		if err := module.Check(e.Path, e.Version.Version); err != nil {
			return nil, bad(err.Error())
		}
		text, ok := strings.CutPrefix(fields[2], "h1:")
		if !ok {
			continue // a hash of a later kind; h1 stands beside it
		}
		kind := fetch.GoZip
		if e.mod {
			kind = fetch.GoMod
		}
		var err error
		if e.sum, err = fetch.ParseBase64(kind, text); err != nil {
			return nil, bad(err.Error())
		}
		out = append(out, e)
	}
	return out, nil
}
