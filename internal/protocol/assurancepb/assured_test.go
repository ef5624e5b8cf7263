package assurancepb

import (
	"reflect"
	"testing"

	"google.golang.org/grpc/metadata"

	"gavel/internal/assurance"
)

func TestOrdersTravelWithACall(t *testing.T) {
	for _, want := range []assurance.Order{{}, {Validators: 3, Pool: "größer\n"}} {
		sent, _ := metadata.FromOutgoingContext(WithOrder(t.Context(), want))
		if got := OrderOf(metadata.NewIncomingContext(t.Context(), sent)); !reflect.DeepEqual(got, want) {
			t.Errorf("%+v arrives as %+v", want, got)
		}
	}
	for _, sent := range []metadata.MD{nil, metadata.Pairs(validatorsHeader, "-1"), metadata.Pairs(validatorsHeader, "0", validatorsHeader, "2")} {
		if got := OrderOf(metadata.NewIncomingContext(t.Context(), sent)); got.Validators < 1 {
			t.Errorf("%v orders no rebuilds", sent)
		}
	}
}
