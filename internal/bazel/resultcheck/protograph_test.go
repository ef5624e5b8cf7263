package resultcheck

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
)

// field encodes one field of a message. A list of numbers is packed, as Bazel writes it.
func field(number protowire.Number, value any) []byte {
	var content []byte
	switch value := value.(type) {
	case int:
		return protowire.AppendVarint(protowire.AppendTag(nil, number, protowire.VarintType), uint64(value))
	case string:
		content = []byte(value)
	case []int:
		for _, n := range value {
			content = protowire.AppendVarint(content, uint64(n))
		}
	case [][]byte:
		content = bytes.Join(value, nil)
	}
	return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), content)
}

func message(number protowire.Number, fields ...[]byte) []byte { return field(number, fields) }

// protoSample and jsonSample are the same graph.
var protoSample = bytes.Join([][]byte{
	message(1, field(1, 1), field(2, 2), field(3, 1)),
	message(8, field(1, 2), field(2, "app"), field(3, 1)),
	message(8, field(1, 1), field(2, "bazel-out")),
	message(7, field(1, 1), field(2, "a rule class, which the gate skips")),
	message(3, field(1, 1), field(2, "//:app")),
	message(5, field(1, 1), field(2, "k8-fastbuild"), field(4, "c1")),
	message(6, field(1, 1), field(2, "//:r.bzl%lint")),
	message(4, field(1, 1), field(2, []int{300}), field(3, []int{1})),
	message(4, field(1, 300)),
	message(2,
		field(1, 1), field(2, []int{1}), field(4, "Make"), field(5, 1), field(6, "make"), field(6, ""), message(7, field(1, "A"), field(2, "b")),
		field(8, []int{1, 300}), field(9, 1), field(10, 1), message(11, field(1, "local")), field(15, "© @V@"),
		message(16, field(1, "@V@"), field(2, "1")), field(17, "text"), field(18, "/bin/sh")),
	message(2, field(1, 1), field(4, "FileWrite"), field(9, []int{1})),
}, nil)

const jsonSample = `{
"artifacts": [{"id": 1, "pathFragmentId": 2, "isTreeArtifact": true}],
"pathFragments": [{"id": 2, "label": "app", "parentId": 1}, {"id": 1, "label": "bazel-out"}],
"targets": [{"id": 1, "label": "//:app"}], "configuration": [{"id": 1, "checksum": "c1"}], "aspectDescriptors": [{"id": 1, "name": "//:r.bzl%lint"}],
"depSetOfFiles": [{"id": 1, "transitiveDepSetIds": [300], "directArtifactIds": [1]}, {"id": 300}],
"actions": [{"targetId": 1, "aspectDescriptorIds": [1], "mnemonic": "Make", "configurationId": 1, "arguments": ["make", ""],
  "environmentVariables": [{"key": "A", "value": "b"}], "inputDepSetIds": [1, 300], "outputIds": [1], "discoversInputs": true,
  "executionInfo": [{"key": "local"}], "templateContent": "© @V@", "substitutions": [{"key": "@V@", "value": "1"}],
  "fileContents": "text", "unresolvedSymlinkTarget": "/bin/sh"},
 {"targetId": 1, "mnemonic": "FileWrite", "outputIds": [1]}]}`

func TestBothFormsOfAGraphAreReadAlike(t *testing.T) {
	want := new(printedGraph)
	if err := json.Unmarshal([]byte(jsonSample), want); err != nil {
		t.Fatal(err)
	}
	if got := must(readPrinted(bytes.NewReader(protoSample))); !reflect.DeepEqual(got, want) {
		t.Errorf("got\n%+v, want\n%+v", got, want)
	}
}

func TestADamagedProtoGraphIsRefused(t *testing.T) {
	for name, raw := range map[string][]byte{
		"half a message":     protoSample[:len(protoSample)-2],
		"a text for an id":   message(3, field(1, "one")),
		"a number as a text": message(3, field(2, 1)),
	} {
		if _, err := ReadGraph(bytes.NewReader(raw)); err == nil || !strings.Contains(err.Error(), "not the whole output") {
			t.Errorf("%s: the error is %v", name, err)
		}
	}
}

func FuzzReadProtoGraph(f *testing.F) {
	f.Add(protoSample)
	f.Fuzz(func(t *testing.T, raw []byte) {
		g, err := ReadRunGraph(bytes.NewReader(raw))
		if err != nil {
			return
		}
		for _, name := range g.WantedTexts(&Run{Outputs: []Output{{Path: "bazel-out/app"}}}) {
			if g.artifacts[name] == nil {
				t.Errorf("the text of %q is wanted, and the graph lacks that file", name)
			}
		}
	})
}
