package detect

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// goreleaserFiles lists the paths of GoReleaser's settings file, in the order in which GoReleaser tries them.
var goreleaserFiles = []string{".config/goreleaser.yml", ".config/goreleaser.yaml", ".goreleaser.yml", ".goreleaser.yaml", "goreleaser.yml", "goreleaser.yaml"}

// goreleaser holds the GoReleaser settings that gavel supports, in the spellings of versions 1 and 2. Each field Rest
// collects the unsupported keys. Source: https://goreleaser.com/customization/
type goreleaser struct {
	ProjectName string `yaml:"project_name"`
	Env         []string
	Build       *goBuild
	Builds      []goBuild
	Archive     *goArchive
	Archives    []goArchive
	Source      struct {
		Enabled        bool
		Format         string
		NameTemplate   string         `yaml:"name_template"`
		PrefixTemplate string         `yaml:"prefix_template"`
		Rest           map[string]any `yaml:",inline"`
	}
	Release struct {
		GitHub, GitLab, Gitea struct{ Name string }
		ExtraFiles            []any `yaml:"extra_files"`
	}
	Rest map[string]any `yaml:",inline"`
}

// goBuild is an entry of GoReleaser's builds: one program, built for several platforms.
type goBuild struct {
	ID, Dir, Main, Binary, Builder, Skip string
	Platforms                            platformLists `yaml:",inline"`
	Flags                                goFlags       `yaml:",inline"`
	Targets                              []string
	Ignore                               []platformLists
	Overrides                            []struct {
		Platform platformLists `yaml:",inline"`
		Flags    goFlags       `yaml:",inline"`
	}
	Rest map[string]any `yaml:",inline"`
}

type goFlags struct {
	Env                        []string
	Flags, Tags                wordList
	Ldflags, Gcflags, Asmflags textList
	Buildmode                  string
}

// goArchive is an entry of GoReleaser's archives, which says how the programs of each platform are packed.
type goArchive struct {
	IDs, Builds     []string
	NameTemplate    string `yaml:"name_template"`
	Format, Formats textList
	FormatOverrides []formatOverride  `yaml:"format_overrides"`
	Wrap            string            `yaml:"wrap_in_directory"`
	Strip           bool              `yaml:"strip_binary_directory"`
	StripParent     bool              `yaml:"strip_parent_binary_folder"`
	Replacements    map[string]string // of the names of systems and processors
	Files           []archivedFile
	Meta            bool
	Rest            map[string]any `yaml:",inline"`
}

type formatOverride struct {
	Goos            string
	Format, Formats textList
}

// archivedFile selects additional files for an archive, by a glob pattern.
type archivedFile struct {
	Src, Dst    string
	StripParent bool `yaml:"strip_parent"`
}

// UnmarshalYAML implements yaml.Unmarshaler. It accepts a mapping, or a single string with the pattern.
func (f *archivedFile) UnmarshalYAML(n *yaml.Node) error {
	if n.Kind == yaml.ScalarNode {
		return n.Decode(&f.Src)
	}
	type fields archivedFile
	return n.Decode((*fields)(f))
}

// textList is a list of strings that YAML may also give as a single string.
type textList []string

// UnmarshalYAML implements yaml.Unmarshaler.
func (l *textList) UnmarshalYAML(n *yaml.Node) error {
	if n.Kind == yaml.ScalarNode {
		*l = textList{n.Value}
		return nil
	}
	return n.Decode((*[]string)(l))
}

// wordList is a list of strings that YAML may also give as one space-separated string.
type wordList []string

// UnmarshalYAML implements yaml.Unmarshaler.
func (l *wordList) UnmarshalYAML(n *yaml.Node) error {
	if n.Kind == yaml.ScalarNode {
		*l = strings.Fields(n.Value)
		return nil
	}
	return n.Decode((*[]string)(l))
}

// harmlessKeys lists the GoReleaser keys that can be ignored without a note, because they change no published file. For
// example, a release's SHA256SUMS replaces the key checksum, and its archives always have fixed times and owners.
var harmlessKeys = []string{
	"version", "dist", "changelog", "snapshot", "checksum", "git", "announce", "milestones", "metadata", "report_sizes", "retry", "force_token", "env_files",
	"github_urls", "gitlab_urls", "gitea_urls", "id", "mod_timestamp", "no_unique_dist_dir", "no_main_check", "builds_info", "allow_different_binary_count", "rlcp",
}

