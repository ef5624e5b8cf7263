package npm

import (
	"fmt"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/deps/fetch"
)

// hosts maps short names to the git hosts from which the package managers download a commit as an archive.
var hosts = map[string]string{"github": "github.com", "gitlab": "gitlab.com", "bitbucket": "bitbucket.org"}

// hosted lists the patterns of addresses that name a commit at one of `hosts`. Their groups are the host's short name,
// the repository and the commit.
var hosted = []*lazyregexp.Regexp{
	lazyregexp.New(`^(github|gitlab|bitbucket):([\w./-]+?)(?:\.git)?#(\w+)$`),
	lazyregexp.New(`^(?:git\+)?(?:ssh|https|git)://(?:git@)?(github|gitlab|bitbucket)\.(?:com|org)[/:]([\w./-]+?)(?:\.git)?#(\w+)$`),
	lazyregexp.New(`^https://codeload\.(github)\.com/([\w./-]+)/tar\.gz/([0-9a-f]{40})$`),
	lazyregexp.New(`^https://(gitlab)\.com/([\w./-]+)/repository/archive\.tar\.gz\?ref=([0-9a-f]{40})$`),
	lazyregexp.New(`^https://(gitlab)\.com/([\w./-]+)/-/archive/([0-9a-f]{40})/[\w.-]+$`),
	lazyregexp.New(`^https://(bitbucket)\.org/([\w./-]+)/get/([0-9a-f]{40})\.tar\.gz$`),
}

// parseHosted returns the host, the repository and the commit that an address names. It returns empty strings unless the
// address matches a pattern in `hosted`.
func parseHosted(address string) (host, repository, id string) {
	for _, form := range hosted {
		if m := form.FindStringSubmatch(address); m != nil {
			return hosts[m[1]], m[2], m[3]
		}
	}
	return "", "", ""
}

// addCommit adds a package that comes from git. For the well-known hosts it tries https:// first, because npm writes
// ssh:// even for public repositories.
func (r *lockReader) addCommit(e *entry) (c *fetch.Commit, err error) {
	if host, repository, id := parseHosted(e.resolved); host == "" {
		c, err = fetch.ParseCommit(e.resolved)
	} else if c, err = fetch.NewCommit("https://"+host+"/"+repository+".git", id); err == nil {
		c.URLs = []string{c.URLs[0], "git@" + host + ":" + repository, "ssh://git@" + host + "/" + repository}
		if own, err := fetch.ParseCommit(e.resolved); err == nil { // Yarn asks git for the address as it is written
			c.URLs = append(c.URLs, slices.DeleteFunc(own.URLs, func(u string) bool { return slices.Contains(c.URLs, strings.TrimSuffix(u, ".git")) || u == c.URLs[0] })...)
		}
	}
	if err != nil {
		return nil, err
	}
	c.Package, c.Label, c.Lock = packageURL(e.name, e.version), e.label(), r.name
	r.Commits = append(r.Commits, c)
	return c, nil
}

// addGitPackage adds a package that package-lock.json takes from git. For the well-known hosts, npm downloads an archive
// instead of running git, so the archive is put into npm's cache.
func (r *lockReader) addGitPackage(e *entry) error {
	c, err := r.addCommit(e)
	host, repository, id := parseHosted(e.resolved)
	if err != nil || host == "" {
		return err
	}
	asked := map[string]string{
		"github.com":    "https://codeload.github.com/%s/tar.gz/%s",
		"gitlab.com":    "https://gitlab.com/%s/repository/archive.tar.gz?ref=%s",
		"bitbucket.org": "https://bitbucket.org/%s/get/%s.tar.gz",
	}[host]
	c.Archive = func(sum fetch.Sum) string {
		cacheFiles(r.Written).addIndexEntry(fmt.Sprintf(asked, repository, id), sum, 0, "application/octet-stream", map[string]string{})
		return contentPath(sum)
	}
	return nil
}
