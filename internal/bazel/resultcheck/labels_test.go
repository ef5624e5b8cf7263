package resultcheck

import "testing"

func TestAnAcceptedLabelMeansWhatItMeansToBazel(t *testing.T) {
	g := &Graph{targets: map[string]*target{}}
	for label, output := range map[string]string{
		"//:stamp":                "stamp",
		"//app:stamp":             "app/stamp",
		"//app:gen/date":          "app/gen/date",
		"//app/tool:tool":         "app/tool/tool",
		"@zlib~//:zlib":           "external/zlib~/z",
		"@rules_go++deps+x//a:b":  "external/rules_go++deps+x/a/b",
		"@com_example_json//:lib": "external/json+/lib",
	} {
		g.addTarget(&action{target: label, outputs: []*artifact{{path: bin + output}}}, "")
	}
	for _, c := range []struct{ typed, dir, want string }{
		{":stamp", "", "//:stamp"},
		{"stamp", "", "//:stamp"},
		{":stamp", "app", "//app:stamp"},
		{"stamp", "app", "//app:stamp"},
		{"app:stamp", "", "//app:stamp"},
		{"app/stamp", "", "//app:stamp"},
		{"gen/date", "app", "//app:gen/date"},
		{"tool", "app", "//app/tool:tool"},
		{"@@//app/tool", "app", "//app/tool:tool"},
		{"@zlib", "app", "@zlib~//:zlib"},
		{"@@zlib~//:zlib", "", "@zlib~//:zlib"},
		{"@x//a:b", "", "@rules_go++deps+x//a:b"},
		{"@@json+//:lib", "", "@com_example_json//:lib"},
		{"@rules_go//a:b", "", "@rules_go//a:b"},
		{":other", "app", "//app:other"},
	} {
		if got := g.resolve(c.typed, c.dir); got != c.want {
			t.Errorf("%s in %q is %s, want %s", c.typed, c.dir, got, c.want)
		}
	}
}
