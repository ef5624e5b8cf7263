package secret

import (
	"path"
	"slices"
	"strings"
	"testing"
)

const (
	rsaKey      = "-----BEGIN RSA PRIVATE KEY-----\nMIIE\n-----END RSA PRIVATE KEY-----\n"
	sshKey      = "-----BEGIN OPENSSH PRIVATE KEY-----\nb3Bl\n-----END OPENSSH PRIVATE KEY-----\n"
	certificate = "-----BEGIN CERTIFICATE-----\nMIIE\n-----END CERTIFICATE-----\n"
)

func TestPersonal(t *testing.T) {
	for _, c := range []struct {
		name, content string
		want          bool
	}{
		{".env", "PORT=3000\n", true}, {"web/.env.local", "export TOKEN='x'\n", true}, {".env", "# TOKEN=old\n", true}, {".env", "\n", false},
		{".env.example", "TOKEN=x\n", false}, {".env.sample", "TOKEN=x\n", false}, {"example.env", "TOKEN=x\n", false},
		{"go.env", "PORT=1\n", false}, {".env.development", "STRIPE=x\n", true}, {"example.com.key", rsaKey, true}, {"vendor/app/.env", "A=x", true},
		{"config/master.key", strings.Repeat("a1", 16), true}, {"terraform.tfstate", `{"terraform_version":"1"}`, true}, {".env.test", "DB_PASSWORD=x\n", true}, {"prod.env", "API_KEY=x\n", true}, {"environment", "API_KEY=x\n", false},
		{"id_ed25519", sshKey, true}, {"id_rsa", rsaKey, true}, {"id_rsa.pub", "ssh-rsa AAAA me\n", false}, {"deploy", sshKey, true},
		{"server.pem", certificate, false}, {"server.pem", certificate + rsaKey, true}, {"server.key", "Bag Attributes\n  x: y\n" + rsaKey, true}, {"keymap.key", "a=b\n", false},
		{"tls_test.go", "const k = `\n" + rsaKey + "`", false}, {"node_modules/tls/test/a.key", rsaKey, false}, {"x.ppk", "PuTTY-User-Key-File-3: ssh-rsa\n", true},
		{"secret.asc", "-----BEGIN PGP PRIVATE KEY BLOCK-----\n", true}, {"release.asc", "-----BEGIN PGP PUBLIC KEY BLOCK-----\n", false},
		{".cargo/config.toml", "[registries.mine]\ntoken = \"x\"\n", true}, {".cargo/config.toml", "registries.mine.token = 'x'\n", true}, {".cargo/config.toml", "[registries.mine]\nindex = \"x\"\n", false},
		{".npmrc", "//registry.example.org/:_authToken=npm_x\n", true}, {".npmrc", "//registry.example.org/:_authToken=${NPM_TOKEN}\n", false}, {".npmrc", "engine-strict=true\n", false},
		{".netrc", "machine example.org login a password b\n", true}, {".netrc", "machine example.org\n", false},
		{".aws/credentials", "[default]\naws_secret_access_key = x\n", true}, {".aws/config", "[default]\nregion = eu\n", false}, {"src/credentials", "type credentials\n", false},
		{".git-credentials", "https://a:b@example.org\n", true}, {".git/config", "[remote \"origin\"]\n\turl = https://a:b@example.org/x\n", true}, {".git/config", "url = git@example.org:x\n", false}, {".git/config", "url = https://a@example.org:8443/x\n", false},
		{".pypirc", "[pypi]\npassword = pypi-x\n", true}, {".docker/config.json", `{"auths":{"x":{"auth":"eA=="}}}`, true}, {".docker/config.json", `{"auths":{}}`, false},
		{"account.json", `{"type":"service_account","private_key":"-----BEGIN PRIVATE KEY-----\nx"}`, true}, {"package.json", `{"private":true}`, false},
		{"terraform.tfvars", "a = 1", true}, {"default.auto.tfvars", "a = 1", true}, {"terraform.tfvars.example", "a = 1", false}, {".flaskenv", "A=x", true},
		{".env copy", "A=x", true}, {".env 2", "A=x", true}, {".npmrc - Copy (2)", "_authToken=x", true}, {".env copy.example", "A=x", false},
		{".env.example.local", "A=x", true}, {".env.local.example", "A=x", false}, {"README.md", "Bearer gaveltoken1_…", false},
		{".env~", "A=x", true}, {"#.env#", "A=x", true}, {".npmrc.bak", "_authToken=x", true}, {"prod.env.old", "TOKEN=x", true}, {"a.tfstate.backup", `{"terraform_version":"1"}`, true},
		{"dist.p12", "\x30\x82", true}, {"default.tfstate", `{"terraform_version":"1"}`, true}, {"sample-shop-4f2a.json", `{"private_key":"-----BEGIN PRIVATE KEY-----\nx"}`, true},
		{"prod.env", "REDIS_URL=redis://:x@cache\n", true}, {".envrc", "export DB=postgres://app:${PW}@db\n", false}, {"prod.env", "SITE=https://example.org:8443/a@b\n", false},
		{".env.example~", "TOKEN=x", false}, {"main.c.orig", "TOKEN=x", false}, {"~", "TOKEN=x", false},
		{".env", "\ufeffTOKEN=x", true}, {"gradle.properties", "signing.password=x\n", true}, {"gradle.properties", "org.gradle.jvmargs=-Xmx2g\n", false},
	} {
		if got := Personal(c.name, []byte(c.content)); got != c.want {
			t.Errorf("%s %q: secret %v, want %v", c.name, c.content, got, c.want)
		}
	}
}

func TestPlaces(t *testing.T) {
	for _, p := range slices.Concat(secretLocations, generatedSecrets) {
		for _, n := range p.names {
			if _, err := path.Match(n, "x"); err != nil || n != strings.ToLower(n) {
				t.Errorf("%q: %v", n, err)
			}
		}
	}
}