// readGoreleaser reads GoReleaser's settings, and converts older key names to the newer ones.
func readGoreleaser(t *tree, file string) (*goreleaser, error) {
	alone, c := &tree{files: t.files}, &goreleaser{} // an error in this file does not stop the developer's build
	text := alone.text(file)
	if alone.err != nil {
		return nil, alone.err
	}
	if err := yaml.Unmarshal([]byte(text), c); err != nil {
		return nil, fmt.Errorf("%s", strings.Join(strings.Fields(err.Error()), " "))
	}
	if c.Build != nil {
		c.Builds = append(c.Builds, *c.Build)
	}
	if c.Archive != nil {
		c.Archives = append(c.Archives, *c.Archive)
	}
	c.ProjectName = cmp.Or(c.ProjectName, c.Release.GitHub.Name, c.Release.GitLab.Name, c.Release.Gitea.Name)
	return c, nil
}

// unsupportedKeys returns the keys of the settings that the jobs ignore, such as nfpms and builds.hooks.
func (c *goreleaser) unsupportedKeys() (keys []string) {
	add := func(prefix string, rest map[string]any) {
		for key := range rest {
			if !slices.Contains(harmlessKeys, key) && fileName.MatchString(key) {
				keys = append(keys, prefix+strings.Replace(key, "before", "before.hooks", 1))
			}
		}
	}
	add("", c.Rest)
	if len(c.Release.ExtraFiles) > 0 {
		keys = append(keys, "release.extra_files")
	}
	add("source.", c.Source.Rest)
	for _, b := range c.Builds {
		add("builds.", b.Rest)
	}
	for _, a := range c.Archives {
		add("archives.", a.Rest)
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// These are GoReleaser's default templates for linker flags and file names.
const (
	defaultLdflags    = "-s -w -X main.version={{.Version}} -X main.commit={{.Commit}} -X main.date={{.Date}} -X main.builtBy=goreleaser"
	defaultNameEnd    = `_{{.Version}}_{{.Os}}_{{.Arch}}{{with .Arm}}v{{.}}{{end}}{{with .Mips}}_{{.}}{{end}}{{if ne .Amd64 "v1"}}{{.Amd64}}{{end}}`
	defaultSourceName = "{{.ProjectName}}-{{.Version}}"
)

// formats returns the formats of the archive for a system.
func (a *goArchive) formats(os string) []string {
	for _, o := range a.FormatOverrides {
		if chosen := slices.Concat(o.Formats, o.Format); o.Goos == os && len(chosen) > 0 {
			return chosen
		}
	}
	if chosen := slices.Concat(a.Formats, a.Format); len(chosen) > 0 {
		return chosen
	}
	return []string{"tar.gz"}
}

// defaultName returns the template of the archive's name if the settings have none.
func (a *goArchive) defaultName() string {
	if slices.Contains(slices.Concat(a.Formats, a.Format), "binary") {
		return "{{.Binary}}" + defaultNameEnd
	}
	return "{{.ProjectName}}" + defaultNameEnd
}

// packs reports whether the archive includes the program of build b.
func (a *goArchive) packs(b *goBuild) bool {
	ids := slices.Concat(a.IDs, a.Builds)
	return !a.Meta && (len(ids) == 0 || slices.Contains(ids, b.ID))
}

// flagsFor returns the build's flags for a platform, with that platform's overrides applied.
func (b *goBuild) flagsFor(p platform) goFlags {
	for _, o := range b.Overrides {
		if !slices.Contains(o.Platform.all(), p) {
			continue
		}
		f := o.Flags
		f.Env = slices.Concat(b.Flags.Env, f.Env)
		f.Flags = listOr(f.Flags, b.Flags.Flags)
		f.Tags = listOr(f.Tags, b.Flags.Tags)
		f.Ldflags = listOr(f.Ldflags, b.Flags.Ldflags)
		f.Gcflags = listOr(f.Gcflags, b.Flags.Gcflags)
		f.Asmflags = listOr(f.Asmflags, b.Flags.Asmflags)
		f.Buildmode = cmp.Or(f.Buildmode, b.Flags.Buildmode)
		return f
	}
	return b.Flags
}

// listOr returns list, or `otherwise` if list is empty.
func listOr[L ~[]E, E any](list, otherwise L) L {
	if len(list) > 0 {
		return list
	}
	return otherwise
}
