package gitcheckout

import "testing"

func TestARepositoryIsNamedWithoutCredentials(t *testing.T) {
	for remote, want := range map[string]string{
		"https://gitlab-ci-token:secret@example.org/acme/shop.git": "shop",
		"https://example.org/acme/shop/?token=secret#secret":       "shop",
		"ssh://git@example.org:22/shop.git":                        "shop",
		"git@example.org:shop.git":                                 "shop",
		"/srv/shop/.git":                                           "shop",
		"https://user:secret@example.org":                          "",
		"https://secret":                                           "",
		"https://user:1/secret?x@example.org/shop":                 "",
		"https://user:se/cret@example.org/shop":                    "",
		"user:secret@example.org":                                  "",
		"example.org:shop?key=a/secret":                            "",
		"ext::login --password a/secret":                           "",
		"..":                                                       "",
		"":                                                         "",
	} {
		if got := repositoryName(remote); got != want {
			t.Errorf("%q is named %q, want %q", remote, got, want)
		}
	}
}
