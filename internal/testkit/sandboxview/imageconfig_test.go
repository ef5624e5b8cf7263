//go:build linux

package sandboxview

import (
	"encoding/json"
	"maps"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/image"
	imagespec "github.com/opencontainers/image-spec/specs-go/v1"

	"gavel/sandbox"
)

// object is a JSON object.
type object = map[string]any

// containerFields has a value for each field of "config" in an image's configuration. Where a value can show in a
// sandbox that acts on it, the probe would see it.
var containerFields = object{
	"User":            "1000:50",
	"ExposedPorts":    object{"80/tcp": object{}, "no port": object{}},
	"Env":             []string{"GODEBUG=inittrace=1", "HOME=/srv", "PATH=/srv", "no value"},
	"Entrypoint":      []string{"/bin/true"},
	"Cmd":             []string{"never"},
	"Volumes":         object{"/srv/files": object{}, "/etc": object{}, "/usr": object{}, "/build/in": object{}, "/tmp": object{}},
	"WorkingDir":      "/usr/made",
	"Labels":          object{"gavel.owner": "image", "gavel.run": "image"},
	"StopSignal":      "no signal",
	"ArgsEscaped":     true,
	"Healthcheck":     object{"Test": []string{"CMD-SHELL", "mkdir /tmp/first"}, "Interval": 1_000_000},
	"OnBuild":         []string{"RUN mkdir /usr"},
	"Shell":           []string{"/bin/true"},
	"Hostname":        "image",
	"Domainname":      "image.test",
	"AttachStdin":     true,
	"AttachStdout":    true,
	"AttachStderr":    true,
	"Tty":             true,
	"OpenStdin":       true,
	"StdinOnce":       true,
	"Image":           "another",
	"NetworkDisabled": true,
	"MacAddress":      "02:00:00:00:00:01",
	"StopTimeout":     1,
}

// outerFields has a value for each other field, except those of layerFields. The last ones are Docker's own.
var outerFields = object{
	"created":          "2001-02-03T04:05:06Z",
	"author":           "a test",
	"variant":          "v9",
	"os.version":       "10.0",
	"os.features":      []string{"win32k"},
	"history":          []object{{"created_by": "one"}, {"created_by": "more than there are layers"}},
	"config":           containerFields,
	"container_config": containerFields,
	"container":        "another",
	"comment":          "a test",
	"docker_version":   "1.0",
	"id":               "another",
	"parent":           "sha256:" + strings.Repeat("1", 64),
}

// layerFields say which files an image has, and for which machine.
var layerFields = object{"architecture": nil, "os": nil, "rootfs": nil}

// needsRows fails for each field of a struct that has no row.
func needsRows(t *testing.T, of reflect.Type, tables ...object) {
	t.Helper()
	rows := object{}
	for _, table := range tables {
		maps.Copy(rows, table)
	}
	for _, f := range reflect.VisibleFields(of) {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if name == "" {
			name = f.Name
		}
		if _, has := rows[name]; !has && !f.Anonymous {
			t.Errorf("the field %s of %v is not tried: give it a value that a build would notice", name, of)
		}
	}
}

// upperCase returns fields with their names in upper case, which Go's decoder accepts too.
func upperCase(fields object) object {
	upper := object{}
	for name, value := range fields {
		if name == "config" {
			value = upperCase(containerFields)
		}
		upper[strings.ToUpper(name)] = value
	}
	return upper
}

// An honest Docker worker was convicted, because the engine mounted the volumes of an image and the native sandbox did not.
func TestAnImagesConfigurationChangesNoSandbox(t *testing.T) {
	needsRows(t, reflect.TypeFor[imagespec.Image](), outerFields, layerFields)
	needsRows(t, reflect.TypeFor[imagespec.ImageConfig](), containerFields)
	needsRows(t, reflect.TypeFor[container.Config](), containerFields)
	needsRows(t, reflect.TypeOf(image.InspectResponse{}.Config).Elem(), containerFields)

	b, rows, s := newBench(t), readTable(t), under(sandbox.Profile{Number: 1})
	plain := must(os.ReadFile(b.path("config")))
	lookWith := func(w worker, fields object) view {
		var config object
		check(json.Unmarshal(plain, &config))
		maps.DeleteFunc(config, func(name string, _ any) bool {
			_, stays := layerFields[name]
			return !stays
		})
		maps.Copy(config, fields)
		check(os.WriteFile(b.path("config"), must(json.Marshal(config)), 0o644))
		return b.look(t, w, s)[0]
	}
	native := lookWith(worker{kind: "native"}, nil)
	for _, kind := range []string{"native", docker, oci} {
		w, usual := worker{kind: kind}, native
		var fromUsual, fromNative []string // the rows of the table that apply
		if kind != "native" {
			usual = lookWith(w, nil)
			fromUsual, fromNative = []string{containers}, []string{kind}
		}
		for what, fields := range map[string]object{
			"every field":                        outerFields,
			"every field in upper case":          upperCase(outerFields),
			"Docker's fields with invalid types": {"config": object{"Healthcheck": 1, "Tty": "yes"}, "container_config": 1},
		} {
			got := lookWith(w, fields)
			rows.compare(t, kind+" with "+what+", against no field", usual, got, fromUsual...)
			rows.compare(t, kind+" with "+what+", against native", native, got, fromNative...)
		}
	}
}
