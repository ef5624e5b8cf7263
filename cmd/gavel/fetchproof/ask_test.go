package fetchproof

import (
	"errors"
	"testing"
)

func TestAdviceIsASentenceOfItsOwn(t *testing.T) {
	for text, want := range map[string]string{"no farm": "no farm. Give --proof", "Is the address right?": "Is the address right? Give --proof"} {
		cause := errors.New(text)
		if err := (&Question{Advice: "Give --proof"}).advise(cause); err.Error() != want || !errors.Is(err, cause) {
			t.Errorf("got %q, want %q", err, want)
		}
	}
}
