//go:build !linux

package engine

import "time"

var sinceBoot = func() time.Duration { return time.Since(processStart) }
