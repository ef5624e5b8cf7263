package cargo

import (
	"os"
	"path/filepath"
	"strings"
)

const registriesPrefix = "CARGO_REGISTRIES_"

// registryVariable returns the name of the environment variable that sets a key of [registries.NAME].
func registryVariable(name, key string) string {
	return registriesPrefix + strings.NewReplacer("-", "_", ".", "_").Replace(strings.ToUpper(name)) + "_" + key
}

// applyEnvironment adds the settings from cargo's environment variables, which take precedence over all files.
func (s *settings) applyEnvironment() error {
	for _, entry := range os.Environ() {
		key, value, _ := strings.Cut(entry, "=")
		if name, ok := strings.CutPrefix(key, registriesPrefix); ok && value != "" {
			if name, ok = strings.CutSuffix(name, "_INDEX"); ok {
				s.setIndex(name, value)
			}
		}
	}
	for name, r := range s.Registries {
		if token := os.Getenv(registryVariable(name, "TOKEN")); token != "" {
			r.Token = token
		}
		if provider := os.Getenv(registryVariable(name, "CREDENTIAL_PROVIDER")); provider != "" {
			r.Provider, r.trusted = provider, true
		}
	}
	if providers := os.Getenv("CARGO_REGISTRY_GLOBAL_CREDENTIAL_PROVIDERS"); providers != "" {
		s.Registry.GlobalProviders = strings.Fields(providers)
	}
	if proxy := os.Getenv("CARGO_HTTP_PROXY"); proxy != "" {
		s.HTTP.Proxy = proxy
	}
	file := os.Getenv("CARGO_HTTP_CAINFO")
	if file == "" {
		return nil
	}
	var err error
	s.HTTP.CAInfo, err = filepath.Abs(file)
	return err
}

// setIndex sets the index URL of a registry. name is the registry's name as environment variables spell it, which may
// differ from its name in files: my-registry is spelled MY_REGISTRY.
func (s *settings) setIndex(name, index string) {
	found := false
	for known, r := range s.Registries {
		if registryVariable(known, "INDEX") == registryVariable(name, "INDEX") {
			r.Index, r.byVariable, found = index, true, true
		}
	}
	if !found {
		set(&s.Registries, strings.ToLower(name), &registryData{Index: index, byVariable: true})
	}
}
