package python

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kballard/go-shellquote"
	"github.com/spf13/pflag"
)

// options holds the pip options on one line of a requirements file.
type options struct {
	indexes, extraIndexes, findLinks, trusted []string
	noBinary, onlyBinary                      []string
	requirements, constraints, editables      []string
	hashes                                    []string
	noIndex                                   bool
	unknown                                   []string // names that only later versions of pip may know
}

// ignored lists the pip options that do not affect which files are needed.
var ignored = struct{ switches, values []string }{
	[]string{"pre", "prefer-binary", "require-hashes", "no-require-hashes", "process-dependency-links", "always-unzip", "no-use-wheel", "use-wheel"},
	[]string{"use-feature", "global-option", "install-option", "config-settings", "all-releases", "only-final"},
}

func (o *options) flags() *pflag.FlagSet {
	f := pflag.NewFlagSet("", pflag.ContinueOnError)
	f.Usage = func() {}
	f.StringArrayVarP(&o.indexes, "index-url", "i", nil, "")
	f.StringArrayVar(&o.extraIndexes, "extra-index-url", nil, "")
	f.BoolVar(&o.noIndex, "no-index", false, "")
	f.StringArrayVarP(&o.findLinks, "find-links", "f", nil, "")
	f.StringArrayVar(&o.trusted, "trusted-host", nil, "")
	f.StringArrayVar(&o.noBinary, "no-binary", nil, "")
	f.StringArrayVar(&o.onlyBinary, "only-binary", nil, "")
	f.StringArrayVarP(&o.requirements, "requirement", "r", nil, "")
	f.StringArrayVarP(&o.constraints, "constraint", "c", nil, "")
	f.StringArrayVarP(&o.editables, "editable", "e", nil, "")
	f.StringArrayVar(&o.hashes, "hash", nil, "")
	for _, name := range ignored.switches {
		f.Bool(name, false, "")
	}
	for _, name := range ignored.values {
		short := ""
		if name == "config-settings" {
			short = "C"
		}
		f.StringArrayP(name, short, nil, "")
	}
	var known []string
	f.VisitAll(func(flag *pflag.Flag) { known = append(known, flag.Name) })
	f.SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		return pflag.NormalizedName(expandOption(name, known))
	})
	f.ParseErrorsAllowlist.UnknownFlags = true
	return f
}

// expandOption returns the full name of an abbreviated option, because pip accepts any unique prefix of a name.
func expandOption(name string, known []string) string {
	if name == "pypi-url" {
		return "index-url"
	}
	if slices.Contains(known, name) {
		return name
	}
	found := slices.DeleteFunc(slices.Clone(known), func(k string) bool { return !strings.HasPrefix(k, name) })
	if len(found) == 1 {
		return found[0]
	}
	return name
}

// parseLine splits a line into its requirement and its options. Only the options are split by shell rules, because the
// requirement's markers have their own quotes.
func parseLine(text string) (asked string, o options, err error) {
	words := strings.Split(text, " ")
	at := slices.IndexFunc(words, func(w string) bool { return strings.HasPrefix(w, "-") })
	if at < 0 {
		return text, o, nil
	}
	asked = strings.TrimSpace(strings.Join(words[:at], " "))
	args, err := shellquote.Split(strings.Join(words[at:], " "))
	if err != nil {
		return asked, o, errors.New("a quotation mark is not closed, or the line ends with a backslash")
	}
	f := o.flags()
	for _, a := range args {
		name, _, _ := strings.Cut(strings.TrimPrefix(a, "--"), "=")
		if strings.HasPrefix(a, "--") && f.Lookup(name) == nil {
			o.unknown = append(o.unknown, "--"+name)
		}
	}
	if err := f.Parse(args); err != nil {
		return asked, o, fmt.Errorf("its options are malformed: %w", err)
	}
	return asked, o, nil
}
