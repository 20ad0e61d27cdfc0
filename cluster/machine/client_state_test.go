package machine

import (
	"crypto/sha256"
	"strings"
	"testing"

	"strongroom.internal/cluster/account"
)

// A key can renew itself exactly in the states that say so.
func TestAClientsStateSaysWhetherItCanRenew(t *testing.T) {
	const day = dayLength
	for _, x := range []struct {
		change func(*Client)
		now    account.Time
		want   ClientState
	}{
		{nil, 4 * day, ClientWorking},
		{nil, 4*day + 1, ClientRenewalOverdue},
		{nil, 7 * day, ClientRenewable},
		{nil, 37*day - 1, ClientRenewable},
		{nil, 37 * day, ClientExpired},
		{func(c *Client) { c.RenewUntil = 8 * day }, 8 * day, ClientAdmissionEnded},
		{func(c *Client) { c.RenewUntil = 7 * day }, 6 * day, ClientWorking},
		{func(c *Client) { c.Suspended = true }, 8 * day, ClientSuspended},
		{func(c *Client) { c.Identity = "spiffe://test/tenant/closed/frontend/web" }, 8 * day, ClientSuspended},
		{func(c *Client) { c.Replaced = true }, 8 * day, ClientReplaced},
		{func(c *Client) { c.Life, c.Ends = 100*day, 100*day }, 86 * day, ClientWorking},
		{func(c *Client) { c.Life, c.Ends = 100*day, 100*day }, 87 * day, ClientRenewalOverdue},
	} {
		old, next := newClientKeys(t), newClientKeys(t)
		c := Client{Identity: web, Key: sha256.Sum256(old.public), Ends: 7 * day, RenewUntil: 365 * day}
		if x.change != nil {
			x.change(&c)
		}
		m := newState()
		m[tenantPrefix+"closed"] = Encode(true)
		m.Set(clientKey(c.Key), Encode(c))
		if got, err := (State{m}).ClientState(&c, x.now); got != x.want || err != nil {
			t.Errorf("%+v at %d is %s, %v; want %s", c, x.now, got, err, x.want)
		}
		renewal := old.renewal(next, old, next)
		renewal.Time = x.now
		m.apply(t, renewal)
		got, renewed, err := State{m}.Client(sha256.Sum256(next.public))
		want := x.want == ClientWorking || x.want == ClientRenewalOverdue || x.want == ClientRenewable
		if err != nil || renewed != want || renewed && got.Ends != min(x.now+c.KeyLifetime(), c.RenewUntil) {
			t.Errorf("renewing a key that is %s: %+v, %v, %v", x.want, got, renewed, err)
		}
	}
}

func TestOneProposalExtendsManyClients(t *testing.T) {
	m, c := founded(t)
	old, next := newClientKeys(t), newClientKeys(t)
	working := Client{Identity: web, Key: sha256.Sum256(old.public), Ends: dayLength, RenewUntil: dayLength}
	ended, suspended := Client{Identity: web + "-2", Key: [32]byte{2}}, Client{Identity: web + "-3", Key: [32]byte{3}, Suspended: true}
	act := ExtendClients{Life: 100 * dayLength}
	for _, client := range []Client{working, ended, suspended} {
		m.Set(clientKey(client.Key), Encode(client))
		act.Clients = append(act.Clients, ClientTerm{client.Identity, 365 * dayLength})
	}
	p := m.propose(t, "one", Command{ExtendClients: &act})
	_, text, _ := strings.Cut(p.Text, "\nact: ")
	if want := `extend-client
client: "spiffe://test/tenant/acme/frontend/web"
renew until: 1970-01-02T00:00:00Z -> 1971-01-01T00:00:00Z
client: "spiffe://test/tenant/acme/frontend/web-2"
renew until: 1970-01-01T00:00:00Z -> 1971-01-01T00:00:00Z
client: "spiffe://test/tenant/acme/frontend/web-3"
renew until: 1970-01-01T00:00:00Z -> 1971-01-01T00:00:00Z
present key: SHA-256 03` + strings.Repeat("00", 31) + `, suspended
key lifetime: 100 days
expired keys: work again
`; text != want {
		t.Errorf("the text is\n%s", text)
	}
	m.approve(t, c, "alice", p)
	m.apply(t, old.renewal(next, old, next)) // which doesn't change the text
	if got := m.approve(t, c, "bob", p); got != account.Done {
		t.Fatalf("extending: %v", got)
	}
	for _, key := range [][32]byte{sha256.Sum256(next.public), ended.Key, suspended.Key} {
		got, _, err := State{m}.Client(key)
		if err != nil || got.Ends != 100*dayLength || got.RenewUntil != 365*dayLength || got.Suspended != (key == suspended.Key) {
			t.Errorf("afterwards: %+v, %v", got, err)
		}
	}
	if got, _, _ := (State{m}).Client(working.Key); got.Ends > KeyOverlap {
		t.Errorf("the replaced key works again: %+v", got)
	}

	// Any other act about one of its clients ends it. Otherwise its signatures could undo a later suspension.
	p = m.propose(t, "two", Command{ExtendClients: &ExtendClients{Clients: act.Clients, Reopen: true}})
	m.approve(t, c, "alice", p)
	m.approve(t, c, "carol", m.propose(t, "three", Command{SuspendClient: &SuspendClient{Identity: suspended.Identity}}))
	if got := m.approve(t, c, "bob", p); got != account.Ended {
		t.Errorf("after a suspension: %v", got)
	}
}
