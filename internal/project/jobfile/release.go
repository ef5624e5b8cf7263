package jobfile

import (
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"gavel/internal/base/shortid"
)

// Release is the table [release] of gavel.toml. It specifies which jobs make a release, on which farm, and who may
// submit them.
type Release struct {
	Jobs []*Job // whose outputs are published
	Farm [32]byte
	// Account is the account that must submit the release's jobs. If it is zero, a CI job of Repository and Workflow must
	// submit them, in a run for the release's tag.
	Account              [32]byte
	Repository, Workflow string
	// Images are addresses in registries. A rebuild looks there for the images that the jobs pin.
	Images []string
	// Recipe is the only version of the recipe that the commit accepts, or 0 if it accepts all versions. The recipe is
	// gavel's rule for turning a tagged commit into the builds of a release.
	Recipe uint8
	// Flat is true if the release's folder has no subdirectories. Names is the pattern for the file names in such a folder,
	// or empty.
	Flat  bool
	Names string
	// VaryClock says that validators must build each job once more with another clock.
	VaryClock bool
	// Log is the URL at which the farm serves its transparency log, or empty. Recoveries are the ids of the farm's
	// recoveries that verifiers accept.
	Log        string
	Recoveries [][32]byte
}

var releaseKeys = []string{"jobs", "farm", "account", "repository", "workflow", "images", "recipe", "flat", "names", "vary-clock", "log", "recoveries"}

// readRelease parses the table [release]. It returns nil if the file has no such table.
func readRelease(table *value, jobs []*Job, source ImageSource) (*Release, error) {
	parts, err := table.table("[release]")
	if table == nil || err != nil {
		return nil, err
	}
	r := &Release{}
	for _, v := range parts {
		values := []*value{v}
		switch {
		case !slices.Contains(releaseKeys, v.key):
			return nil, v.Wrong("is unknown%s", advice(v.key, releaseKeys))
		case v.key == "jobs" || v.key == "images" || v.key == "recoveries":
			values = v.list()
		}
		for _, one := range values {
			text, err := one.single()
			if err != nil {
				return nil, err
			}
			if err := r.set(v.key, text, jobs, source); err != nil {
				return nil, one.Wrong("is wrong: %v", err)
			}
		}
	}
	byJob := r.Repository != "" || r.Workflow != ""
	switch {
	case !slices.ContainsFunc(r.Jobs, func(j *Job) bool { return len(j.Outputs()) > 0 }):
		return nil, table.Wrong(`names no job with outputs: add a line such as jobs = ["build"]`)
	case r.Farm == [32]byte{}:
		return nil, table.Wrong(`names no farm: add farm = "ID", with the id that gavel cluster status shows`)
	case byJob == (r.Account != [32]byte{}), byJob && (r.Repository == "" || r.Workflow == ""):
		return nil, table.Wrong("must say who releases: set either account, or both repository and workflow")
	case r.Names != "" && !r.Flat:
		return nil, table.Wrong("has a pattern of names, which is for a flat folder: add flat = true")
	}
	return r, nil
}

