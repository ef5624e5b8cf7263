package cases

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	"gavel/internal/base/lazyregexp"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/escrow"
)

// Refusal says why a case cannot be solved: a code for programs, and a sentence.
type Refusal struct {
	Code   string // malformed, out-of-range, overflow, duplicate, unknown-rule, no-stake
	Detail string
}

func (r *Refusal) Error() string { return fmt.Sprintf("refused (%s): %s", r.Code, r.Detail) }

// withName returns the refusal with a name in front of its detail.
func (r *Refusal) withName(name string) *Refusal { return refuse(r.Code, "%q: %s", name, r.Detail) }

func refuse(code, format string, args ...any) *Refusal {
	return &Refusal{Code: code, Detail: fmt.Sprintf(format, args...)}
}

// RefusalOf turns a rule's error into a refusal with a code.
func RefusalOf(err error) *Refusal {
	var r *Refusal
	switch {
	case errors.As(err, &r):
		return r
	case errors.Is(err, escrow.ErrOverflow):
		return refuse("overflow", "%s", plain(err))
	case errors.Is(err, auction.ErrNoStake):
		return refuse("no-stake", "%s", plain(err))
	}
	return refuse("out-of-range", "%s", plain(err))
}

// plain returns an error's text without the prefix that marks refusals, because the code already
// says that.
func plain(err error) string {
	return strings.ReplaceAll(err.Error(), auction.ErrRefused.Error()+": ", "")
}

// keyWord matches the first bytes of a key in a rule's error.
var keyWord = lazyregexp.New(`\b(of|owner|follows|worker) [0-9a-f]{8}\b`)

// renamed returns the refusal for a rule's error, with names instead of keys.
func renamed(err error, who map[[32]byte]string) *Refusal {
	short := make(map[string]string, len(who))
	for key, name := range who {
		short[hex.EncodeToString(key[:4])] = name
	}
	r := *RefusalOf(err)
	r.Detail = keyWord.ReplaceAllStringFunc(r.Detail, func(found string) string {
		word, key, _ := strings.Cut(found, " ")
		name, ok := short[key]
		if !ok {
			return found
		}
		return fmt.Sprintf("%s %q", word, name)
	})
	return &r
}

func compareText(a, b string) int { return strings.Compare(a, b) }
