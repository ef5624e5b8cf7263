package repocheck

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/types"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"gavel/internal/testkit/files"
)

const configurationPage = "docs/spec/CONFIGURATION.md"

var (
	// keyTable is a mark that names a package and a struct, with the table below it.
	keyTable = regexp.MustCompile(`(?m)^<!-- generated from (\S+) (\w+) -->\n(?:\|.*\n)*`)
	goWord   = regexp.MustCompile(`\b[A-Z]\w*`)
	// ownKey begins a comment about one key, whose row need not repeat it.
	ownKey = regexp.MustCompile("^`\\w+` (?:is |are )?")
	// jsonTypes names Go's types as the page does. Any other type is a link to its section.
	jsonTypes = map[string]string{
		"string": "text", "bool": "boolean", "int": "number", "int64": "number", "uint32": "number", "uint64": "number",
		"Amount": "credits", "worker.Amount": "credits",
	}
)

// The comments of a configuration's fields are its manual, and the page repeats them.
func TestConfigurationIsDocumented(t *testing.T) {
	page, err := os.ReadFile(configurationPage)
	if err != nil || !keyTable.Match(page) {
		t.Fatal(configurationPage, "has no tables:", err)
	}
	want := keyTable.ReplaceAllStringFunc(string(page), func(old string) string {
		m := keyTable.FindStringSubmatch(old)
		code, err := load(os.DirFS(m[1]))
		if err != nil {
			t.Fatal(err)
		}
		mark, _, _ := strings.Cut(old, "\n")
		return mark + "\n| key | type | meaning |\n| --- | --- | --- |\n" + keyRows(t, fieldsOf(t, code.packages["."], m[2]))
	})
	if files.Updating() {
		if err := os.WriteFile(configurationPage, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if want != string(page) {
		t.Errorf("%s is out of date: run go test ./internal/repocheck -run Configuration -update", configurationPage)
	}
}

// keyRows returns a row for each comment. A field without a comment shares that of the field before it, which must name it.
func keyRows(t *testing.T, fields []*ast.Field) (rows string) {
	keys := map[string]string{}
	for _, f := range fields {
		if key := jsonKey(f); key != "" {
			keys[f.Names[0].Name] = "`" + key + "`"
		}
	}
	for len(fields) > 0 {
		comment, _, _ := strings.Cut(fields[0].Doc.Text(), "\n\n") // further paragraphs are for Go programmers
		meaning := goWord.ReplaceAllStringFunc(strings.Join(strings.Fields(comment), " "), func(w string) string { return cmp.Or(keys[w], w) })
		var names, kinds []string
		for first := true; len(fields) > 0 && (first || fields[0].Doc == nil); first, fields = false, fields[1:] {
			if f := fields[0]; jsonKey(f) != "" {
				key := keys[f.Names[0].Name]
				if !strings.Contains(meaning, key) {
					t.Errorf("the key %s has no comment that names its field %s", key, f.Names[0])
				}
				names, kinds = append(names, key), append(kinds, jsonType(f.Type))
			}
		}
		if len(names) == 1 {
			meaning = ownKey.ReplaceAllString(meaning, "")
		}
		if len(names) > 0 {
			rows += fmt.Sprintf("| %s | %s | %s |\n", strings.Join(names, ", "), strings.Join(slices.Compact(kinds), "; "), meaning)
		}
	}
	return rows
}

// fieldsOf returns the fields of a package's struct, with those of the structs that it embeds.
func fieldsOf(t *testing.T, files []source, name string) (fields []*ast.Field) {
	for _, file := range files {
		for n := range ast.Preorder(file.syntax) {
			if spec, ok := n.(*ast.TypeSpec); ok && spec.Name.Name == name && !file.test {
				for _, f := range spec.Type.(*ast.StructType).Fields.List {
					if len(f.Names) == 0 {
						fields = append(fields, fieldsOf(t, files, types.ExprString(f.Type))...)
					} else {
						fields = append(fields, f)
					}
				}
				return fields
			}
		}
	}
	t.Fatalf("%s needs the struct %s, which its package does not have", configurationPage, name)
	return nil
}

// jsonKey returns the key of a field, or "" if JSON does not set it.
func jsonKey(f *ast.Field) string {
	var tag string
	if f.Tag != nil {
		tag = reflect.StructTag(strings.Trim(f.Tag.Value, "`")).Get("json")
	}
	if tag == "-" || !f.Names[0].IsExported() {
		return ""
	}
	key, _, _ := strings.Cut(tag, ",")
	return cmp.Or(key, f.Names[0].Name)
}

func jsonType(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.StarExpr:
		return jsonType(e.X)
	case *ast.ArrayType:
		return "list of " + jsonType(e.Elt)
	case *ast.MapType:
		return "object of " + jsonType(e.Value)
	}
	name := strings.ToLower(types.ExprString(e))
	return cmp.Or(jsonTypes[types.ExprString(e)], "["+name+"](#"+name+")")
}
