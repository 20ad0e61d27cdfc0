package portal

import (
	"net/http"
	"sync"
	"time"
	_ "time/tzdata" // a container may have no zone files

	"strongroom.internal/cluster/text"
)

// zoneCookie has the browser's time zone, such as Europe/Zurich. The script of each page sets it.
const zoneCookie = "zone"

var (
	// zoneNamePattern gives each zone one spelling, which bounds loadedZones.
	zoneNamePattern = text.NewPattern(`^[A-Z][\w+-]{0,31}(/[A-Z][\w+-]{0,31}){0,2}$`)
	loadedZones     sync.Map // by name
)

// readZone returns the reader's time zone, or nil if it is unknown.
func (p *site) readZone(r *http.Request) *time.Location {
	name := p.readCookie(r, zoneCookie)
	if !zoneNamePattern.MatchString(name) {
		return nil
	}
	if zone, isLoaded := loadedZones.Load(name); isLoaded {
		return zone.(*time.Location)
	}

	zone, err := time.LoadLocation(name)
	if err != nil {
		return nil
	}
	loadedZones.Store(name, zone)
	return zone
}
