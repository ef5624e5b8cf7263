//go:build linux

package jvm

import (
	"strings"
	"testing"

	"gavel/api/action"
	"gavel/cas"
	"gavel/cas/disk"
	"gavel/cas/tree"
	"gavel/internal/testkit/files"
	"gavel/verify/attest"
)

// A Java program that held 200 MB was killed at 2 GiB, and the advice was to give it more.
func TestAdvice(t *testing.T) {
	local, err := disk.Open(t.TempDir(), disk.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer local.Close()
	store := cas.InProcess{Store: local}
	const flag, full = "--env JAVA_TOOL_OPTIONS=-XX:MaxRAM=512m", "java.lang.OutOfMemoryError: Java heap space"
	type texts = map[string]string
	for _, c := range []struct {
		command, options, log string
		inputs                texts
		exited                bool
		want                  string
	}{
		{command: "cd app&&/usr/bin/java -cp . Churn", want: flag},
		{command: "./gradlew assemble", want: flag},
		{command: "bazel build //java/...", want: "--host_jvm_args=-XX:MaxRAM=512m"},
		{command: "make", inputs: texts{"Makefile": "all:\n\tsh ci/run.sh", "ci/run.sh": "$JAVA -jar /opt/tool.jar"}, want: flag},
		{command: "./build", inputs: texts{"build": "#!/bin/sh\nninja", "src/A.java": ""}, want: flag},
		{command: "plantuml a.uml", log: "OpenJDK 64-Bit Server VM warning", want: flag},
		{command: "make", inputs: texts{"Makefile": "# not java\nall:\n\t./loop.sh", "loop.sh": "make; ./loop.sh", "other.sh": "java"}},
		{command: "go build ./...", inputs: texts{"testdata/A.java": "", "Makefile": "all:\n\tjavac A.java"}},
		{command: "node javascript.js"},
		{command: "mvn package", exited: true, log: full},
		{command: "mvn package", options: "-XX:MaxRAM=2g", want: "change its flag to -XX:MaxRAM=512m"},
		{command: "java -XX:MaxRAM=524288K A", options: "-XX:MaxRAM=2g", want: "-Xmx overrides"},
		{command: "mvn package", options: "-XX:MaxRAM=256m", exited: true, log: full, want: "change its flag to -XX:MaxRAM=512m"},
		{command: "mvn package", options: "-XX:MaxRAM=512m", exited: true, log: full, want: "raise that flag"},
		{command: "mvn package", options: "-XX:MaxRAM=512m", exited: true, log: "A.java:1: error"},
	} {
		dir := t.TempDir()
		files.Write(t, dir, c.inputs)
		root, _, err := tree.Upload(t.Context(), store, dir, tree.Options{})
		if err != nil {
			t.Fatal(err)
		}
		a := &action.Action{Argv: []string{"sh", "-c", c.command}, InputRoot: root, Env: []attest.EnvVar{{Name: Variable, Value: c.options}}}
		got := Advice(t.Context(), store, Failure{Action: a, LimitBytes: 512 << 20, Killed: !c.exited, Log: []string{c.log}})
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%+v gets the advice %q", c, got)
		}
	}
}
