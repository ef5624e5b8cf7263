package page

import (
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"errors"
	"io/fs"
	"strings"

	"gavel/internal/base/webstyle"
)

// parts contains the page's source files. `make build` adds the directory "made", which has the compiled checker and
// Go's script for starting it.
//
//go:embed parts
var parts embed.FS

// FileName is the name under which the page is saved.
const FileName = "gavel-check.html"

// ErrNoChecker means that this program does not contain the page, because the program was built without make.
var ErrNoChecker = errors.New("this program was built without the browser checker: rebuild the program with make build or make gavel-verify, or use a release")

// Bytes returns the page, or ErrNoChecker.
func Bytes() ([]byte, error) { return assemble(parts) }

// assemble puts the parts into one file. The file carries its own content security policy, so the
// policy also holds for a saved copy.
func assemble(from fs.FS) ([]byte, error) {
	part := map[string]string{}
	for _, name := range []string{"page.html", "page.css", "picture.js", "page.js", "worker.js", "made/wasm_exec.js", "made/checker.wasm.gz"} {
		raw, err := fs.ReadFile(from, "parts/"+name)
		if err != nil {
			return nil, ErrNoChecker
		}
		part[name] = string(raw)
	}
	script, sheet := part["picture.js"]+part["page.js"], webstyle.Base+part["page.css"]
	policy := "default-src 'none'; script-src " + cspHash(script) + " 'wasm-unsafe-eval'; style-src " + cspHash(sheet) +
		"; worker-src blob:; connect-src http: https:; img-src data:; base-uri 'none'; form-action 'none'"
	return []byte(strings.NewReplacer(
		"{{policy}}", policy,
		"{{name}}", FileName,
		"{{icon}}", "data:image/svg+xml;base64,"+base64.StdEncoding.EncodeToString([]byte(webstyle.Icon)),
		"{{style}}", sheet,
		"{{script}}", script,
		"{{worker}}", part["made/wasm_exec.js"]+part["worker.js"],
		"{{checker}}", base64.StdEncoding.EncodeToString([]byte(part["made/checker.wasm.gz"])),
	).Replace(part["page.html"])), nil
}

// cspHash returns the hash expression that allows an inline script or style in a content security policy.
func cspHash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}
