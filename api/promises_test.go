package api_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/testkit/compat"
)

// Every method, field and value of the last release's protocol has its number and type today, so
// programs that were built then still talk to coordinators and workers.
func TestPromisedProtocol(t *testing.T) {
	var today []string
	protoregistry.GlobalFiles.RangeFilesByPackage(gavelv1.File_gavel_v1_gavel_proto.Package(), func(file protoreflect.FileDescriptor) bool {
		today = append(today, protocol(file)...)
		return true
	})
	slices.Sort(today)
	compat.Lines(t, "..", "proto", today, func(line string) string {
		part := protocolLine.FindStringSubmatch(line)
		return strings.TrimSuffix(part[1]+"."+part[2], ".")
	})
}

var protocolLine = regexp.MustCompile(`^\w+ ([\w.]+)(?:, (\w+))?`)

// protocol describes a file's services, messages and enums, one line for each part.
func protocol(file protoreflect.FileDescriptor) []string {
	var lines []string
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	enums := func(list protoreflect.EnumDescriptors) {
		for i := range list.Len() {
			for j := range list.Get(i).Values().Len() {
				v := list.Get(i).Values().Get(j)
				add("enum %s, %s = %d", list.Get(i).FullName(), v.Name(), v.Number())
			}
		}
	}
	var messages func(list protoreflect.MessageDescriptors)
	messages = func(list protoreflect.MessageDescriptors) {
		for i := range list.Len() {
			m := list.Get(i)
			add("message %s", m.FullName())
			for j := range m.Fields().Len() {
				f := m.Fields().Get(j)
				add("message %s, %s = %d %s %s", m.FullName(), f.Name(), f.Number(), f.Cardinality(), typeOf(f))
			}
			enums(m.Enums())
			messages(m.Messages())
		}
	}
	messages(file.Messages())
	enums(file.Enums())
	for i := range file.Services().Len() {
		s := file.Services().Get(i)
		for j := range s.Methods().Len() {
			m := s.Methods().Get(j)
			add("service %s, %s(%s%s) %s%s", s.FullName(), m.Name(), stream(m.IsStreamingClient()), m.Input().FullName(), stream(m.IsStreamingServer()), m.Output().FullName())
		}
	}
	return lines
}

func typeOf(f protoreflect.FieldDescriptor) string {
	text := f.Kind().String()
	switch {
	case f.Message() != nil:
		text = string(f.Message().FullName())
	case f.Enum() != nil:
		text = string(f.Enum().FullName())
	}
	if o := f.ContainingOneof(); o != nil {
		text += " in " + string(o.Name())
	}
	return text
}

func stream(is bool) string {
	if is {
		return "stream "
	}
	return ""
}
