// Package place finds the approximate location of an IP address (GeoIP). It reads a database in MaxMind's format (MMDB) with the fields
// of GeoIP2: city.names, country.names, location.latitude, location.longitude and location.accuracy_radius.
//
// Places are approximate: coordinates are rounded to a tenth of a degree, about 11 km. If an address is unknown, or the
// database is absent or broken, there is no place and no error, because a sign-in must not depend on it.
package place

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"os"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/oschwald/maxminddb-golang/v2"

	"strongroom.internal/cluster/account"
)

// maxAccuracy, in km, is half of the way around the earth: more says nothing.
const maxAccuracy = 20_000

// assumedAccuracy, in km, is for databases that state none, such as DB-IP's. It is a guess: about a region.
const assumedAccuracy = 200

// maxSampledNetworks is how many networks Open looks at to find one with a place.
const maxSampledNetworks = 10_000

// Database is a database in memory. Its methods are safe for concurrent use. A nil Database knows no place.
type Database struct{ reader *maxminddb.Reader }

// Open reads a database; the empty path is none, and a nil Database. The file isn't mapped: if it were cut while the
// node reads it, the node would end.
func Open(path string) (*Database, error) {
	if path == "" {
		return nil, nil
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("reading the database of places: %w", err)
	}
	r, err := maxminddb.OpenBytes(b)
	if err != nil {
		return nil, fmt.Errorf("reading the database of places %s: %w", path, err)
	}
	tried := 0
	for network := range r.Networks() {
		if decodePlace(network) != (account.Place{}) {
			return &Database{r}, nil
		}
		if tried++; tried == maxSampledNetworks {
			break
		}
	}
	return nil, fmt.Errorf("the database of places %s (type %q) has neither city.names, country.names nor location: "+
		"use one with the layout of GeoIP2 City", path, r.Metadata.DatabaseType)
}

// record is what is read of an address's record.
type record struct {
	City struct {
		Names map[string]string `maxminddb:"names"`
	} `maxminddb:"city"`
	Country struct {
		Names map[string]string `maxminddb:"names"`
	} `maxminddb:"country"`
	Location struct {
		Latitude  *float64 `maxminddb:"latitude"`
		Longitude *float64 `maxminddb:"longitude"`
		Accuracy  uint32   `maxminddb:"accuracy_radius"`
	} `maxminddb:"location"`
}

// Locate looks an address up. The zero Place says that nothing is known.
func (d *Database) Locate(address netip.Addr) account.Place {
	if d == nil || !address.IsValid() {
		return account.Place{}
	}
	return decodePlace(d.reader.Lookup(address.Unmap()))
}

func decodePlace(result maxminddb.Result) account.Place {
	var r record
	if !result.Found() || result.Decode(&r) != nil {
		return account.Place{}
	}
	p := account.Place{Label: joinLabel(r.City.Names["en"], r.Country.Names["en"])}
	latitude, ok := roundCoordinate(r.Location.Latitude, 90)
	longitude, also := roundCoordinate(r.Location.Longitude, 180)
	if ok && also {
		p.Latitude, p.Longitude = latitude, longitude
		// Rounding alone is off by up to 8 km.
		p.Accuracy = uint16(min(max(cmp.Or(r.Location.Accuracy, assumedAccuracy), 10), maxAccuracy))
	}
	return p
}

// roundCoordinate rounds to a tenth of a degree, and returns hundredths. It reports false for a missing or invalid coordinate.
func roundCoordinate(degrees *float64, most float64) (int32, bool) {
	if degrees == nil || math.IsNaN(*degrees) || math.Abs(*degrees) > most {
		return 0, false
	}
	return int32(math.Round(*degrees*10)) * 10, true
}

// joinLabel joins the parts that aren't empty, removes unprintable characters, and cuts the result to its limit.
func joinLabel(parts ...string) string {
	var kept []string
	for _, p := range parts {
		p = strings.Map(func(r rune) rune {
			if unicode.IsControl(r) || r == utf8.RuneError {
				return -1
			}
			return r
		}, p)
		if p != "" {
			kept = append(kept, p)
		}
	}
	l := strings.Join(kept, ", ")
	for len(l) > account.MaxText {
		_, size := utf8.DecodeLastRuneInString(l)
		l = l[:len(l)-size]
	}
	return l
}
