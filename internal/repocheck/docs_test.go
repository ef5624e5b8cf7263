package repocheck

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// goFile is a file that a page names by its path in the repository.
	goFile = regexp.MustCompile("`([a-z0-9_]+(?:/[a-zA-Z0-9_.-]+)*\\.go)`")
	// pageLink is a link to a page or file, and to a heading in it.
	pageLink = regexp.MustCompile(`\]\(([^)#:]*)(?:#([^)]*))?\)`)
	pagePath = regexp.MustCompile(`docs/(?:[a-z]+/)*[A-Z-]+\.md`)
	heading  = regexp.MustCompile(`(?m)^#+ (.*)$`)
	fenced   = regexp.MustCompile("(?ms)^```.*?^```")
	dropped  = regexp.MustCompile(`[^\pL\pN _-]`) // from a heading, in its anchor
	earlier  = regexp.MustCompile(`\b([Rr]ules \d+|4ff4668|c4bcb39|beabdd49|0b7fcf57|1997cb3f|0472053b|818b05d0|ef2a0a81|b4727526)\b`)
	quoted   = regexp.MustCompile("`([A-Za-z.]+)`")
)

// Pages name files and functions where a reader goes on. Each must be there, or a colleague
// who follows a page is lost at once.
func TestDocsNameWhatIsThere(t *testing.T) {
	for _, page := range append(manual(t), "README.md") {
		raw, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		code := false
		for n, line := range strings.Split(string(raw), "\n") {
			if strings.HasPrefix(line, "```") {
				code = !code
			}
			if code {
				continue
			}
			for _, m := range pageLink.FindAllStringSubmatch(line, -1) {
				target := filepath.Join(filepath.Dir(page), cmp.Or(m[1], filepath.Base(page)))
				if _, err := os.Stat(target); err != nil {
					t.Errorf("%s:%d links to %s: %v", page, n+1, m[1], err)
				} else if m[2] != "" && !slices.Contains(anchorsOf(t, target), m[2]) {
					t.Errorf("%s:%d links to #%s, but %s has no such heading", page, n+1, m[2], target)
				}
			}
			for _, m := range goFile.FindAllStringSubmatch(line, -1) {
				if !strings.Contains(m[1], "/") {
					continue // beside a directory that the text names
				}
				if _, err := os.Stat(m[1]); err != nil {
					t.Errorf("%s:%d names %s: %v", page, n+1, m[1], err)
				}
			}
			// In a table the functions of a file stand in the cell behind it.
			if cells := strings.Split(line, "|"); len(cells) == 5 && goFile.MatchString(cells[2]) {
				file := goFile.FindStringSubmatch(cells[2])[1]
				there := functionsOf(t, file)
				for _, m := range quoted.FindAllStringSubmatch(cells[3], -1) {
					if !there[m[1]] {
						t.Errorf("%s:%d: %s has no function %s", page, n+1, file, m[1])
					}
				}
			}
		}
	}
}

// manual returns all pages below docs.
func manual(t *testing.T) (pages []string) {
	err := filepath.WalkDir("docs", func(name string, _ fs.DirEntry, err error) error {
		if filepath.Ext(name) == ".md" {
			pages = append(pages, name)
		}
		return err
	})
	if err != nil || len(pages) == 0 {
		t.Fatal("no pages", err)
	}
	return pages
}

// A reader finds each page in the index.
func TestEveryPageIsListed(t *testing.T) {
	const index = "docs/INDEX.md"
	listed := strings.Join(linesOf(t, index), "\n")
	for _, page := range manual(t) {
		if page != index && !strings.Contains(listed, "]("+strings.TrimPrefix(page, "docs/")+")") {
			t.Errorf("%s does not link to %s", index, page)
		}
	}
}

// Help texts, errors and comments send their readers to pages, and some tests read them.
func TestCodeNamesPagesThatAreThere(t *testing.T) {
	err := filepath.WalkDir(".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || !slices.Contains([]string{".go", ".proto", ".sh", ".yml", ".yaml"}, filepath.Ext(name)) {
			return err
		}
		text, err := os.ReadFile(name)
		for _, page := range pagePath.FindAll(text, -1) {
			if _, err := os.Stat(string(page)); err != nil {
				t.Errorf("%s names a page that is not there: %v", name, err)
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// anchorsOf returns the anchors that GitHub gives the headings of a page.
func anchorsOf(t *testing.T, page string) (anchors []string) {
	text := fenced.ReplaceAllString(strings.Join(linesOf(t, page), "\n"), "")
	for _, m := range heading.FindAllStringSubmatch(text, -1) {
		anchors = append(anchors, strings.ReplaceAll(dropped.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-"))
	}
	return anchors
}

// functionsOf are the functions and methods of a file, these as Type.Method.
func functionsOf(t *testing.T, file string) map[string]bool {
	t.Helper()
	syntax, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
	if err != nil {
		t.Errorf("%v", err)
		return nil
	}
	there := map[string]bool{}
	for _, d := range syntax.Decls {
		f, ok := d.(*ast.FuncDecl)
		if !ok {
			continue
		}
		name := f.Name.Name
		if f.Recv != nil {
			of := f.Recv.List[0].Type
			if star, ok := of.(*ast.StarExpr); ok {
				of = star.X
			}
			if id, ok := of.(*ast.Ident); ok {
				name = id.Name + "." + name
			}
		}
		there[name] = true
	}
	return there
}

// The manual speaks of today's product. Only the pages on upgrading and the specification know earlier rules and releases.
func TestTheManualIsOfToday(t *testing.T) {
	for _, page := range append(manual(t), "README.md") {
		name := filepath.Base(page)
		if strings.HasPrefix(page, "docs/spec/") || name == "UPGRADING.md" || name == "CHANGELOG.md" {
			continue
		}
		text := strings.Join(linesOf(t, page), "\n")
		if found := earlier.FindString(text); found != "" {
			t.Errorf("%s says %q, which belongs to UPGRADING.md or CHANGELOG.md", page, found)
		}
	}
}
