package tree

import (
	"fmt"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// propertiesOf returns a file's modification time as in REAPI. It returns nil for EpochSeconds, so
// a tree without time offsets has no properties.
func propertiesOf(offsetSeconds int64) *repb.NodeProperties {
	if offsetSeconds == 0 {
		return nil
	}
	return &repb.NodeProperties{Mtime: &timestamppb.Timestamp{Seconds: EpochSeconds + offsetSeconds}}
}

// offsetOf returns the offset of a file's modification time in whole seconds, or 0 if it has none within the limits.
func offsetOf(p *repb.NodeProperties) (offsetSeconds int64) {
	seconds := p.GetMtime().GetSeconds()
	if seconds < EpochSeconds+MinOffsetSeconds || seconds > EpochSeconds+MaxOffsetSeconds {
		return 0
	}
	return seconds - EpochSeconds
}

func checkOffset(seconds int64) error {
	if seconds < MinOffsetSeconds || seconds > MaxOffsetSeconds {
		return fmt.Errorf("its modification time differs from the other files' time by %d seconds, but the allowed range is %d to %d seconds", seconds, MinOffsetSeconds, MaxOffsetSeconds)
	}
	return nil
}
