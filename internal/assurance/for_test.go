package assurance

import (
	"reflect"
	"testing"
)

func TestOrderForOneAction(t *testing.T) {
	plain := Order{Validators: 2, Pool: "mine", Tools: []string{"a"}}
	once, fitted := Order{Validators: 2, TestsOnce: true}, Order{Validators: 2, Pool: "mine", Fitted: true}
	for name, c := range map[string][2]Order{
		"a test":                {plain.For(true, "", "gpu"), plain},
		"a test, once":          {once.For(true, "", ""), {TestsOnce: true}},
		"no test, once":         {once.For(false, "", ""), once},
		"another pool":          {plain.For(false, "big", ""), {Validators: 2, Pool: "big"}},
		"its own pool by name":  {fitted.For(false, "mine", ""), fitted},
		"a kind with less room": {fitted.For(false, "", "gpu"), {Validators: 1, Pool: "mine", Fitted: true}},
	} {
		if !reflect.DeepEqual(c[0], c[1]) {
			t.Errorf("%s: %+v, want %+v", name, c[0], c[1])
		}
	}
}
