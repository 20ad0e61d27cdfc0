package server

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"errors"
	"net/http/httptrace"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/node"
)

// admitted makes the folder of a client, by default an auditor, and returns it with the identity that an auditor gets.
func (r *rig) admitted(t *testing.T, request wire.ClientRequest) (client.Folder, string) {
	t.Helper()
	folder := client.Folder(t.TempDir())
	public, err := folder.NewKey()
	request.PublicKey, request.Role = public, cmp.Or(request.Role, "auditor")
	if err = errors.Join(err, folder.Finish(request.Name, r.Identity.Authority)); err == nil {
		_, err = r.client(t, "operator/test").AdmitClient(t.Context(), request)
	}
	if err != nil {
		t.Fatal(err)
	}
	return folder, "spiffe://test/auditor/" + request.Name
}

func (r *rig) from(t *testing.T, folder client.Folder) *client.Client {
	t.Helper()
	config, err := folder.TLS()
	if err != nil {
		t.Fatal(err)
	}
	c, err := r.newClient(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// Three programs share a folder, as PAM's do, and all ask at once after three weeks off.
func TestTheFirstCallRenewsAnExpiredKey(t *testing.T) {
	r, wait := newPatientRig(t)
	folder, _ := r.admitted(t, wire.ClientRequest{Name: "was-off"})
	quarterly, _ := r.admitted(t, wire.ClientRequest{Name: "quarterly", KeyLifetimeSeconds: 100 * 86400})
	wait(21 * 24 * time.Hour)
	if _, err := r.from(t, quarterly).GetClients(t.Context()); err != nil {
		t.Errorf("a key of 100 days: %v", err)
	}
	_, err := r.from(t, folder).GetClients(t.Context())
	problem(t, err, "unknown-client")
	renewals := make(chan error, 9)
	var programs []*client.Client
	for range 3 {
		c := r.from(t, folder)
		folder.RenewWhenRefused(c, func(err error) { renewals <- err })
		programs = append(programs, c, c, c)
	}
	var calls sync.WaitGroup
	for _, c := range programs {
		calls.Go(func() {
			if _, err := c.GetClients(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
	calls.Wait()
	if len(renewals) != 1 {
		t.Errorf("%d renewals", len(renewals))
	}
}

// Another call has connected with the old key. No node has refused it yet, so its connection outlasts the renewal.
func TestRenewalAbandonsABusyConnection(t *testing.T) {
	r, wait := newPatientRig(t)
	folder, _ := r.admitted(t, wire.ClientRequest{Name: "busy"})
	wait(21 * 24 * time.Hour)
	c := r.from(t, folder)

	hasShownKey, isRenewed := make(chan struct{}), make(chan struct{})
	isBusy, release := make(chan struct{}), make(chan struct{})
	holdHandshake := sync.OnceFunc(func() { close(hasShownKey); <-isRenewed })
	holdRequest := sync.OnceFunc(func() { close(isBusy); <-release })
	trace := &httptrace.ClientTrace{
		TLSHandshakeDone: func(tls.ConnectionState, error) { holdHandshake() },
		GotConn:          func(httptrace.GotConnInfo) { holdRequest() },
	}

	renewals := 0
	folder.RenewWhenRefused(c, func(error) {
		if renewals++; renewals == 1 {
			close(isRenewed)
			<-isBusy
		}
	})
	var slowCall sync.WaitGroup
	slowCall.Go(func() { _, _ = c.GetClients(httptrace.WithClientTrace(t.Context(), trace)) })
	<-hasShownKey

	_, err := c.GetClients(t.Context())
	close(release)
	slowCall.Wait()
	if err != nil || renewals != 1 {
		t.Errorf("%d renewals, and then: %v", renewals, err)
	}
}

// The power fails after the cluster has taken the new key, and before the client has.
func TestAnInterruptedRenewalEndsWeeksLater(t *testing.T) {
	r, wait := newPatientRig(t)
	folder, _ := r.admitted(t, wire.ClientRequest{Name: "interrupted"})
	key := filepath.Join(string(folder), client.KeyFile)
	old, err := os.ReadFile(key)
	if err == nil {
		_, err = folder.Renew(t.Context(), r.from(t, folder))
	}
	if err = errors.Join(err, os.Rename(key, filepath.Join(string(folder), client.NextKeyFile)), os.WriteFile(key, old, 0o600)); err != nil {
		t.Fatal(err)
	}
	thief := client.Folder(t.TempDir())
	if err := errors.Join(os.WriteFile(filepath.Join(string(thief), client.KeyFile), old, 0o600), thief.Finish("copy", r.Identity.Authority)); err != nil {
		t.Fatal(err)
	}
	wait(21 * 24 * time.Hour)
	for range 2 {
		if _, err := thief.Renew(t.Context(), r.from(t, thief)); err == nil || !strings.Contains(err.Error(), "stolen") {
			t.Errorf("a copy of the replaced key: %v", err)
		}
	}
	if kept, err := os.ReadFile(filepath.Join(string(thief), client.KeyFile)); err != nil || !bytes.Equal(kept, old) {
		t.Errorf("a refused renewal has changed the key: %v", err)
	}
	if c, err := folder.Renew(t.Context(), r.from(t, folder)); err != nil || c.State != "working" {
		t.Errorf("the client: %+v, %v", c, err)
	}
}

func TestClientsAreReopenedAfterTheirAdmission(t *testing.T) {
	r, wait := newPatientRig(t)
	folder, ended := r.admitted(t, wire.ClientRequest{Name: "ended", LifetimeSeconds: 60})
	_, other := r.admitted(t, wire.ClientRequest{Name: "other"})
	wait(time.Hour)
	if _, err := folder.Renew(t.Context(), r.from(t, folder)); err == nil || !strings.Contains(err.Error(), "client extend") {
		t.Errorf("renewing after the admission: %v", err)
	}
	operator := r.client(t, "operator/test")
	for _, wrong := range []wire.Suspension{
		{Client: ended, Reopen: true},
		{Extend: &wire.Extension{Clients: []string{ended, ended}}},
		{Extend: &wire.Extension{Clients: []string{ended, "nobody"}}},
		{Extend: &wire.Extension{Clients: []string{ended}, KeyLifetimeSeconds: 3600}},
		{Extend: &wire.Extension{Clients: []string{ended}}, Client: other},
	} {
		_, err := operator.Suspend(t.Context(), wrong)
		problem(t, err, "invalid")
	}
	if _, err := operator.Suspend(t.Context(), wire.Suspension{Extend: &wire.Extension{Clients: []string{other, ended}}, Reopen: true}); err != nil {
		t.Fatal(err)
	}
	if _, err := r.from(t, folder).GetClients(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestAdmissionUntilSuspensionOutlastsTheLongestLifetime(t *testing.T) {
	var elapsed atomic.Int64
	r := newRigWith(t, func(c *node.Config) {
		c.Now = func() time.Time { return time.Now().Add(time.Duration(elapsed.Load())) }
	})
	const year = 365 * 86400
	admitted, first := r.admitted(t, wire.ClientRequest{Name: "first", KeyLifetimeSeconds: year, UntilSuspended: true})
	extended, second := r.admitted(t, wire.ClientRequest{Name: "second", KeyLifetimeSeconds: year})
	extend := func(extension wire.Extension) error {
		return errorOf(r.client(t, "operator/test").Suspend(t.Context(), wire.Suspension{Extend: &extension}))
	}

	problem(t, extend(wire.Extension{Clients: []string{second}, UntilSuspended: true, LifetimeSeconds: 60}), "invalid")
	err := errors.Join(
		extend(wire.Extension{Clients: []string{second}, UntilSuspended: true}),
		extend(wire.Extension{Clients: []string{first}}), // which shortens nothing
	)
	if err != nil {
		t.Fatal(err)
	}
	if outlook, err := r.Outlook(); err != nil || !outlook.AdmissionEnds.IsZero() || outlook.KeyEnds.IsZero() {
		t.Errorf("monitoring should see keys expire, and no admission: %+v, %v", outlook, err)
	}

	dated, _ := r.admitted(t, wire.ClientRequest{Name: "dated", KeyLifetimeSeconds: year})
	idle, _ := r.admitted(t, wire.ClientRequest{Name: "idle", UntilSuspended: true})
	for range 4 {
		elapsed.Add(int64(366 * 24 * time.Hour))
		for _, folder := range []client.Folder{admitted, extended} {
			c, err := folder.Renew(t.Context(), r.from(t, folder))
			if err != nil || c.State != "working" || !c.UntilSuspended || c.RenewUntil.Year() != 9999 {
				t.Fatalf("renewing: %+v, %v", c, err)
			}
		}
		for _, folder := range []client.Folder{dated, idle} {
			problem(t, errorOf(folder.Renew(t.Context(), r.from(t, folder))), "unknown-client")
		}
	}
}
