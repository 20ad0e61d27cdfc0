package site

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"path"
	"regexp"
	"sync"
	"time"
)

// Clock is the node's clock. It runs with that of the machine, and a test can advance it.
//
// Connectors read the machine's clock. So whatever only the portal times doesn't expire by Advance: an
// authorisation code, and the limits on wrong passwords. A session does, because the cluster holds it.
type Clock struct {
	mu    sync.Mutex // guards jumps
	jumps []jump

	StepAll func(by time.Duration) // takes the place of jumps where all programs share a shifted clock
}

// jump is one call of Advance.
type jump struct {
	at time.Time // by the machine's clock
	by time.Duration
}

func (c *Clock) Now() time.Time { return c.convertMachineTime(time.Now()) }

func (c *Clock) Advance(by time.Duration) {
	if c.StepAll != nil {
		c.StepAll(by)
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.jumps = append(c.jumps, jump{at: time.Now(), by: by})
}

// SumAdvances returns how far the clock is ahead of the machine's.
func (c *Clock) SumAdvances() time.Duration {
	machineTime := time.Now()
	return c.convertMachineTime(machineTime).Sub(machineTime)
}

// convertMachineTime returns what the node's clock shows when that of the machine shows a time.
func (c *Clock) convertMachineTime(machineTime time.Time) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	nodeTime := machineTime
	for _, j := range c.jumps {
		if !j.at.After(machineTime) {
			nodeTime = nodeTime.Add(j.by)
		}
	}
	return nodeTime
}

var timeField = regexp.MustCompile(`"(\w+_at)":"([^"]+)"`)

// convertRequestTimes converts the times in connectors' requests to the node's clock. Otherwise, after an advance of an hour,
// the node would refuse each new ticket and invitation of the portal as expired.
func (c *Clock) convertRequestTimes(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		body = timeField.ReplaceAllFunc(body, c.convertTimeField)
		r.Body = io.NopCloser(bytes.NewReader(body))
		r.ContentLength = int64(len(body))
		if r.Method == http.MethodGet && path.Dir(r.URL.Path) == "/v1/accounts" {
			c.convertPasswordTimes(w, r, next)
		} else {
			next.ServeHTTP(w, r)
		}
	})
}

var passwordTimeField = regexp.MustCompile(`"(changed_after|password_reset_from)":"([^"]+)"`)

// convertPasswordTimes serves an account's times about passwords by the machine's clock, which the directory and the
// phone app have too.
func (c *Clock) convertPasswordTimes(w http.ResponseWriter, r *http.Request, next http.Handler) {
	answer := httptest.NewRecorder()
	next.ServeHTTP(answer, r)
	body := passwordTimeField.ReplaceAllFunc(answer.Body.Bytes(), func(field []byte) []byte {
		parts := passwordTimeField.FindSubmatch(field)
		nodeTime, _ := time.Parse(time.RFC3339Nano, string(parts[2]))
		return fmt.Appendf(nil, "%q:%q", parts[1], c.convertNodeTime(nodeTime).Format(time.RFC3339Nano))
	})

	maps.Copy(w.Header(), answer.Header())
	w.Header().Del("Content-Length")
	w.WriteHeader(answer.Code)
	_, _ = w.Write(body)
}

// convertNodeTime is the reverse of convertMachineTime.
func (c *Clock) convertNodeTime(at time.Time) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, j := range c.jumps {
		if at.After(j.at) {
			at = at.Add(-j.by)
		}
	}
	return at
}

func (c *Clock) convertTimeField(field []byte) []byte {
	parts := timeField.FindSubmatch(field)
	machineTime, err := time.Parse(time.RFC3339Nano, string(parts[2]))
	if err != nil {
		return field
	}
	return fmt.Appendf(nil, "%q:%q", parts[1], c.convertMachineTime(machineTime).Format(time.RFC3339Nano))
}

// Lifetimes and limits of the manual, with the default policy.
const (
	Day             = 24 * time.Hour
	SignInLife      = 10 * time.Minute
	SessionLife     = 30 * time.Minute
	InvitationLife  = 7 * Day
	UnconfirmedLife = 30 * Day
	ErasureWait     = 7 * Day
	TrustLife       = 30 * Day
	PasskeyWait     = 3 * Day
	MaxOpenSignIns  = 8
)
