// Package promtext is a test kit that reads the text format of Prometheus. It owns no metric.
//
// Deprecated: use the parser in github.com/prometheus/common/expfmt.
package promtext

import "gavel/internal/testkit/promtext"

// Read returns each value by its name and labels as they stand in the text, such as `up{node="a"}`.
func Read(text string) (map[string]float64, error) { return promtext.Read(text) }
