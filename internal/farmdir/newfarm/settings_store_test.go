package newfarm

import (
	"strings"
	"testing"
)

func TestOnlyNewFarmsGetABudget(t *testing.T) {
	for want, s := range map[Budget]Settings{
		{StoreSize: "25%", RetainLogs: "30d"}:     {},
		{StoreSize: "1GB", RetainLogs: "forever"}: {Budget: Budget{StoreSize: "1GB", RetainLogs: "forever"}},
		{}: {Retain: "forever"},
	} {
		s.NewBudget()
		if s.Budget != want {
			t.Errorf("a new farm has %+v, want %+v", s.Budget, want)
		}
	}
	old := Settings{Coordinators: 1, Workers: 1, Sandbox: "native", Listen: "127.0.0.1:0"}
	want := Settings{Budget: Budget{StoreSize: "1GB", StoreLease: "1h"}}
	if err := old.Resume("farm", &want, func(flag string) bool { return flag == "store-lease" }); err != nil || old.Budget != (Budget{StoreLease: "1h"}) {
		t.Errorf("an old farm has %+v (%v)", old.Budget, err)
	}
	want.StoreSize = "1kB"
	if err := old.Resume("farm", &want, func(flag string) bool { return flag == "store-size" }); err == nil || !strings.Contains(err.Error(), "--store-size") {
		t.Errorf("a size that is too small: %v", err)
	}
}
