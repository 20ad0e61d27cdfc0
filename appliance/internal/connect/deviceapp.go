package connect

import "strongroom.internal/appliance/internal/portal/deviceapp"

// deviceAppSettings is the portal's table [device_app].
type deviceAppSettings struct {
	// The app keeps its key only behind a passkey, which asks for a face, a fingerprint or a PIN at each use. A browser whose passkeys
	// have no PRF can't be set up. Apps without a lock ask for one at their next start.
	RequireLock bool `toml:"require_lock"`
	// The map shows no borders of countries. They are drawn as the land is controlled, which some countries reject.
	HideBorders bool `toml:"hide_borders"`
}

func (s *deviceAppSettings) orDefault() deviceapp.Settings {
	if s == nil {
		return deviceapp.Settings{}
	}
	return deviceapp.Settings(*s)
}
