package secret

import (
	"bytes"
	"path"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
)

// secretLocation describes files in which programs store secrets, and the pattern that recognises a secret in them. The names
// are path.Match patterns for the end of a file's path.
type secretLocation struct {
	names  []string
	secret *lazyregexp.Regexp
}

// filled matches any content; concealed matches a shell variable whose name suggests a secret, or a URL with a
// password.
const (
	filled    = `\S`
	concealed = `(?im)^\s*(?:export\s+)?\w*(?:pass|secret|token|key|cred|auth|dsn|database_url)\w*\s*=\s*["']?[^\s"'#$]|://[^/\s@:]*:[^/\s@$][^/\s@]*@`
)

// secretLocations lists the files with secrets that people most often have among their sources. References to the environment,
// such as ${TOKEN}, are not secrets.
var secretLocations = []secretLocation{
	{[]string{".env", ".env.*", ".env *", ".flaskenv", ".dev.vars"}, lazyregexp.New(filled)},
	{[]string{"*.env", ".envrc", ".envrc.*", ".env-*", ".env_*"}, lazyregexp.New(concealed)},
	{[]string{".npmrc", ".yarnrc"}, lazyregexp.New(`(?m)(?:_authToken|_auth|_password)["']?\s*[= ]\s*["']?[^\s"'$]`)},
	{[]string{".yarnrc.yml"}, lazyregexp.New(`npmAuth(?:Token|Ident):\s*["']?[^\s"'$]`)},
	{[]string{".netrc", "_netrc", ".authinfo"}, lazyregexp.New(`(?i)\bpassword\s+\S`)},
	{[]string{".aws/credentials", ".aws/config", "credentials", "credentials.csv"}, lazyregexp.New(`(?i)aws_secret_access_key\s*=\s*\S|secret access key`)},
	{[]string{".git-credentials", ".git/config", ".gitconfig", ".gitmodules", ".config/git/credentials"}, lazyregexp.New(`://[^/\s@]*:[^/\s@]+@|://(?:gh[a-z]|github_pat|glpat)[_-]\w+@|(?i:extraheader\s*=\s*authorization)`)},
	{[]string{".pypirc"}, lazyregexp.New(`(?m)^\s*password\s*[=:]\s*[^\s$]`)},
	{[]string{".docker/config.json", ".dockercfg", ".dockerconfigjson", "auth.json"}, lazyregexp.New(`"(?:auth|identitytoken|password)"\s*:\s*"[^"]`)},
	{[]string{".kube/config", "kubeconfig", "kubeconfig.*", "*.kubeconfig"}, lazyregexp.New(`(?m)^\s*(?:client-key-data|token|password):\s*\S`)},
	{[]string{".pgpass"}, lazyregexp.New(`(?m)^[^#\s].*:.+:.+:.+:.+`)},
	{[]string{".my.cnf", ".s3cfg", ".boto", ".databrickscfg"}, lazyregexp.New(`(?im)^\s*\w*(?:password|secret|token)\w*\s*=\s*\S`)},
	{[]string{".cargo/config", ".cargo/config.toml"}, lazyregexp.New(`(?m)^\s*(?:[\w."-]+\.)?(?:secret-key|token)\s*=\s*["'][^"'\s]`)},
	{[]string{".cargo/credentials", ".cargo/credentials.toml", ".gem/credentials", ".vault-token", "credentials.tfrc.json", ".terraformrc"}, lazyregexp.New(`\S{8}`)},
	{[]string{"gh/hosts.yml", "glab-cli/config.yml"}, lazyregexp.New(`token:\s*\S`)},
	{[]string{".m2/settings.xml", "settings-security.xml"}, lazyregexp.New(`<(?:password|master)>[^<$]`)},
	{[]string{"gradle.properties"}, lazyregexp.New(`(?im)^\s*[\w.]*(?:password|secret|token)[\w.]*\s*[=:]\s*[^\s$]`)},
	{[]string{"config/master.key", "config/credentials/*.key"}, lazyregexp.New(`^[0-9a-f]{32}`)}, // Rails
}

// generatedSecrets lists files that a program writes or loads by itself, and whose name the user or the program chooses. So a name such as
// dist.p12 or default.tfstate marks no example.
var generatedSecrets = []secretLocation{
	{[]string{"*.json"}, lazyregexp.New(`"private_key"\s*:\s*"-----BEGIN `)}, // a cloud's service account
	{[]string{"*.tfstate"}, lazyregexp.New(`"terraform_version"`)},
	{[]string{"terraform.tfvars", "terraform.tfvars.json", "*.auto.tfvars", "*.auto.tfvars.json"}, lazyregexp.New(filled)},
	{[]string{"*.p12", "*.pfx"}, lazyregexp.New(`^\x30`)},
}

