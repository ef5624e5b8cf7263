package lazyregexp

import "testing"

func TestAnExpressionIsCompiledOnceAtItsFirstUse(t *testing.T) {
	r := New(`^a+$`)
	if r.String() != `^a+$` || r.compiled != nil {
		t.Fatalf("%v is compiled before its first use", r)
	}
	if !r.MatchString("aa") {
		t.Errorf("%v does not match aa", r)
	}
	first := r.compiled
	if r.MatchString("b") || r.compiled != first {
		t.Errorf("%v matches b, or was compiled again", r)
	}
}
