package cargo

import (
	"os"
	"strings"
	"testing"
	"unicode/utf16"
)

func TestLockFiles(t *testing.T) {
	for name, want := range map[string]string{
		"v1.lock": "Inflector 0.11.4 a247851c, bdep 2.0.0 4d915ab9, derive-kit 1.0.0 2f345a8c, left 1.1.0 8df599a7, log 0.4.1 e8979fb3, nat-sys 0.3.0 df63758d, opt 1.0.3+upstream-4 b7a330ad, unixonly 1.0.0 ea7486b3, winonly 1.0.0 4151611e, x 0.1.0 1ea36b6b",
		"v3.lock": "Inflector 0.11.4 a247851c, bdep 2.0.0 4d915ab9, derive-kit 1.0.0 2f345a8c, left 1.1.0 8df599a7, log 0.4.1 e8979fb3, nat-sys 0.3.0 df63758d, opt 1.0.3+upstream-4 b7a330ad, unixonly 1.0.0 ea7486b3, winonly 1.0.0 4151611e, x 0.1.0 1ea36b6b",
		"v4.lock": "unused gitlib 0.5.0 https://git.example.com/old/gitlib, company-lib 2.0.0 c0fa70e3 https://crates.example.com/index, gitlib 0.5.0 https://git.example.com/gitlib branch=feat/new, inner 0.1.0 1f7421f9 https://crates.example.com/index, left 1.1.0 8df599a7, log 0.4.1 e8979fb3",
	} {
		text, err := os.ReadFile("testdata/" + name)
		if err != nil {
			t.Fatal(err)
		}
		for way, text := range map[string]string{
			"as cargo writes it": string(text),
			"by git on Windows":  strings.ReplaceAll(string(text), "\n", "\r\n"),
			"by an editor":       "\ufeff" + string(text),
			"version 2":          strings.Replace(string(text), "version = 3\n\n", "", 1),
		} {
			crates, err := parseLock(strings.NewReader(text), name)
			if err != nil {
				t.Errorf("%s, %s: %v", name, way, err)
				continue
			}
			var all []string
			for _, c := range crates {
				all = append(all, described(c))
			}
			if got := strings.Join(all, ", "); got != want {
				t.Errorf("%s, %s: has\n%s\nwant\n%s", name, way, got, want)
			}
		}
	}
}

func described(c *crate) string {
	out := c.label()
	if c.unused {
		out = "unused " + out
	}
	if c.sum.Hex != "" {
		out += " " + c.sum.Hex[:8]
	}
	if c.from != cratesIO {
		out += " " + c.from.String()
	}
	if c.from.ref != "" {
		out += " " + c.from.ref
	}
	return out
}

// The lock file says from which registry a dependency is, and by which URL.
func TestNeededCrate(t *testing.T) {
	text, err := os.Open("testdata/v4.lock")
	if err != nil {
		t.Fatal(err)
	}
	defer text.Close()
	crates, err := parseLock(text, "Cargo.lock")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range crates {
		if c.name != "company-lib" {
			continue
		}
		if inner := c.lockedDependency("inner"); inner == nil || inner.address() != "sparse+https://crates.example.com/index/" {
			t.Error(inner)
		}
		if log := c.lockedDependency("log"); log == nil || log.address() != cratesIO.at {
			t.Error(log)
		}
		if left := c.lockedDependency("left"); left != nil {
			t.Error(left)
		}
	}
}

func TestLockFilesThatCannotBeUsed(t *testing.T) {
	const one = "[[package]]\nname = 'x'\nversion = '1.0.0'\nsource = 'registry+https://github.com/rust-lang/crates.io-index'\n"
	wide := utf16.Encode([]rune("\ufeff" + one))
	var narrow strings.Builder
	for _, u := range wide {
		narrow.Write([]byte{byte(u), byte(u >> 8)})
	}
	for text, want := range map[string]string{
		"":                                       "lists no package, not even the project: restore the file",
		narrow.String():                          "not encoded in UTF-8, which cargo requires",
		one:                                      "x 1.0.0 has no hash: run `cargo fetch`",
		one + "checksum = '<none>'":              "remove its line with <none> and run `cargo fetch`",
		one + "checksum = 'abcd'":                "x 1.0.0: the sha256 hash has 2 bytes, want 32",
		one + "<<<<<<< HEAD\n":                   "line 5 begins with <<<<<<<: the file has a git merge conflict",
		one + "checksum = 1":                     "line 5: package.checksum has the wrong type",
		one + "checksum = ":                      "line 5: ",
		strings.Replace(one, "'x'", "''", 1):     `" 1.0.0" is not a valid crate name and version`,
		strings.Replace(one, "'x'", "'../x'", 1): `"../x 1.0.0" is not a valid crate name and version`,
		strings.Replace(one, "1.0.0", "1", 1):    `"x 1" is not a valid crate name and version`,
		strings.Replace(one, "registry+", "svn+", 1): "is not a valid cargo source",
		strings.Replace(one, "https://", "", 1):      "is not a URL such as",
	} {
		if _, err := parseLock(strings.NewReader(text), "Cargo.lock"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q\ngives %v\nwant %s", text, err, want)
		}
	}
}
