package python

import "testing"

func TestWhichPythonsUseAWheel(t *testing.T) {
	here := string(thisMachine)
	for tag, want := range map[string]string{
		"py3-none-any": "always", "py2.py3-none-any": "always", "py2-none-any": "never", "py37-none-any": "3.7+",
		"cp311-cp311-manylinux_2_17_" + here + ".manylinux2014_" + here: "3.11",
		"cp36-cp36m-manylinux1_" + here:                                 "3.6",
		"cp313-cp313-musllinux_1_2_" + here:                             "3.13",
		"cp313-cp313t-musllinux_1_2_" + here:                            "never",
		"cp315-abi3.abi3t-linux_" + here:                                "3.15+",
		"cp37-abi3-linux_" + here:                                       "3.7+",
		"cp38-none-any":                                                 "3.8",
		"py3-none-manylinux_2_28_" + here:                               "always",
		"cp39.cp310-cp39.cp310-linux_" + here:                           "3.9-3.10",
		"py3-none-win_amd64":                                            "never",
		"cp311-cp311-macosx_10_9_universal2":                            "never",
		"cp311-cp311-manylinux_2_17_sparc":                              "never",
		"pp39-pypy39_pp73-manylinux_2_17_" + here:                       "never",
		"graalpy311-graalpy242_311_native-manylinux_2_17_" + here:       "never",
		"cp27-cp27mu-manylinux1_" + here:                                "never",
	} {
		f, ok := parseFile("a-b", "A_b-1.0-"+tag+".whl")
		if !ok || f.version != "1.0" {
			t.Errorf("%s: %+v, %v", tag, f, ok)
		}
		if got := shown(f.supportedPythons(thisMachine)); got != want {
			t.Errorf("%s: %s, want %s", tag, got, want)
		}
	}
}

func TestNamesOfFiles(t *testing.T) {
	for name, want := range map[string]string{
		"foo_bar-1.0.tar.gz": "1.0", "foo-bar-1.0.zip": "1.0", "Foo.Bar-1.0.post1.tar.bz2": "1.0.post1", "foo-bar-2004d.tgz": "2004d",
		"foo_bar-1.0-1-py3-none-any.whl": "1.0", "foo_bar-1!2.0+cpu.1-py3-none-any.whl": "1!2.0+cpu.1",
		"foo-bar-baz-1.0.tar.gz": "", "foo-1.0.tar.gz": "", "foo_bar-1.0.exe": "", "foo_bar-1.0.egg": "", "foo_bar.whl": "", "foo_bar.tar.gz": "", "foo-bar-1.0.tar.gz.asc": "",
	} {
		f, ok := parseFile("foo-bar", name)
		if ok != (want != "") || ok && f.version != want {
			t.Errorf("%s: %q, %v; want %q", name, f.version, ok, want)
		}
	}
}

func TestSameVersion(t *testing.T) {
	for asked, others := range map[string][2][]string{ // those that are the same, and those that are not
		"1.0":       {{"1.0", "1", "1.0.0", "v1.0", "1.0+cpu"}, {"1.0.1", "1.0rc1", "1!1.0", "1.0.post1"}},
		"2.1.0+CPU": {{"2.1.0+cpu", "2.1+cpu"}, {"2.1.0", "2.1.0+cu118"}},
		"1.0+a-1":   {{"1.0+a.1", "1.0+a_1"}, {"1.0+a.2"}},
		"1.0.post1": {{"1.0-1", "1.0_post1"}, {"1.0"}},
		"2004d":     {{"2004d", "2004D"}, {"2004"}},
	} {
		for i, list := range others {
			for _, has := range list {
				if sameVersion(asked, has) != (i == 0) {
					t.Errorf("%s and %s: want %v", asked, has, i == 0)
				}
			}
		}
	}
}
