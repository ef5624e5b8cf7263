//go:build unix

package bank

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func script(text string) Program {
	return Program{Command: []string{"sh", "-c", text, "bank"}, Timeout: 10 * time.Minute}
}

func TestOnlyAnExactAnswerCounts(t *testing.T) {
	t.Setenv("GAVEL_KEY", "secret")
	const paid = `echo "{\"reference\":\"$2\",\"status\":\"paid\",\"amount\":\"$4\"}"`
	for text, cause := range map[string]string{
		`test "$*$GAVEL_KEY" = "pay gv01 alice 12.5" && ` + paid:             "",
		`printf '{"reference":"gv01","status":"paid","amount":"12.50"}\r\n'`: "",

		paid + "; echo broken >&2; exit 3": `exit status 3; it says "broken"`,
		paid + "; " + paid:                 "not a valid protocol line",
		"true":                             "not a valid protocol line",
		"echo paid":                        "not a valid protocol line",
		`printf '\0\33[2J'`:                "not a valid protocol line",
		"yes":                              "printed more than",
		`echo '{"reference":"gv02","status":"refused"}'`:                                 "for a different reference",
		`echo '{"reference":"gv01","status":"ok"}'`:                                      "with the status",
		`echo '{"reference":"gv01","status":"paid"}'`:                                    "the payment order was for",
		`echo '{"reference":"gv01","status":"paid","amount":"12"}'`:                      "the payment order was for",
		`echo '{"reference":"gv01","status":"paid","amount":"12.5","status":"refused"}'`: "not a valid protocol line",
	} {
		a, err := script(text).Pay(t.Context(), order)
		if cause == "" && a.Status != Paid || cause != "" && (a.Status != "" || !strings.Contains(fmt.Sprint(err), cause)) {
			t.Errorf("%s: %+v, %v; want %q", text, a, err, cause)
		}
	}
	hangs := script(paid + "; sleep 600 & wait")
	hangs.Timeout = 50 * time.Millisecond
	if _, err := hangs.Pay(t.Context(), order); !strings.Contains(fmt.Sprint(err), "did not finish") {
		t.Errorf("a program that hangs: %v", err)
	}
}

func TestIncomingKeepsTheGoodLines(t *testing.T) {
	const good = `echo '{"reference":"$(a) b","account":"alice","amount":"1"}'`
	payments, problems := script(good + `; echo rubbish; echo '{"reference":"b","account":"alice","amount":"-1"}'; echo '{"problem":"a file"}'`).Incoming(t.Context())
	if len(payments) != 1 || payments[0].Reference != "$(a) b" || len(problems) != 3 {
		t.Errorf("%v, %v", payments, problems)
	}
	if payments, problems := script(good + "; false").Incoming(t.Context()); len(payments) != 0 || len(problems) != 1 {
		t.Errorf("a program that fails: %v, %v", payments, problems)
	}
}