func (r *Release) set(key, text string, jobs []*Job, source ImageSource) (err error) {
	switch key {
	case "jobs":
		found, err := named(jobs, text)
		r.Jobs = append(r.Jobs, found...)
		return err
	case "farm":
		r.Farm, err = parseID(text)
	case "account":
		r.Account, err = parseID(text)
	case "repository":
		if u, err := url.Parse(text); err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "" || u.User != nil || len(u.Path) < 2 {
			return fmt.Errorf("%.100q is not a repository's address, such as https://github.com/acme/app", text)
		}
		r.Repository = strings.TrimSuffix(strings.TrimSuffix(text, "/"), ".git")
	case "log":
		r.Log = text
		if logHost(text) == "" {
			return fmt.Errorf("%.100q is not the address of a farm's log, such as https://log.example. gavel cluster status shows it", text)
		}
	case "recoveries":
		id, err := parseID(text)
		r.Recoveries = append(r.Recoveries, id)
		return err
	case "workflow":
		r.Workflow = text
		if text == "" || strings.Contains(text, "@") {
			return fmt.Errorf("%.100q is not a file of the repository, such as .github/workflows/release.yml. The ref is always the tag", text)
		}
	case "recipe":
		n, err := strconv.ParseUint(text, 10, 8)
		r.Recipe = uint8(n)
		if err != nil || n == 0 {
			return fmt.Errorf("%.100q is not a version of the recipe, such as 3", text)
		}
	case "flat":
		r.Flat, err = parseBool(text)
	case "vary-clock":
		r.VaryClock, err = parseBool(text)
	case "names":
		r.Names = text
		return checkNames(text)
	case "images":
		address, ok := source(text)
		if !ok {
			return fmt.Errorf("%.100q is not an image in a registry, such as docker://docker.io/library/golang:1.26", text)
		}
		r.Images = append(r.Images, address)
	}
	return err
}

// logHost returns the host of a log's address, or "" if the text is no such address.
func logHost(text string) string {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.User != nil || strings.ContainsAny(text, "?#") {
		return ""
	}
	return u.Hostname()
}

// Describe stores in r the address of a farm's transparency log, and the id of the farm's newest recovery. It leaves
// out a loopback address, because other people could not use it.
//
// A recovery continues a farm from a backup or a single coordinator. The newest id covers all earlier recoveries, and
// is zero if there was none.
func (r *Release) Describe(log string, recovery [32]byte) {
	host := strings.ToLower(logHost(log))
	if ip, _ := netip.ParseAddr(host); host != "" && !strings.HasSuffix("."+host, ".localhost") && !ip.IsLoopback() && !ip.IsUnspecified() {
		r.Log = log
	}
	if recovery != [32]byte{} {
		r.Recoveries = [][32]byte{recovery}
	}
}

// RecoveriesLine returns the line of the table that accepts these recoveries.
func RecoveriesLine(ids [][32]byte) string {
	var texts []string
	for _, id := range ids {
		texts = append(texts, fmt.Sprintf("%x", id))
	}
	return "recoveries = " + quoteList(texts)
}

func parseBool(text string) (bool, error) {
	if text != "true" && text != "false" {
		return false, fmt.Errorf("%.100q is neither true nor false", text)
	}
	return text == "true", nil
}

func parseID(text string) (id [32]byte, _ error) {
	id, ok := shortid.Whole(text)
	if !ok {
		return id, fmt.Errorf("%.100q is not a whole id of 64 hex digits", text)
	}
	return id, nil
}

// Text formats the table [release] for a release that an account, and not a CI job, submits.
func (r *Release) Text() string {
	var names []string
	for _, j := range r.Jobs {
		names = append(names, j.Name)
	}
	text := fmt.Sprintf("\n# `gavel release` builds these jobs. `gavel verify --release` accepts them only from this farm and this account.\n"+
		"# To release from CI, replace account by repository and workflow: the CI templates release a tag only then.\n"+
		"[release]\njobs = %s\nfarm = \"%x\"\naccount = \"%x\"\n", quoteList(names), r.Farm, r.Account)
	if r.Log != "" {
		text += "log = " + quote(r.Log) + "\n"
	}
	if len(r.Recoveries) > 0 {
		text += RecoveriesLine(r.Recoveries) + "\n"
	}
	if r.Recipe != 0 {
		text += fmt.Sprintf("recipe = %d\n", r.Recipe)
	}
	if r.Flat {
		text += "flat = true\n"
	}
	if r.Names != "" {
		text += "names = " + quote(r.Names) + "\n"
	}
	if r.VaryClock {
		text += "vary-clock = true\n"
	}
	if len(r.Images) > 0 {
		text += "images = " + quoteList(r.Images) + "\n"
	}
	return text
}
