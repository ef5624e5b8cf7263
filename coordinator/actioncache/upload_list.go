package actioncache

import (
	"cmp"
	"slices"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

const (
	// maxListed is how many uploads of one action are listed per owner or team. Only the newest upload is served. But
	// somebody may have used an earlier one, so a build is compared with all of them.
	maxListed = 16
	// maxUploadBytes limits the size of one upload, and also the total size of the uploads in one list.
	maxUploadBytes = maxResultBytes - 1024
)

// upload is a result that a client has uploaded.
type upload struct {
	author
	Name, Team       string // of the account at that time
	Circle           build.ID
	Content          build.ID // see listing.sum
	WallMicros       int64
	Command, Outputs []string // the beginning of each
	Result           []byte   // repb.ActionResult, with the names that the client has for blobs
	Blobs            []blob   // all that the result needs, by SHA-256
	resolvedPlatform
	token build.ID // the order of the token that made it, or zero; the list encodes it
}

// Code is the canonical encoding.
func (u *upload) Code(c *wire.Coder) {
	u.author.Code(c)
	c.String(&u.Name, maxShownBytes)
	c.String(&u.Team, build.MaxNameBytes)
	c.Bytes32(&u.Circle)
	c.Bytes32(&u.Content)
	c.I64(&u.WallMicros)
	c.Strings(&u.Command, maxShownBytes, maxShownBytes)
	c.Strings(&u.Outputs, maxShownBytes, maxShownBytes)
	c.Blob(&u.Result, maxResultBytes)
	wire.Records(c, &u.Blobs, maxBlobs)
	u.resolvedPlatform.Code(c)
}

// idIn returns the id of the database row that holds the verdict on this upload, which comes from comparing the upload
// with a verified build. circle is the owner or team for which the upload is listed. Besides the upload's content, the
// id covers the action and where the action runs. So the verdict does not apply to the same content for another action
// or image.
func (u *upload) idIn(n name, instance string, circle build.ID) build.ID {
	return wire.NewHasher("upload").Text(n.Hash).Fixed(n.id("judgement", instance, circle)).Fixed(u.Content).
		Text(u.Root).Text(u.Pool).Text(u.Kind).Text(u.Silo).Sum()
}

// toProto returns the description of the upload that gavel confirm receives.
func (u *upload) toProto(n name, instance string) *gavelv1.UploadedResult {
	id := u.idIn(n, instance, u.Circle)
	return &gavelv1.UploadedResult{
		Id: id[:], Action: n.Digest.String(), Instance: instance, Uploader: u.Account[:], UploaderName: u.Name, Team: u.Team, Outputs: u.Outputs, Row: -1,
	}
}

// same reports whether two uploads have one owner and one content.
func (u *upload) same(o upload) bool { return u.Owner == o.Owner && u.Content == o.Content }

// list holds the uploads of one action by one owner or team, the newest first. If two coordinators change a list at
// once, the later change wins. That may lose an upload, but never a withdrawal, because each verdict has its own row.
type list struct {
	Version uint64 // a wall time in microseconds, or more
	Uploads []upload
}

// Code is the canonical encoding.
func (l *list) Code(c *wire.Coder) {
	c.U64(&l.Version)
	wire.Records(c, &l.Uploads, maxListed)
	// Format 10 has no tokens.
	hasToken := func(u upload) bool { return u.token != build.ID{} }
	if c.More(slices.ContainsFunc(l.Uploads, hasToken)) {
		for i := range l.Uploads {
			c.Bytes32(&l.Uploads[i].token)
		}
		if !slices.ContainsFunc(l.Uploads, hasToken) {
			c.Refuse("the tokens must be omitted if all are empty")
		}
	}
}

// add puts an upload first, and drops the oldest for which there is no room.
func (l *list) add(u upload) {
	l.Uploads = slices.Insert(slices.DeleteFunc(l.Uploads, u.same), 0, u)
	size := 0
	for i := range l.Uploads {
		if size += len(wire.Encode(&l.Uploads[i])); i == maxListed || size > maxUploadBytes {
			l.Uploads = l.Uploads[:i]
			break
		}
	}
}

// parseList returns the list of a row. It is empty if the row is missing or damaged.
func parseList(raw []byte) *list {
	l := new(list)
	if e := parseEntry(raw); e == nil || e.unwrap(l) != nil {
		return new(list)
	}
	return l
}

// changeLists changes some lists in one step, and raises their versions.
func (s entries) changeLists(keys []string, change func(*list)) error {
	return s.set.Change(keys, func(_ int, old []byte) []byte {
		l := parseList(old)
		change(l)
		l.Version = max(l.Version+1, uint64(time.Now().UnixMicro()))
		return wire.Encode(&entry{Result: wrapped(l)})
	})
}

// listed returns the distinct uploads in the lists with the given keys, the newest first.
func (s entries) listed(keys []string) (all []upload) {
	for _, key := range keys {
		for _, u := range parseList(s.read(key, time.Time{})).Uploads {
			if !slices.ContainsFunc(all, u.same) {
				all = append(all, u)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b upload) int { return cmp.Compare(b.WallMicros, a.WallMicros) })
	return all
}
