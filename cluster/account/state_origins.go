package account

import (
	"slices"
	"strings"
)

// Origins maps the log entries of an account's recent sign-ins to their origins. It is stored in a separate record,
// which is neither read nor written for a sign-in without an origin.
type Origins struct {
	// Failed attempts have their own list, so that an attacker can't displace the other sign-ins with them.
	// In both lists, the group that was used last is last.
	Accepted []OriginGroup `cbor:"1,keyasint,omitempty"` // also has the prompts that the owner has denied
	Failed   []OriginGroup `cbor:"2,keyasint,omitempty"`
	// LastEvicted is the newest log entry that a limit has pushed out of Accepted, or 0.
	LastEvicted int64 `cbor:"3,keyasint,omitempty"`
}

// Origin is where a sign-in came from, as its client has reported it. It is never written to the audit log, because
// nothing can be erased there.
type Origin struct {
	Place   string `cbor:"1,keyasint,omitempty"`
	Browser string `cbor:"2,keyasint,omitempty"`
}

// OriginGroup lists one day's sign-ins from one origin.
type OriginGroup struct {
	Origin  Origin  `cbor:"1,keyasint"`
	Expires Time    `cbor:"2,keyasint"` // HistoryPeriod after the end of that day, in UTC
	Entries []int64 `cbor:"3,keyasint"` // indexes in the log, oldest first
}

// Limits of each list in Origins.
const (
	MaxOriginGroups  = 100
	MaxOriginEntries = 1000
)

// SignInOrigin is the origin of the sign-in that a decision's log entry records.
type SignInOrigin struct {
	Origin
	HasFailed bool
}

// Add records the origin of a log entry.
func (o *Origins) Add(from SignInOrigin, entry int64, now Time) {
	const dayLength = 24 * 60 * minuteInMilliseconds
	added := OriginGroup{Origin: from.Origin, Expires: now - now%dayLength + dayLength + HistoryPeriod}
	list := &o.Accepted
	if from.HasFailed {
		list = &o.Failed
	}

	isSame := func(group OriginGroup) bool { return group.Origin == added.Origin && group.Expires == added.Expires }
	if i := slices.IndexFunc(*list, isSame); i >= 0 {
		added.Entries = (*list)[i].Entries
		*list = slices.Delete(*list, i, i+1)
	}
	added.Entries = append(added.Entries, entry)

	var evicted int64
	if *list, evicted = limitOriginGroups(append(*list, added)); !from.HasFailed {
		o.LastEvicted = max(o.LastEvicted, evicted)
	}
}

// limitOriginGroups enforces the limits after one addition, and returns the newest entry that it has removed, or 0.
// The largest group gives way, so that a mail client that signs in every minute displaces only its own entries.
func limitOriginGroups(list []OriginGroup) (_ []OriginGroup, evicted int64) {
	if len(list) > MaxOriginGroups {
		return list[1:], slices.Max(list[0].Entries)
	}

	total, largest := 0, &list[0]
	for i := range list {
		total += len(list[i].Entries)
		if len(list[i].Entries) > len(largest.Entries) {
			largest = &list[i]
		}
	}
	if total > MaxOriginEntries {
		evicted, largest.Entries = largest.Entries[0], largest.Entries[1:]
	}
	return list, evicted
}

// DropExpired removes the origins that are no longer shown. Those that were dated by a clock that was ahead get an
// earlier expiry.
func (o *Origins) DropExpired(now Time) {
	for _, list := range []*[]OriginGroup{&o.Accepted, &o.Failed} {
		*list = slices.DeleteFunc(*list, func(group OriginGroup) bool { return group.Expires <= now })
		for i := range *list {
			(*list)[i].Expires = min((*list)[i].Expires, now+2*HistoryPeriod)
		}
	}
}

// ErasureTime returns when the leader erases the record, or 0 if it is empty.
func (o *Origins) ErasureTime() (at Time) {
	for _, list := range [][]OriginGroup{o.Accepted, o.Failed} {
		for i := range list {
			at = max(at, list[i].Expires)
		}
	}
	return at
}

// ByEntry returns the origins by the index of their log entries.
func (o *Origins) ByEntry() map[int64]Origin {
	origins := map[int64]Origin{}
	for _, group := range slices.Concat(o.Accepted, o.Failed) {
		for _, entry := range group.Entries {
			origins[entry] = group.Origin
		}
	}
	return origins
}

// NewDevice describes the device or browser on which somebody signs in, in its own words.
type NewDevice struct {
	Kind          string `cbor:"1,keyasint,omitempty"` // such as "computer", "phone", "browser"
	Name          string `cbor:"2,keyasint,omitempty"`
	Model         string `cbor:"3,keyasint,omitempty"`
	Platform      string `cbor:"4,keyasint,omitempty"`
	SystemVersion string `cbor:"5,keyasint,omitempty"`
}

func (d *NewDevice) validate(v *validation) {
	v.checkText("kind", d.Kind, 0, MaxText)
	v.checkText("name", d.Name, 0, MaxText)
	v.checkText("model", d.Model, 0, MaxText)
	v.checkText("platform", d.Platform, 0, MaxText)
	v.checkText("system version", d.SystemVersion, 0, MaxText)
}

// Place is the approximate place of an IP address, from a database. It may be the place of the network. The zero value:
// unknown.
type Place struct {
	Label     string `cbor:"1,keyasint,omitempty"`
	Latitude  int32  `cbor:"2,keyasint,omitempty"` // in hundredths of a degree, rounded; north is positive
	Longitude int32  `cbor:"3,keyasint,omitempty"` // the same; east is positive
	Accuracy  uint16 `cbor:"4,keyasint,omitempty"` // radius in km; 0 when only the label is known
}

func (p *Place) validate(v *validation) {
	v.checkText("place", p.Label, 0, MaxText)
	v.check(p.Latitude >= -90_00 && p.Latitude <= 90_00, "latitude", "out of bounds")
	v.check(p.Longitude >= -180_00 && p.Longitude <= 180_00, "longitude", "out of bounds")
}

// Country returns the place's country, which is the part of its label after the city.
func (p Place) Country() string {
	parts := strings.Split(p.Label, ", ")
	return parts[len(parts)-1]
}
