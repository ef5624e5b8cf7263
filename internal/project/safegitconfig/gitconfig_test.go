package safegitconfig

import (
	"bytes"
	"slices"
	"strings"
	"testing"
)

// leaks are configurations in which S3CRET is a credential.
var leaks = []string{
	"[http \"https://example.org/\"]\n\textraheader = AUTHORIZATION: basic S3CRET\n",
	"\ufeff[HTTP]\r\n\tExtraHeader = \"Private-Token: \\\r\nS3CRET\"\r\n",
	"[http] extraheader = S3CRET",
	"[http]\nproxy = me:S3CRET@proxy.example:3128\n",
	"[remote \"origin\"]\nurl = https://gitlab-ci-token:S3CRET@example.org/a.git\n",
	"[Remote.Origin]\nURL = HTTPS://S3CRET@example.org/a.git\n",
	"[remote \"origin\"]\nurl = \"https://me:\"S3\\\nCRET@example.org/a.git ; mine\n",
	"[remote \"origin\"]\nurl = https://me:a/S3CRET@example.org/a.git\n",
	"[remote \"origin\"]\nurl = https://me:a@S3CRET@example.org/a.git\n",
	"[remote \"origin\"]\nurl = \"https://me:S3CRET#a@example.org/a.git\"\n",
	"[remote \"origin\"]\nurl = https://example.org/a.git?private_token=S3CRET\n",
	"[remote \"origin\"]\nurl = hg::https://me:S3CRET@example.org/a\n",
	"[remote \"origin\"]\npushurl = https://me:S3CRET@example.org/a.git\n",
	"[remote \"https://me:S3CRET@example.org/a.git\"]\npromisor = true\n",
	"[url \"https://S3CRET@example.org/\"]\ninsteadOf = git@example.org:\n",
	"[branch \"main\"]\nremote = https://me:S3CRET@example.org/a.git\n",
	"[submodule \"lib\"]\nurl = ssh://me:S3CRET@example.org/a.git\n",
	"[credential]\nhelper = \"!f() { echo password=S3CRET; }; f\"\n",
	"[credential \"https://example.org\"]\nusername = S3CRET\n",
	"[sendemail]\nsmtpPass = S3CRET\n",
	"[user]\nname = Ren\xe9\n# url = https://me:S3CRET@example.org/\n",
}

func TestCredentialsAreFoundAndRemoved(t *testing.T) {
	for _, text := range leaks {
		settings, err := Parse([]byte(text))
		if out := Needed(settings); err != nil || bytes.Contains(out, []byte("CRET")) {
			t.Errorf("%q becomes %q, %v", text, out, err)
		}
		if In([]byte(text)) == None {
			t.Errorf("nothing is found in %q", text)
		}
	}
}

func TestNeeded(t *testing.T) {
	settings, err := Parse([]byte(`[Core]
	RepositoryFormatVersion = 1
	bare
	sshCommand = ssh -i key
[extensions] objectFormat = sha256
[remote "origin"]
	url = https://me:pw@example.org:8443/a.git?x=1
	url = git@example.org:a.git
	url = ssh://git@[::1]/a.git
	url = ../a
	fetch = +refs/heads/*:refs/remotes/origin/*
[filter "lfs"]
	clean = git-lfs clean -- %f
	smudge = env TOKEN=x git-lfs smudge -- %f
[branch "a\"b"]
	merge = "refs/heads/a#b"
[unknown]
	key = value
`))
	const want = `[core]
	repositoryformatversion = 1
	bare = true
[extensions]
	objectformat = sha256
[remote "origin"]
	url = https://example.org:8443/a.git
	url = git@example.org:a.git
	url = ssh://git@[::1]/a.git
	url = ../a
	fetch = +refs/heads/*:refs/remotes/origin/*
[filter "lfs"]
	clean = git-lfs clean -- %f
[branch "a\"b"]
	merge = "refs/heads/a#b"
`
	if got := string(Needed(settings)); err != nil || got != want {
		t.Errorf("got %v\n%s", err, got)
	}
}

// A committed file is refused only for Found, so ordinary files must stay below it.
func TestOrdinaryFiles(t *testing.T) {
	for text, want := range map[string]Finding{
		"[submodule \"a\"]\nurl = ssh://git@example.org:22/a.git\n":   None,
		"[submodule \"a\"]\nurl = https://example.org:8443/@me/a\n":   None,
		"[submodule \"a\"]\nurl = https://alice@example.org/a.git\n":  Perhaps,
		"[credential]\nhelper = \"!f() { echo password=$PW; }; f\"\n": Perhaps,
		"[core]\naskPass = ask\n[http]\nextraheader =\nproxy = a:1\n": None,
		"https://" + strings.Repeat("a1", 10) + "@example.org\n":      Found,
	} {
		if got := In([]byte(text)); got != want {
			t.Errorf("%q: %d, want %d", text, got, want)
		}
	}
	for text, want := range map[string]bool{
		"# mine\n[user]\nname = a\n[remote \"a\"]\n": true, "[http]\nextraHeader = a\n": true, "https://a:b@example.org\r\n": true,
		"[http]\nproxy = \"a:b@c\"\n": false, "[db]\npassword = a\n": false, "# Title\n[a](b)\nextraheader = a\n": false, "https://example.org\n": false,
	} {
		if Resembles([]byte(text)) != want {
			t.Errorf("%q resembles a file of git: %v", text, !want)
		}
	}
}

// What Needed writes is read back as it was written, so no value can begin another setting.
func FuzzNeeded(f *testing.F) {
	for _, text := range leaks {
		f.Add([]byte(text))
	}
	f.Add([]byte("[user]\nname = \"a\\n[http]\\nextraheader = b\\\\\"\n"))
	f.Fuzz(func(t *testing.T, content []byte) {
		In(content)
		Resembles(content)
		settings, err := Parse(content)
		if err != nil {
			return
		}
		again, err := Parse(Needed(settings))
		if err != nil {
			t.Fatalf("%q: %v", Needed(settings), err)
		}
		for _, s := range again {
			if !slices.Contains(needed, s.name()) && !slices.Contains(neededURLs, s.name()) && s.Section != "filter" {
				t.Fatalf("%+v is written", s)
			}
		}
	})
}
