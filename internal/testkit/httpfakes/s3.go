package httpfakes

import (
	"bytes"
	"cmp"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// S3Env is the environment of a client of S3.
var S3Env = []string{"AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=testtest", "AWS_SESSION_TOKEN="}

// S3 is a small S3 server in memory with one bucket. It counts its requests, and checks no signature. It behaves as the
// documentation of S3, R2 and GCS describes.
type S3 struct {
	// Store is the value for --store.
	Store string

	// Faults throttles and cuts. Its refusal is S3's. Set it and the following fields while no request is under way.
	Faults *Unfriendly
	// OneWrite refuses a second write to a key within a second with 429, as R2 and GCS do.
	OneWrite bool
	// OnePrefix is a policy for the prefix farm/ alone. It refuses HeadBucket and GetBucketLocation, and does not tell that a key is absent.
	OnePrefix bool
	// Region, if set, must be that of each signature.
	Region string
	// PageKeys is the most keys in a page of a listing, 1,000 at first.
	PageKeys int

	mu       sync.Mutex        // guards what follows
	parts    map[string][]byte // by name and number
	objects  map[string]object
	requests map[string]int
}

type object struct {
	content []byte
	written time.Time
}

// StartS3 starts a server on the loopback interface. It ends with the test.
func StartS3(t testing.TB) *S3 {
	s := &S3{objects: map[string]object{}, requests: map[string]int{}, parts: map[string][]byte{}, PageKeys: 1000}
	s.Faults = &Unfriendly{Next: s, Status: http.StatusServiceUnavailable, Body: "<Error><Code>SlowDown</Code></Error>"}
	server := httptest.NewServer(s.Faults)
	t.Cleanup(server.Close)
	s.Store = "s3://builds/farm?region=here&endpoint=" + server.URL
	return s
}

// Requests returns the requests since the last call, by kind such as "PUT blobs" or "GET list", and their sum.
// Those that Faults has refused are left out, and those that OneWrite has refused are "PUT again".
func (s *S3) Requests() (kinds map[string]int, sum int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	kinds, s.requests = s.requests, map[string]int{}
	for _, n := range kinds {
		sum += n
	}
	return kinds, sum
}

// Age makes all objects older.
func (s *S3) Age(by time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, o := range s.objects {
		s.objects[name] = object{o.content, o.written.Add(-by)}
	}
}

// Has reports whether the bucket has a blob.
func (s *S3) Has(hash string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, ok := s.objects["farm/blobs/"+hash]
	return ok
}

// Remove takes a blob away.
func (s *S3) Remove(hash string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.objects, "farm/blobs/"+hash)
}

// ServeHTTP implements http.Handler.
func (s *S3) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	if strings.HasPrefix(r.Header.Get("X-Amz-Content-Sha256"), "STREAMING") {
		body = unchunked(body)
	}
	if o := s.answer(w, r, body); o != nil {
		w.Header().Set("ETag", fmt.Sprintf(`"%x"`, crc32.ChecksumIEEE(o.content)))
		http.ServeContent(w, r, "", o.written, bytes.NewReader(o.content))
	}
}

func refuse(w http.ResponseWriter, status int, code, more string) {
	http.Error(w, "<Error><Code>"+code+"</Code>"+more+"</Error>", status)
}

// answer serves a request, or returns the object that the request reads.
func (s *S3) answer(w http.ResponseWriter, r *http.Request, body []byte) (read *object) {
	s.mu.Lock()
	defer s.mu.Unlock()
	bucket, name, _ := strings.Cut(strings.Trim(r.URL.Path, "/"), "/")
	o, there := s.objects[name]
	kind := path.Base(path.Dir(name))
	w.Header().Set("ETag", `"0"`)
	switch query := r.URL.Query(); {
	case bucket != "builds":
		refuse(w, http.StatusNotFound, "NoSuchBucket", "")
	case s.OnePrefix && !strings.HasPrefix(cmp.Or(name, query.Get("prefix")), "farm/"):
		refuse(w, http.StatusForbidden, "AccessDenied", "")
	case s.Region != "" && !strings.Contains(r.Header.Get("Authorization"), "/"+s.Region+"/s3/"):
		refuse(w, http.StatusBadRequest, "AuthorizationHeaderMalformed", "<Region>"+s.Region+"</Region>")
	case query.Has("list-type"):
		kind = "list"
		s.list(w, query)
	case name == "":
		kind = "bucket"
		if query.Has("uploads") {
			fmt.Fprint(w, "<ListMultipartUploadsResult></ListMultipartUploadsResult>")
		}
	case query.Has("uploads"):
		fmt.Fprint(w, "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>")
	case query.Has("partNumber"):
		kind, s.parts[name+" "+query.Get("partNumber")] = "part", body
	case query.Has("uploadId") && r.Method == http.MethodPost:
		var whole []byte
		for n := range bytes.Count(body, []byte("<PartNumber>")) {
			whole = append(whole, s.parts[fmt.Sprint(name, " ", n+1)]...)
		}
		s.objects[name] = object{whole, time.Now()}
		fmt.Fprint(w, "<CompleteMultipartUploadResult><Bucket>builds</Bucket></CompleteMultipartUploadResult>")
	case r.Method == http.MethodPut && s.OneWrite && time.Since(o.written) < time.Second:
		kind = "again"
		refuse(w, http.StatusTooManyRequests, "SlowDown", "")
	case r.Method == http.MethodPut:
		s.objects[name] = object{body, time.Now()}
	case r.Method == http.MethodDelete:
		delete(s.objects, name)
		w.WriteHeader(http.StatusNoContent)
	case !there && s.OnePrefix:
		refuse(w, http.StatusForbidden, "AccessDenied", "")
	case !there:
		refuse(w, http.StatusNotFound, "NoSuchKey", "")
	default:
		read = &o
	}
	s.requests[r.Method+" "+kind]++
	return read
}

func (s *S3) list(w io.Writer, query url.Values) {
	left, last := s.PageKeys, query.Get("continuation-token")
	if maximum, err := strconv.Atoi(query.Get("max-keys")); err == nil {
		left = min(left, maximum)
	}
	fmt.Fprint(w, "<ListBucketResult>")
	for _, name := range slices.Sorted(maps.Keys(s.objects)) {
		o := s.objects[name]
		if strings.HasPrefix(name, query.Get("prefix")) && name > last {
			if left == 0 {
				fmt.Fprintf(w, "<IsTruncated>true</IsTruncated><NextContinuationToken>%s</NextContinuationToken>", last)
				break
			}
			left, last = left-1, name
			fmt.Fprintf(w, "<Contents><Key>%s</Key><Size>%d</Size><LastModified>%s</LastModified></Contents>", name, len(o.content), o.written.UTC().Format(time.RFC3339))
		}
	}
	fmt.Fprint(w, "</ListBucketResult>")
}

// unchunked returns the content of a body whose chunks are signed.
func unchunked(body []byte) (content []byte) {
	for {
		head, rest, _ := bytes.Cut(body, []byte("\r\n"))
		size, _, _ := strings.Cut(string(head), ";")
		n, _ := strconv.ParseInt(size, 16, 32)
		if n == 0 {
			return content
		}
		content, body = append(content, rest[:n]...), rest[n+2:]
	}
}
