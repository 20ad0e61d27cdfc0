package directory

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/go-ldap/ldap/v3"
)

// idleConnections are those that wait for the next question about a person. Each is bound as bind_dn. Without them, TLS and binds
// would take most of a sign-in's time.
type idleConnections struct {
	mu       sync.Mutex                   // guards byServer
	byServer map[server][]*keptConnection // the last one was used last
}

type keptConnection struct {
	connection
	usedAt time.Time
	expiry *time.Timer
}

const (
	maxIdleConnections = 32 // for each server
	// maxIdleTime is far below the times after which servers and firewalls forget a connection.
	maxIdleTime = 20 * time.Second
	// A connection that was idle for longer than probeAfter has to answer within probeTimeout, before it gets a question.
	probeAfter   = time.Second
	probeTimeout = 500 * time.Millisecond
)

// keptQuestion reports whether it has left the connection bound as bind_dn. Otherwise, the connection is closed.
type keptQuestion func(*ldap.Conn) (isBoundForSearch bool, err error)

// queryKeepingConnection is queryWithFailover for the questions of a sign-in. They must write nothing, because they may be repeated.
func (d *Directory) queryKeepingConnection(ctx context.Context, question keptQuestion) error {
	return d.tryServersInTurn(ctx, func(s server) error {
		if kept := d.idle.take(s); kept != nil && kept.isAlive(ctx) {
			ctx, cancel := context.WithTimeout(ctx, serverTimeout)
			defer cancel()
			if err := d.askAndKeep(ctx, s, kept, question); err == nil || RefusalOf(err) != "" || ctx.Err() != nil {
				return err
			}
		}
		ctx, cancel := context.WithTimeout(ctx, serverTimeout)
		defer cancel()
		c, err := d.connect(ctx, s)
		if err != nil {
			return err
		}
		return d.askAndKeep(ctx, s, &keptConnection{connection: c}, question)
	})
}

func (d *Directory) askAndKeep(ctx context.Context, s server, c *keptConnection, question keptQuestion) error {
	stop := context.AfterFunc(ctx, func() { _ = c.socket.Close() }) // which ends the step that waits
	isBoundForSearch, err := question(c.conn)
	hasAnswered := err == nil || RefusalOf(err) != ""
	if !stop() || !isBoundForSearch || !hasAnswered || !d.idle.put(s, c) {
		c.close()
	}
	return explainTimeout(ctx, err)
}

// isAlive closes a connection that doesn't answer.
func (c *keptConnection) isAlive(ctx context.Context) bool {
	if time.Since(c.usedAt) < probeAfter {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { _ = c.socket.Close() })
	if _, err := readEntry(c.conn, "", anyEntry, noAttributes); !stop() || err != nil {
		c.close()
		return false
	}
	return true
}

// take returns nil if the server has no idle connection.
func (idle *idleConnections) take(s server) *keptConnection {
	idle.mu.Lock()
	defer idle.mu.Unlock()
	list := idle.byServer[s]
	if len(list) == 0 {
		return nil
	}
	c := list[len(list)-1]
	idle.byServer[s] = list[:len(list)-1]
	c.expiry.Stop()
	return c
}

// put is false if there is no room.
func (idle *idleConnections) put(s server, c *keptConnection) bool {
	idle.mu.Lock()
	defer idle.mu.Unlock()
	if len(idle.byServer[s]) >= maxIdleConnections {
		return false
	}
	c.usedAt = time.Now()
	c.expiry = time.AfterFunc(maxIdleTime, func() {
		if idle.remove(s, c) {
			c.close()
		}
	})
	idle.byServer[s] = append(idle.byServer[s], c)
	return true
}

// remove is false if somebody has taken the connection.
func (idle *idleConnections) remove(s server, c *keptConnection) bool {
	idle.mu.Lock()
	defer idle.mu.Unlock()
	i := slices.Index(idle.byServer[s], c)
	if i >= 0 {
		idle.byServer[s] = slices.Delete(idle.byServer[s], i, i+1)
	}
	return i >= 0
}
