package farmtest

import (
	"encoding/hex"
	"path/filepath"

	"gavel/api"
	"gavel/api/client"
	"gavel/internal/proof/lineage"
	"gavel/internal/protocol/lineageclient"
)

// Inquirer asks one coordinator about the lineage of files, with one key.
type Inquirer struct {
	f    *Farm
	Farm *lineageclient.Farm
}

// Inquirer connects to a coordinator by its address alone. key is a name in the farm's keys/, or a path.
func (f *Farm) Inquirer(key string, coordinator int) *Inquirer {
	f.T.Helper()
	if !filepath.IsAbs(key) {
		key = filepath.Join(f.Dir, "keys", key)
	}
	holder, err := client.ConnectKey(f.T.Context(), f.Dir, key)
	if err != nil {
		f.T.Fatal(err)
	}
	defer holder.Close()
	c, err := api.Dial(f.T.Context(), api.Options{Endpoints: f.File().Endpoints[coordinator : coordinator+1], Signer: holder.Signer()})
	if err != nil {
		f.T.Fatal(err)
	}
	f.T.Cleanup(func() { c.Close() })
	return &Inquirer{f, &lineageclient.Farm{Client: c, Timeout: FarmTimeout}}
}

// Producer returns the best producer of the file with this SHA-256 in hex. There must be one.
func (i *Inquirer) Producer(hash string) lineage.Producer {
	i.f.T.Helper()
	sum, err := hex.DecodeString(hash)
	var all []lineage.Producer
	if err == nil {
		all, err = i.Farm.Producers(i.f.T.Context(), []lineage.Sum{lineage.Sum(sum)})
	}
	if err != nil || len(all) == 0 {
		i.f.T.Fatalf("file %s has no producer: %v", hash, err)
	}
	return all[0]
}

// Evidence returns the evidence of one step.
func (i *Inquirer) Evidence(of lineage.Producer) *lineage.Proof {
	i.f.T.Helper()
	p, err := i.Farm.Evidence(i.f.T.Context(), []lineage.Producer{of})
	if err != nil || len(p.Builds) != 1 {
		i.f.T.Fatalf("the evidence of %+v is %+v, %v", of, p, err)
	}
	return p
}

// Recalled returns the depth at which gavel recall lists each file, by its SHA-256 in hex.
func (f *Farm) Recalled(flags ...string) map[string]int {
	f.T.Helper()
	var report struct {
		Steps []struct {
			Depth   int
			Outputs []struct{ SHA256 string }
		}
	}
	f.Ask(&report, append([]string{"recall"}, flags...)...)
	depths := map[string]int{}
	for _, s := range report.Steps {
		for _, o := range s.Outputs {
			if _, again := depths[o.SHA256]; !again {
				depths[o.SHA256] = s.Depth
			}
		}
	}
	return depths
}
