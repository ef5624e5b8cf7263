package s3

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"
)

// keysLast is how long credentials are used before they are read again, so that another program
// can renew them in their file.
const keysLast = time.Minute

// errNoKeys says that neither the environment nor a credentials file has keys.
var errNoKeys = errors.New("there are no credentials")

// provider returns the source of the credentials. Access keys take precedence over a web identity, because a Kubernetes
// cluster may give every pod a web identity.
func provider(bucketRegion string, transport http.RoundTripper) (credentials.Provider, error) {
	_, err := new(keys).Retrieve()
	if errors.Is(err, errNoKeys) && os.Getenv(tokenFileVariable) != "" {
		return newWebIdentity(bucketRegion, transport)
	}
	return new(keys), err
}

// keys provides credentials from the environment, or else from AWS's credentials file. The library's
// own reader of that file is not used, because it also runs programs and calls other hosts.
type keys struct{ credentials.Expiry }

func (k *keys) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return k.Retrieve()
}

func (k *keys) Retrieve() (credentials.Value, error) {
	get, from := os.Getenv, "the environment"
	if get("AWS_ACCESS_KEY_ID") == "" && get("AWS_SECRET_ACCESS_KEY") == "" {
		name := cmp.Or(os.Getenv("AWS_PROFILE"), "default")
		file, err := readKeys()
		if err != nil {
			return credentials.Value{}, fmt.Errorf("%w (%w); set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_SHARED_CREDENTIALS_FILE, or %s", errNoKeys, err, tokenFileVariable)
		}
		get, from = func(key string) string { return file.Section(name).Key(key).Value() }, fmt.Sprintf("profile %q of the credentials file", name)
	}
	v := credentials.Value{
		AccessKeyID: get("AWS_ACCESS_KEY_ID"), SecretAccessKey: get("AWS_SECRET_ACCESS_KEY"), SessionToken: get("AWS_SESSION_TOKEN"), SignerType: credentials.SignatureV4,
	}
	if v.AccessKeyID == "" || v.SecretAccessKey == "" {
		return credentials.Value{}, fmt.Errorf("%s must have both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", from)
	}
	k.SetExpiration(time.Now().Round(0).Add(keysLast), 0) // by the wall clock, which goes on in a sleep
	return v, nil
}

func readKeys() (*ini.File, error) {
	path := os.Getenv("AWS_SHARED_CREDENTIALS_FILE")
	if path == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			return nil, err
		}
		path = filepath.Join(home, ".aws", "credentials")
	}
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	file, err := ini.LoadSources(ini.LoadOptions{InsensitiveKeys: true, SpaceBeforeInlineComment: true}, raw)
	if err != nil {
		return nil, errors.New(path + " is malformed") // the parser's error would repeat a line with a secret
	}
	return file, nil
}
