package deviceapp

import (
	"context"
	"net/http"
	"strconv"
	"time"
)

// timeHeader has the nodes' time in Unix milliseconds, or "unknown". The app computes codes for that time, so it must not
// be the portal's own, which may be wrong. Date wouldn't do, because proxies replace it.
const timeHeader = "Cluster-Time"

// readClusterTime returns the nodes' time. If that isn't known, it returns the portal's own.
func (app *App) readClusterTime(ctx context.Context) (now time.Time, isKnown bool) {
	offset, err := app.Cluster.ClockOffset(ctx)
	return time.Now().Add(offset), err == nil
}

// setTimeHeaders tells the app the nodes' time. An app that was installed long ago, and not updated, reads Date.
func (app *App) setTimeHeaders(ctx context.Context, header http.Header) {
	now, isKnown := app.readClusterTime(ctx)
	if !isKnown {
		header.Set(timeHeader, "unknown")
		header["Date"] = nil // otherwise net/http adds it
		return
	}

	header.Set(timeHeader, strconv.FormatInt(now.UnixMilli(), 10))
	header.Set("Date", now.UTC().Format(http.TimeFormat))
}

// checkSignedTime refuses a call that was signed too long ago, or too far ahead.
func (app *App) checkSignedTime(ctx context.Context, signedAt time.Time) error {
	now, isKnown := app.readClusterTime(ctx)
	switch {
	case now.Sub(signedAt).Abs() <= maxCallAge:
		return nil
	case isKnown:
		return errClock
	}
	return errUnavailable // the portal's own clock may be the wrong one
}
