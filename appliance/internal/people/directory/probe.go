package directory

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/go-ldap/ldap/v3"
)

// Observe has a function called after each question to a server. It must not block, or ask the directory. Call Observe
// before the first question.
func (d *Directory) Observe(observer func(ServerStatus)) { d.tracker.observer = observer }

// ExpectPasswords says that every sign-in of this connector checks a password, so Ready demands time for that. Call it
// before the first question.
func (d *Directory) ExpectPasswords() { d.cheapestSignIn = cheapestPasswordSignIn }

// Ready returns an error unless a server accepts bind_dn and its password, can search under base_dn, and is fast enough
// for this connector's cheapest sign-in.
func (d *Directory) Ready(ctx context.Context) error {
	var failures []error
	for _, index := range orderServers(d.tracker.snapshot(), time.Now()) {
		status := d.probeServer(ctx, index)
		err := status.Err
		if err == nil {
			err = d.tracker.snapshot()[index].speed.checkFits(d.cheapestSignIn)
		}
		if err == nil {
			return nil
		}

		failures = append(failures, fmt.Errorf("asking %s: %w", status.Address, err))
		if ctx.Err() != nil {
			break
		}
	}
	return errors.Join(failures...)
}

// KeepProbing probes each server until ctx ends. That is how questions leave a slow server, and return to one that has
// recovered.
func (d *Directory) KeepProbing(ctx context.Context) {
	var all sync.WaitGroup
	for index := range d.servers {
		all.Go(func() {
			d.tracker.keepProbing(ctx, index, func() { d.probeServer(ctx, index) })
		})
	}
	all.Wait()
}

// CheckServers probes every server. It also demands that the filter finds somebody, and that their state and groups can
// be read. A server that is too slow even for this connector's cheapest sign-in has failed.
func (d *Directory) CheckServers(ctx context.Context) []ServerStatus {
	statuses := make([]ServerStatus, len(d.servers))
	var all sync.WaitGroup
	for index := range d.servers {
		all.Go(func() { statuses[index] = d.checkServer(ctx, index) })
	}
	all.Wait()
	return statuses
}

func (d *Directory) checkServer(ctx context.Context, index int) ServerStatus {
	status := d.probeServer(ctx, index)
	if d.tracker.snapshot()[index].needsConfirmation() {
		status = d.probeServer(ctx, index)
	}
	if status.Err == nil {
		status.Err = d.tracker.snapshot()[index].speed.checkFits(d.cheapestSignIn)
	}
	if status.Err != nil {
		return status
	}

	began := time.Now()
	err := d.queryServer(ctx, d.servers[index], serverTimeout, d.readAnyPerson)
	status = d.tracker.recordQuestion(ctx, index, newResult(began, err))
	if status.Slowness != nil && errors.Is(status.Err, context.DeadlineExceeded) {
		status.Err = nil // the measured times say more than the timeout
	}
	return status
}

// readAnyPerson reads one user with their state and groups.
func (d *Directory) readAnyPerson(conn *ldap.Conn) error {
	found, err := conn.Search(&ldap.SearchRequest{
		BaseDN: d.config.BaseDN, Scope: ldap.ScopeWholeSubtree, Filter: d.config.filterForAnyName(), SizeLimit: 1,
		Attributes: slices.Concat(membershipAttributes, leaverAttributes),
	})
	switch {
	case found != nil && slices.ContainsFunc(found.Entries, d.config.hidesAccountState):
		return errHiddenState
	case found != nil && len(found.Entries) > 0:
		_, err := readEntry(conn, d.config.groupBase(), anyEntry, noAttributes)
		if err != nil && d.config.Kind != "" {
			return fmt.Errorf("searching for groups under %s (group_base_dn): %w", d.config.groupBase(), err)
		}
		_, err = d.newMembershipSearch(conn).findGroupsOf(found.Entries[0])
		return err
	case err != nil:
		return fmt.Errorf("searching under base_dn: %w", stripServerText(err))
	}
	return errors.New("the filter finds nobody under base_dn: check kind, filter and base_dn, and what bind_dn may read")
}

// probeServer times a server, and records the result.
func (d *Directory) probeServer(ctx context.Context, index int) ServerStatus {
	began := time.Now()
	measured, err := d.timeServer(ctx, d.servers[index])
	return d.tracker.recordProbe(ctx, index, newResult(began, err), measured)
}

// timeServer connects, binds as bind_dn, and searches for a name that nobody has. It binds as no user, because that
// could lock them out.
func (d *Directory) timeServer(ctx context.Context, s server) (timing, error) {
	ctx, cancel := context.WithTimeout(ctx, serverTimeout)
	defer cancel()
	c, err := d.connect(ctx, s)
	if err != nil {
		return timing{}, err
	}
	defer c.close()
	defer context.AfterFunc(ctx, func() { _ = c.socket.Close() })() // which ends the step that waits

	measured, began := c.opening, time.Now()
	_, err = d.searchOneEntry(c.conn, d.config.filterForName("strongroom-probe"), noAttributes)
	measured.search = time.Since(began)
	return measured, explainTimeout(ctx, err)
}
