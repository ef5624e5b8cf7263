package fakefarm

import (
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// Auxiliary returns the properties in a result's auxiliary metadata. It also prints the result as JSON, as a client
// does that knows only REAPI's own messages.
func Auxiliary(t testing.TB, r *repb.ActionResult) map[string]string {
	t.Helper()
	list, known, said := new(repb.Platform), new(protoregistry.Types), map[string]string{}
	err := known.RegisterMessage(list.ProtoReflect().Type())
	if err == nil {
		_, err = protojson.MarshalOptions{Resolver: known}.Marshal(r)
	}
	if aux := r.GetExecutionMetadata().GetAuxiliaryMetadata(); err != nil || len(aux) != 1 || aux[0].UnmarshalTo(list) != nil {
		t.Errorf("the auxiliary metadata is %v: %v", aux, err)
	}
	for _, p := range list.Properties {
		said[p.Name] = p.Value
	}
	return said
}