// examples are parts of names that mark a file of secretLocations as one without real values.
var examples = []string{"example", "sample", "template", "tmpl", "tpl", "dist", "default", "defaults", "schema"}

// backups are the endings that editors and people give to the copy of a file.
var backups = []string{"~", ".bak", ".backup", ".old", ".orig", ".save"}

// copyMark is what file managers and browsers add to the name of a copy, as in ".npmrc copy 2" and ".npmrc (1)".
var copyMark = lazyregexp.New(`(?: -)? copy\b(?: \d+)?| \((?:copy|\d+)\)`)

// original returns the name of the file that base is a copy of, or base itself. Emacs saves NAME as #NAME#.
func original(base string) string {
	base = copyMark.ReplaceAllLiteralString(base, "")
	for _, ending := range backups {
		base = strings.TrimSuffix(base, ending)
	}
	return strings.Trim(base, "#")
}

var (
	keyBlock = lazyregexp.New(`(?m)^-----BEGIN (?:[A-Z0-9 ]+ )?PRIVATE KEY(?: BLOCK)?-----`)
	keyFiles = []string{".pem", ".key", ".priv", ".crt", ".cer", ".asc", ".txt", ""}
	packages = []string{"node_modules", "site-packages", "vendor"} // published by others
)

// gavelCredential matches a token, an exported key or an invitation. Each has over 100 characters after its prefix, so a
// placeholder in a manual does not match.
var gavelCredential = lazyregexp.New(`gavel(?:token|key|invite)1_[\w-]{100}`)

// Personal reports whether a file contains a secret of a kind that people often have among their sources. That is a
// private key, a password or token in a file such as .env or .npmrc, or a credential of gavel in any file. It judges by the
// file's path and by `head`, the file's first HeadBytes bytes. Certificates, and examples such as .env.example, are not secrets.
func Personal(name string, head []byte) bool {
	if bytes.Contains(head, []byte("gavel")) && gavelCredential.Match(head) { // the first test is much faster
		return true
	}
	head = bytes.TrimPrefix(head, []byte("\xef\xbb\xbf"))
	lower := strings.ToLower(name)
	parts := strings.Split(lower, "/")
	base := original(parts[len(parts)-1])
	parts[len(parts)-1] = base
	// A package may have keys for its tests. A file such as .env or .npmrc is the user's also there.
	if !strings.HasPrefix(base, ".") && slices.ContainsFunc(parts[:len(parts)-1], func(p string) bool { return slices.Contains(packages, p) }) {
		return false
	}
	if !bytes.Contains(head, []byte("PRIVATE KEY")) {
		// Skip the search for the block, which would take longer than reading the file.
	} else if at := keyBlock.FindIndex(head); at != nil && (len(bytes.TrimSpace(head[:at[0]])) == 0 || slices.Contains(keyFiles, path.Ext(base))) {
		return true
	}
	if bytes.HasPrefix(head, []byte("PuTTY-User-Key-File-")) || bytes.Contains(head, []byte("\nAGE-SECRET-KEY-1")) || bytes.HasPrefix(head, []byte("AGE-SECRET-KEY-1")) {
		return true
	}
	matches := func(l secretLocation) bool {
		return slices.ContainsFunc(l.names, func(n string) bool { return pathEndsWith(parts, n) }) && l.secret.Match(head)
	}
	return slices.ContainsFunc(generatedSecrets, matches) || !isExample(base) && slices.ContainsFunc(secretLocations, matches)
}

// isExample reports whether a name marks an example. The ending .local marks the user's own copy, which has real values.
func isExample(base string) bool {
	if strings.HasSuffix(base, ".local") {
		return false
	}
	words := strings.FieldsFunc(base, func(r rune) bool { return r == '.' || r == '-' || r == '_' })
	return slices.ContainsFunc(words, func(w string) bool { return slices.Contains(examples, w) })
}

// Inside returns the paths at which programs keep secrets in a directory with this name, such as config.json in .docker.
func Inside(dir string) (paths []string) {
	for _, location := range secretLocations {
		for _, name := range location.names {
			if first, rest, ok := strings.Cut(name, "/"); ok && strings.EqualFold(first, dir) {
				paths = append(paths, rest)
			}
		}
	}
	return paths
}

// pathEndsWith reports whether the last components of a path match pattern.
func pathEndsWith(parts []string, pattern string) bool {
	n := strings.Count(pattern, "/") + 1
	if n > len(parts) {
		return false
	}
	ok, _ := path.Match(pattern, strings.Join(parts[len(parts)-n:], "/")) // every pattern is well-formed: TestPlaces
	return ok
}
