package worker

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"gavel/internal/testkit/userinputtest"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

const goodConfig = `{"name":"w1","dir":"/d","endpoints":["h:1"],"key_file":"/k","pool":"p","operator":"o","machine":"m","price":"1.25"}`

func TestReadConfig(t *testing.T) {
	path := filepath.Join(t.TempDir(), "worker.json")
	if err := os.WriteFile(path, []byte(goodConfig), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := ReadConfig(path)
	if err != nil {
		t.Fatal(err)
	}
	if c.Sandbox != SandboxNative || c.Slots != 1 || c.LogFile != "/d/worker.log" || escrow.Credits(*c.Price) != 1_250_000 {
		t.Errorf("read %+v", c)
	}
	raw, err := json.Marshal(c)
	if err != nil {
		t.Fatal(err)
	}
	if again, err := parseConfig(raw); err != nil || again.LogFile != c.LogFile || *again.Price != *c.Price {
		t.Errorf("what is written is not read again: %v", err)
	}
}

func TestStoreSizeSetsTheBoundsThatAreNotGiven(t *testing.T) {
	for keys, want := range map[string][3]int64{
		`"store_size":"unlimited"`:                   {4 << 30, 32 << 30, 16 << 30},
		`"store_size":"80GB"`:                        {10e9, 30e9, 20e9 - 48<<20},
		`"store_size":"80GB","warm_bytes":0`:         {10e9, 30e9, 0},
		`"store_size":"80GB","cache_bytes":20000000`: {20e6, 30e9, 20e9 - 48<<20},
	} {
		c, err := parseConfig([]byte("{" + keys + "," + goodConfig[1:]))
		if err != nil {
			t.Fatal(err)
		}
		if got := [3]int64{c.CacheBytes, c.ImageBytes, *c.WarmBytes}; got != want {
			t.Errorf("%s gives %v, want %v", keys, got, want)
		}
	}
}

func TestConfigRefusals(t *testing.T) {
	for name, c := range map[string]struct{ from, to, say string }{
		"unknown key":    {`"name"`, `"nome":"x","name"`, "nome"},
		"store size":     {`"w1"`, `"w1","store_size":"much"`, "such as 200GB"},
		"no name":        {`"w1"`, `""`, `"name" is missing`},
		"no endpoints":   {`["h:1"]`, `[]`, "endpoints"},
		"negative rate":  {`"price":"1.25"`, `"rate":"-1"`, "negative"},
		"two rates":      {`"price":"1.25"`, `"rate":"1","machine_cost":{"cost_per_hour":1}`, "both set"},
		"no cost":        {`"price":"1.25"`, `"machine_cost":{"cores":4}`, "want more than 0"},
		"overused":       {`"price":"1.25"`, `"machine_cost":{"cost_per_hour":1,"use_percent":101}`, "1 to 100"},
		"malformed":      {`"1.25"`, `"1.2.5"`, "amount of credits"},
		"two prices":     {`"1.25"`, `"1","price_per_second":"1"`, "both set"},
		"sandbox":        {`"w1"`, `"w1","sandbox":"chroot"`, "chroot"},
		"spare":          {`"w1"`, `"w1","spare_container":true`, "needs the sandbox"},
		"images, native": {`"w1"`, `"w1","docker_images":["sha256:` + strings.Repeat("a", 64) + `"]`, "needs the sandbox"},
		"image's name":   {`"w1"`, `"w1","sandbox":"docker","docker_images":["debian:12"]`, "want an image's id"},
		"host as image":  {`"w1"`, `"w1","sandbox":"docker","docker_images":["host"]`, "want an image's id"},
		"runtime":        {`"w1"`, `"w1","runtime":"runsc"`, "needs the sandbox"},
		"slots":          {`"w1"`, `"w1","slots":-1`, "slots"},
		"cluster":        {`"w1"`, `"w1","cluster":"farm"`, "64 hexadecimal digits"},
		"cache":          {`"w1"`, `"w1","cache_bytes":5`, "too small"},
		"more behind":    {`"1.25"}`, `"1.25"} {}`, "more after"},
	} {
		t.Run(name, func(t *testing.T) {
			text := strings.Replace(goodConfig, c.from, c.to, 1)
			if text == goodConfig {
				t.Fatal("the case changes nothing")
			}
			if _, err := parseConfig([]byte(text)); err == nil || !strings.Contains(err.Error(), c.say) {
				t.Errorf("got %v, want a sentence with %q", err, c.say)
			}
		})
	}
}

// Configurations saved by Windows editors or spreadsheets are read correctly, or refused
// with the cause.
func TestConfigAsPeopleSaveIt(t *testing.T) {
	text := strings.ReplaceAll(strings.ReplaceAll(goodConfig, `,"`, ",\n  \""), `{"`, "{\n  \"") + "\n"
	userinputtest.Hold(t, userinputtest.JSONWays(text), parseConfig)
}

// An error names the line and the key, and says what belongs there.
func TestConfigErrorsSayWhatBelongsThere(t *testing.T) {
	path := filepath.Join(t.TempDir(), "worker.json")
	for to, says := range map[string]string{
		`"price": "1,30"`:                   `line 2: "price" is "1,30", want an amount of credits in plain digits, with a point and at most six decimals, such as "1.25"`,
		`"price": 1,30`:                     "line 2: reading its JSON: invalid character '3' looking for beginning of object key string: write decimals with a point",
		`"price": 1e3`:                      `"price" is 1e3, want an amount`,
		`"price": true`:                     `"price" is true, want an amount`,
		`"pirce": "1.3"`:                    `line 2: it has a key "pirce", which is unknown to this version; did you mean price?`,
		`"price": "1", "price": "2"`:        `line 2: it has the key "price" twice`,
		`"price": "1", "slots": 5000`:       `line 2: "slots" is 5000, want 1 to 1024`,
		`"price": "1", "slots": "2"`:        `such as 2`,
		`"price": "1", "sandbox": "dcoker"`: `line 2: "sandbox" is "dcoker", want one of native, docker, oci; did you mean docker?`,
	} {
		if err := os.WriteFile(path, []byte(strings.Replace(goodConfig, `"price":"1.25"`, "\n"+to, 1)), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := ReadConfig(path); err == nil || !strings.Contains(err.Error(), says) || !strings.Contains(err.Error(), path) {
			t.Errorf("%s: %v, want %q in it", to, err, says)
		}
	}
	for _, bad := range []string{"h", "http://h:1"} {
		_, err := parseConfig([]byte(strings.Replace(goodConfig, "h:1", bad, 1)))
		if want := fmt.Sprintf(`line 1: "endpoints" has %q, want HOST:PORT`, bad); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q in it", err, want)
		}
	}
	c, err := parseConfig([]byte(strings.Replace(goodConfig, `"1.25"`, `1.3,"sandbox":"Docker "`, 1)))
	if err != nil || c.Sandbox != SandboxDocker || escrow.Credits(*c.Price) != 1_300_000 {
		t.Errorf("a price without quotes: %v, %v", c.Price, err)
	}
}

// A capacity above the limit was once sealed all the same, because the commitment hides it.
// Its opening was then refused, and every epoch cost the bond.
func TestAskCapacityIsOneThatCanBeOpened(t *testing.T) {
	for capacity, want := range map[uint64]bool{build.MaxCapacity: true, build.MaxCapacity + 1: false, 1<<64 - 1: false} {
		_, err := parseConfig([]byte(strings.Replace(goodConfig, `"w1"`, fmt.Sprintf(`"w1","ask_capacity":%d`, capacity), 1)))
		if (err == nil) != want || err != nil && !strings.Contains(err.Error(), `"ask_capacity"`) {
			t.Errorf("a capacity of %d: %v", capacity, err)
		}
	}
}

func FuzzConfig(f *testing.F) {
	f.Add([]byte(goodConfig))
	f.Fuzz(func(t *testing.T, raw []byte) {
		c, err := parseConfig(raw)
		if err == nil && c.validate() != nil {
			t.Fatal("accepted what is not valid")
		}
	})
}

func TestSpareContainerIsTheDefault(t *testing.T) {
	for key, want := range map[string]bool{``: true, `"spare_container": true,`: true, `"spare_container": false,`: false} {
		c, err := parseConfig([]byte(strings.Replace(releasedConfig, `"spare_container": true,`, key, 1)))
		if err != nil || c.keepsSpare() != want {
			t.Errorf("with %q: %v, %v", key, c.keepsSpare(), err)
		}
	}
}

// Relative paths mean the same wherever the worker is started. A worker of an earlier release,
// whose files lie where it was started, finds them still.
func TestRelativePaths(t *testing.T) {
	write := func(path, text string) {
		t.Helper()
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	setUp := func(log string) (etc, elsewhere string) {
		t.Helper()
		etc, elsewhere = t.TempDir(), t.TempDir()
		text := strings.NewReplacer(`"/d"`, `"data"`, `"/k"`, `"keys/w1"`).Replace(goodConfig)
		write(filepath.Join(etc, "w1.json"), strings.Replace(text, `{`, `{`+log, 1))
		t.Chdir(elsewhere)
		return etc, elsewhere
	}
	read := func(etc, dir, key, log string, notes int) {
		t.Helper()
		c, err := ReadConfig(filepath.Join(etc, "w1.json"))
		if err != nil || c.Dir != dir || c.KeyFile != key || c.LogFile != log || len(c.notes) != notes {
			t.Errorf("dir %s, key %s, log %s, notes %q, %v; want %s, %s, %s and %d notes", c.Dir, c.KeyFile, c.LogFile, c.notes, err, dir, key, log, notes)
		}
	}

	etc, elsewhere := setUp("") // a new worker
	read(etc, filepath.Join(etc, "data"), filepath.Join(etc, "keys/w1"), filepath.Join(etc, "data/worker.log"), 0)

	write(filepath.Join(elsewhere, "data", stateDBName), "") // one that has worked
	write(filepath.Join(elsewhere, "keys/w1"), "")
	read(etc, filepath.Join(elsewhere, "data"), filepath.Join(elsewhere, "keys/w1"), filepath.Join(elsewhere, "data/worker.log"), 2)

	write(filepath.Join(etc, "data", stateDBName), "") // two with the same names in two directories
	write(filepath.Join(etc, "keys/w1"), "")
	read(etc, filepath.Join(etc, "data"), filepath.Join(etc, "keys/w1"), filepath.Join(etc, "data/worker.log"), 0)

	etc, _ = setUp(`"log_file":"-",`)
	read(etc, filepath.Join(etc, "data"), filepath.Join(etc, "keys/w1"), "-", 0)
}

// releasedConfig has every key that a worker's configuration could have at commit 4ff4668,
// but price_per_second, which excludes price.
const releasedConfig = `{
	"name": "w", "dir": "/w", "endpoints": ["127.0.0.1:7300"], "key_file": "/w.key",
	"pool": "default", "operator": "o", "machine": "m",
	"sandbox": "docker", "runtime": "runsc", "spare_container": true, "image_bytes": 3000000,
	"price": "1.5", "ask": "2", "ask_per_second": "3", "ask_capacity": 4, "finished_price": "0.5",
	"stake": "1000", "min_fee": "0.25",
	"slots": 2, "cache_bytes": 2000000, "log_file": "/w.log", "misbehave": "forge"
}`

// A configuration of commit 4ff4668 is still read in full: when it is written again, it has
// every key with its value.
func TestPromisedConfig(t *testing.T) {
	for _, text := range []string{releasedConfig, strings.Replace(releasedConfig, `"price"`, `"price_per_second"`, 1)} {
		c, err := parseConfig([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		again, err := json.Marshal(c)
		if err != nil {
			t.Fatal(err)
		}
		var released, today map[string]any
		if err := json.Unmarshal([]byte(text), &released); err != nil {
			t.Fatal(err)
		}
		if err := json.Unmarshal(again, &today); err != nil {
			t.Fatal(err)
		}
		for key, value := range released {
			if !reflect.DeepEqual(today[key], value) {
				t.Errorf("%s was %v, and is read as %v", key, value, today[key])
			}
		}
	}
}

func parseConfig(data []byte) (Config, error) { return parseConfigIn("", data) }
