package resultcheck

import (
	"errors"

	"google.golang.org/protobuf/encoding/protowire"
)

// This file decodes the output of bazel aquery --output=proto. The numbers of the fields are those of Bazel's analysis_v2.proto.
// Bazel's JSON loses characters outside ASCII, and this form keeps them.

// fields maps the numbers of a message's fields to their destinations. A destination is a pointer to a uint32, a bool, a string or
// a list of these, or a function that decodes one message.
type fields map[protowire.Number]any

// each returns the destination for a list of messages. fieldsOf returns the destinations within one element.
func each[T any](list *[]T, fieldsOf func(*T) fields) func([]byte) error {
	var element, zero T
	into := fieldsOf(&element)
	return func(message []byte) error {
		element = zero
		err := into.decode(message)
		*list = append(*list, element)
		return err
	}
}

func (p *printedGraph) decode(message []byte) error {
	return fields{
		1: each(&p.Artifacts, func(a *printedArtifact) fields { return fields{1: &a.ID, 2: &a.PathFragmentID, 3: &a.IsTreeArtifact} }),
		2: each(&p.Actions, (*printedAction).fields),
		3: each(&p.Targets, func(t *printedTarget) fields { return fields{1: &t.ID, 2: &t.Label} }),
		4: each(&p.DepSetOfFiles, func(s *printedDepset) fields {
			return fields{1: &s.ID, 2: &s.TransitiveDepSetIDs, 3: &s.DirectArtifactIDs}
		}),
		5: each(&p.Configuration, func(c *printedConfiguration) fields { return fields{1: &c.ID, 4: &c.Checksum} }),
		6: each(&p.AspectDescriptors, func(a *printedAspect) fields { return fields{1: &a.ID, 2: &a.Name} }),
		8: each(&p.PathFragments, func(f *fragment) fields { return fields{1: &f.ID, 2: &f.Label, 3: &f.ParentID} }),
	}.decode(message)
}

func (a *printedAction) fields() fields {
	return fields{
		1: &a.TargetID, 2: &a.AspectDescriptorIDs, 4: &a.Mnemonic, 5: &a.ConfigurationID, 6: &a.Arguments,
		7: each(&a.EnvironmentVariables, (*pair).fields), 8: &a.InputDepSetIDs, 9: &a.OutputIDs, 10: &a.DiscoversInputs,
		11: each(&a.ExecutionInfo, (*pair).fields), 15: &a.TemplateContent, 16: each(&a.Substitutions, (*pair).fields),
		17: &a.FileContents, 18: &a.UnresolvedSymlinkTarget,
	}
}

func (p *pair) fields() fields { return fields{1: &p.Key, 2: &p.Value} }

var errFieldType = errors.New("a field has the wrong type")

// decode stores the fields of a message in their destinations, and skips the other fields.
func (f fields) decode(message []byte) error {
	for len(message) > 0 {
		number, kind, length := protowire.ConsumeField(message)
		if length < 0 {
			return protowire.ParseError(length)
		}
		_, _, tagLength := protowire.ConsumeTag(message)
		value := message[tagLength:length]
		message = message[length:]
		var err error
		switch to := f[number]; {
		case to == nil:
		case kind == protowire.VarintType:
			n, _ := protowire.ConsumeVarint(value) // ConsumeField has checked the value
			err = storeNumber(to, n)
		case kind == protowire.BytesType:
			inner, _ := protowire.ConsumeBytes(value)
			err = storeBytes(to, inner)
		default:
			err = errFieldType
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func storeNumber(to any, n uint64) error {
	switch to := to.(type) {
	case *uint32:
		*to = uint32(n)
	case *[]uint32:
		*to = append(*to, uint32(n))
	case *bool:
		*to = n != 0
	default:
		return errFieldType
	}
	return nil
}

func storeBytes(to any, value []byte) error {
	switch to := to.(type) {
	case *string:
		*to = string(value)
	case *[]string:
		*to = append(*to, string(value))
	case *[]uint32: // a packed list
		for len(value) > 0 {
			n, length := protowire.ConsumeVarint(value)
			if length < 0 {
				return protowire.ParseError(length)
			}
			*to = append(*to, uint32(n))
			value = value[length:]
		}
	case func([]byte) error:
		return to(value)
	default:
		return errFieldType
	}
	return nil
}
