package main

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"

	"gavel/internal/tools/bench/fleet"
	"gavel/internal/tools/bench/load"
)

const (
	actionsPerLibrary = 100 // one archive, and the compiler's commands below it
	headerDirs        = 15
	headersPerDir     = 20
	headerDirsRead    = 10 // by the sources of one library

	binDir      = "bazel-out/k8-fastbuild/bin"
	shippedFile = binDir + "/app"

	tool = "tools/cc_wrapper.sh" // stands for the compiler, the archiver and the linker
)

// cppBuild returns a build with so many actions, in the shape of a C++ program: objects, libraries of them, and one link.
func cppBuild(actions int) load.Build {
	files := map[string]string{tool: "#!/bin/sh\n"}
	source := func(name string) string {
		files[name] = strings.Repeat("// "+name+"\n", 100)
		return name
	}
	headers := make([][]string, headerDirs)
	for i := range headerDirs * headersPerDir {
		dir := i % headerDirs
		headers[dir] = append(headers[dir], source(fmt.Sprintf("include/part%d/header%d.h", dir, i)))
	}
	var compiles, archives []load.Action
	var libraries []string
	for left := actions - 1; left > 0; left -= actionsPerLibrary {
		number := len(libraries)
		target := fmt.Sprintf("//src/library%d:library", number)
		shared := [][]string{{tool}}
		for i := range headerDirsRead {
			shared = append(shared, headers[(number+i)%headerDirs])
		}
		var objects []string
		for i := range min(left, actionsPerLibrary) - 1 {
			stem := fmt.Sprintf("%s/src/library%d/_objs/library/file%d.pic", binDir, number, i)
			compiles = append(compiles, compile(target, source(fmt.Sprintf("src/library%d/file%d.cc", number, i)), stem, shared))
			objects = append(objects, stem+".o")
		}
		library := fmt.Sprintf("%s/src/library%d/liblibrary.a", binDir, number)
		libraries = append(libraries, library)
		archives = append(archives, load.Action{
			Target: target, Mnemonic: "CppArchive", Argv: append([]string{tool, "rcsD", library}, objects...),
			Inputs: [][]string{{tool}, objects}, Outputs: []string{library},
		})
	}
	link := load.Action{
		Target: "//:app", Mnemonic: "CppLink", Argv: append([]string{tool, "-o", shippedFile}, libraries...),
		Inputs: [][]string{{tool}, libraries}, Outputs: []string{shippedFile},
	}
	stages := [][]load.Action{compiles, archives, {link}}
	for _, a := range slices.Concat(stages...) {
		for _, name := range a.Outputs {
			files[name] = string(fleet.Output(a.Argv, name))
		}
	}
	return load.Build{Stages: stages, Files: files}
}

// compile returns an action with the arguments that Bazel 7 gives gcc.
func compile(target, source, stem string, shared [][]string) load.Action {
	argv := strings.Fields(fmt.Sprintf(`%[1]s -U_FORTIFY_SOURCE -fstack-protector -Wall -Wunused-but-set-parameter -Wno-free-nonheap-object
		-fno-omit-frame-pointer -std=c++14 -MD -MF %[2]s.d -frandom-seed=%[2]s.o -fPIC -iquote . -iquote %[3]s -iquote external/bazel_tools
		-iquote %[3]s/external/bazel_tools -Iinclude -fno-canonical-system-headers -Wno-builtin-macro-redefined -D__DATE__="redacted"
		-D__TIMESTAMP__="redacted" -D__TIME__="redacted" -c %[4]s -o %[2]s.o`, tool, stem, binDir, source))
	return load.Action{
		Target: target, Mnemonic: "CppCompile", Argv: argv,
		Inputs: append([][]string{{source}}, shared...), Outputs: []string{stem + ".o", stem + ".d"},
	}
}

type object = map[string]any

// aquery is the output of bazel aquery --output=jsonproto while it is made.
type aquery struct {
	tables map[string][]object
	ids    map[[2]string]int // by table and key
}

// printGraph returns what bazel aquery --output=jsonproto prints for a build.
func printGraph(b load.Build) ([]byte, error) {
	q := &aquery{tables: map[string][]object{}, ids: map[[2]string]int{}}
	for _, a := range slices.Concat(b.Stages...) {
		var sets []int
		for _, set := range a.Inputs {
			sets = append(sets, q.id("depSetOfFiles", strings.Join(set, " "), object{"directArtifactIds": q.artifacts(set)}))
		}
		outputs := q.artifacts(a.Outputs)
		q.tables["actions"] = append(q.tables["actions"], object{
			"targetId":             q.id("targets", a.Target, object{"label": a.Target, "ruleClassId": q.id("ruleClasses", "", object{"name": "cc_library"})}),
			"actionKey":            fmt.Sprintf("%x", sha256.Sum256([]byte(a.Outputs[0]))),
			"mnemonic":             a.Mnemonic,
			"configurationId":      q.id("configuration", "", object{"mnemonic": "k8-fastbuild", "platformName": "k8"}),
			"arguments":            a.Argv,
			"environmentVariables": []object{{"key": "PATH", "value": "/bin:/usr/bin:/usr/local/bin"}, {"key": "PWD", "value": "/proc/self/cwd"}},
			"inputDepSetIds":       []int{q.id("depSetOfFiles", fmt.Sprint(sets), object{"transitiveDepSetIds": sets})},
			"outputIds":            outputs,
			"discoversInputs":      a.Mnemonic == "CppCompile",
			"primaryOutputId":      outputs[0],
			"executionPlatform":    "@@internal_platforms_do_not_use//host:host",
		})
	}
	return json.MarshalIndent(q.tables, "", "  ")
}

// id returns the id of a table's row. It adds the row if the key is new.
func (q *aquery) id(table, key string, row object) int {
	at := [2]string{table, key}
	if q.ids[at] == 0 {
		q.tables[table] = append(q.tables[table], row)
		q.ids[at] = len(q.tables[table])
		row["id"] = q.ids[at]
	}
	return q.ids[at]
}

func (q *aquery) artifacts(names []string) (ids []int) {
	for _, name := range names {
		id := q.ids[[2]string{"artifacts", name}]
		if id == 0 {
			id = q.id("artifacts", name, object{"pathFragmentId": q.fragment(name)})
		}
		ids = append(ids, id)
	}
	return ids
}

func (q *aquery) fragment(name string) int {
	row := object{"label": path.Base(name)}
	if dir := path.Dir(name); dir != "." {
		row["parentId"] = q.fragment(dir)
	}
	return q.id("pathFragments", name, row)
}
