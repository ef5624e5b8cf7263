package words

import (
	"testing"
	"time"
)

func TestNumbersReadAsPeopleSayThem(t *testing.T) {
	for got, want := range map[string]string{
		Count(0, "bid"):                   "0 bids",
		Count(1, "bid"):                   "1 bid",
		Count(uint64(2), "bid"):           "2 bids",
		PeriodRange(4, 4):                 "period 4",
		PeriodRange(1, 4):                 "periods 1 to 4",
		Lasting(time.Hour):                "1h",
		Lasting(90 * time.Minute):         "1h30m",
		Lasting(10 * time.Second):         "10s",
		Lasting(10 * time.Minute):         "10m",
		Lasting(time.Hour + time.Second):  "1h0m1s",
		Lasting(0):                        "0s",
		LastingMillis(1 << 40):            "12725 days",
		LastingMillis(24 * 3_600 * 1_000): "24h",
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestFirst(t *testing.T) {
	for want, list := range map[string][]string{"": nil, "a": {"a"}, "a b c": {"a", "b", "c"}, "a b c …": {"a", "b", "c", "d"}} {
		if got := First(list); got != want {
			t.Errorf("%q is %q, want %q", list, got, want)
		}
	}
}

// gavel store status showed a disk as 247007.3 MB.
func TestLargeSizesAreInGB(t *testing.T) {
	for bytes, want := range map[int64]string{9_999e6: "9999.0 MB", 10e9: "10.0 GB", 247_007e6: "247.0 GB"} {
		if got := Size(bytes); got != want {
			t.Errorf("%d bytes are %q, want %q", bytes, got, want)
		}
	}
}
