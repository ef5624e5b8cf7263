// Package promtext is a test kit: it reads the text format of Prometheus with Prometheus' own
// parser, and holds it to the guide on names. It owns no metric. It refuses what only some readers forgive.
package promtext

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
)

var (
	sample    = regexp.MustCompile(`^([a-z][a-z0-9_]*(?:\{(?:.*")?\})?) (\S+)\n$`)
	otherUnit = regexp.MustCompile(`(^|_)(milliseconds|millis|ms|minutes|kilobytes|megabytes|mb|kb|percent)(_|$)`)
)

// Read returns each value by its name and labels as they stand in the text, such as `up{node="a"}`.
func Read(text string) (map[string]float64, error) {
	if !strings.HasSuffix(text, "\n") {
		return nil, fmt.Errorf("the text does not end in a line break")
	}
	parser := expfmt.NewTextParser(model.LegacyValidation)
	families, err := parser.TextToMetricFamilies(strings.NewReader(text))
	if err != nil {
		return nil, err
	}
	for name, f := range families {
		if fault := faultOf(f); fault != "" {
			return nil, fmt.Errorf("%s %s", name, fault)
		}
	}
	values := make(map[string]float64)
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, "# HELP ") || strings.HasPrefix(line, "# TYPE ") {
			continue
		}
		m := sample.FindStringSubmatch(line)
		if m == nil {
			return nil, fmt.Errorf("%q is neither a comment nor a value", line)
		}
		if _, twice := values[m[1]]; twice {
			return nil, fmt.Errorf("%s comes twice", m[1])
		}
		if values[m[1]], err = strconv.ParseFloat(m[2], 64); err != nil {
			return nil, err
		}
	}
	return values, nil
}

// faultOf says which rule a metric breaks that the parser does not check, or "".
func faultOf(f *dto.MetricFamily) string {
	switch kind := f.GetType(); {
	case f.GetHelp() == "" || kind == dto.MetricType_UNTYPED || kind == dto.MetricType_SUMMARY:
		return "needs help, and the type counter, gauge or histogram"
	case strings.HasSuffix(f.GetName(), "_total") != (kind == dto.MetricType_COUNTER):
		return "has the wrong ending: counters and only they end in _total"
	case otherUnit.MatchString(f.GetName()):
		return "is not in a base unit"
	}
	for _, m := range f.Metric {
		if !(m.Counter.GetValue() >= 0) {
			return "is a counter below 0"
		}
		bound, count := math.Inf(-1), uint64(0)
		for _, b := range m.Histogram.GetBucket() {
			if b.GetUpperBound() <= bound || b.GetCumulativeCount() < count {
				return "has buckets that do not ascend"
			}
			bound, count = b.GetUpperBound(), b.GetCumulativeCount()
		}
		if h := m.Histogram; h != nil && (h.SampleSum == nil || h.SampleCount == nil || !math.IsInf(bound, 1) || count != *h.SampleCount) {
			return "needs a sum, a count, and a last bucket +Inf with that count"
		}
	}
	return ""
}
