package promtext

import (
	"strings"
	"testing"
)

const good = `# HELP a_total All \\ of them.
# TYPE a_total counter
a_total{x="1",y="a \" b\\c\n"} 2
# HELP b_seconds Waiting.
# TYPE b_seconds histogram
b_seconds_bucket{le="0.1"} 1
b_seconds_bucket{le="+Inf"} 3
b_seconds_sum 7.5
b_seconds_count 3
`

func TestGoodText(t *testing.T) {
	values, err := Read(good)
	if err != nil || values["b_seconds_count"] != 3 || values[`a_total{x="1",y="a \" b\\c\n"}`] != 2 {
		t.Errorf("%v, %v", values, err)
	}
}

// Each change breaks one rule of the format or the guide.
func TestBadText(t *testing.T) {
	for _, c := range [][2]string{
		{"a_total", "a"}, {"counter", "gauge"}, {"counter", "number"}, {`le="0.1"} 1`, `le="0.1"} 4`}, {`le="+Inf"`, `le="9"`}, {"_count 3", "_count 4"},
		{"b_seconds_sum 7.5\n", ""}, {"b_seconds", "b_milliseconds"}, {`x="1"`, `y="1"`}, {`x="1"`, `x=1`}, {"} 2", "} -2"}, {"} 2", "} two"}, {"} 2\n", "} 2\n\n"},
		{"# TYPE a_total counter\n", ""}, {"# HELP b_seconds Waiting.\n", ""}, {`c\n"}`, `c\n",}`}, {`\\c`, `\c`}, {"7.5\nb_seconds_count 3\n", "7.5\nb_seconds_count 3"},
	} {
		if text := strings.ReplaceAll(good, c[0], c[1]); text == good {
			t.Errorf("%q is not in the text", c[0])
		} else if _, err := Read(text); err == nil {
			t.Errorf("%q in the place of %q is accepted", c[1], c[0])
		}
	}
}
