// Throttleds3 is a proxy in front of an S3 server. It answers 30 % of the requests with 503 SlowDown, as a busy S3 does,
// and a second write to a key within a second with 429, as R2 and GCS do. It prints a line for each request:
// "accepted", "slow" or "again", the method, and the path with its query.
//
//	throttleds3 LISTEN URL
package main

import (
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"sync"
	"time"
)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: throttleds3 LISTEN URL")
	}
	to, err := url.Parse(os.Args[2])
	if err != nil {
		log.Fatal(err)
	}
	server := httputil.NewSingleHostReverseProxy(to) // it keeps the header Host, which is signed
	var mu sync.Mutex
	written := map[string]time.Time{}
	judge := func(r *http.Request) (verdict string, status int) {
		mu.Lock()
		defer mu.Unlock()
		writes := r.Method == http.MethodPut && !r.URL.Query().Has("partNumber") || r.Method == http.MethodPost && r.URL.Query().Has("uploadId")
		switch {
		case rand.N(100) < 30:
			return "slow", http.StatusServiceUnavailable
		case writes && time.Since(written[r.URL.Path]) < time.Second:
			return "again", http.StatusTooManyRequests
		case writes:
			written[r.URL.Path] = time.Now()
		}
		return "accepted", 0
	}
	log.Fatal(http.ListenAndServe(os.Args[1], http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		verdict, status := judge(r)
		fmt.Println(verdict, r.Method, r.URL.RequestURI())
		if status == 0 {
			server.ServeHTTP(w, r)
			return
		}
		_, _ = io.Copy(io.Discard, r.Body)
		http.Error(w, "<Error><Code>SlowDown</Code><Message>Too many requests.</Message></Error>", status)
	})))
}
