package daemon

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"time"
	"unicode"
)

// quietOutage is how long a node may be cut off before it says so. A restart of a coordinator is usually shorter.
const quietOutage = 3 * time.Second

// Contact says once that a node reaches no coordinator, and once that it reaches one again. It writes to the node's log
// and to Host.Say. It is safe for concurrent use.
type Contact struct {
	Host Host
	Log  *slog.Logger

	mu    sync.Mutex
	since time.Time // of the first failure after the last success
	said  bool
}

// Failed records that a try has reached no coordinator. The sentence names the addresses and the error. Failed reports
// whether it has said the sentence.
func (c *Contact) Failed(sentence string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.since.IsZero() {
		c.since = time.Now()
	}
	if c.said || time.Since(c.since) < quietOutage {
		return false
	}
	c.said = true
	c.say(slog.LevelWarn, sentence)
	return true
}

// Reached records that a coordinator has answered.
func (c *Contact) Reached() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.said {
		c.say(slog.LevelInfo, "it reaches the farm again, after "+time.Since(c.since).Round(time.Second).String())
	}
	c.since = time.Time{}
	c.said = false
}

// Lost reports whether the node has said that it is cut off, and has reached no coordinator since. A nil Contact is
// never lost.
func (c *Contact) Lost() bool {
	if c == nil {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.said
}

func (c *Contact) say(level slog.Level, sentence string) {
	sentence = strings.Map(func(r rune) rune { // a stranger's server may have written a part of it
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, sentence)
	c.Log.Log(context.Background(), level, sentence)
	if c.Host.Say != nil {
		c.Host.Say(sentence)
	}
}
