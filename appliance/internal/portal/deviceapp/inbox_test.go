package deviceapp

import (
	"encoding/hex"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
)

var noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

// newAccount has one web app, and one open sign-in.
func newAccount() *wire.Account {
	return &wire.Account{
		Credentials: []wire.Credential{{
			ID: "app", Kind: wire.KindDevice, Name: "Phone", State: wire.StateActive, AddedAt: noon,
			Device: &wire.Device{Platform: wire.PlatformWeb, ShowsCodes: true},
		}},
		SignIns:  []wire.SignIn{{ID: "old", BegunAt: noon, Methods: []string{wire.MethodPush}}},
		Recovery: &wire.Recovery{ID: "recovery"},
	}
}

func TestInboxOfABarredDeviceHasOnlyItsState(t *testing.T) {
	for state, change := range map[string]func(*wire.Account){
		"suspended":         func(a *wire.Account) { a.Credentials[0].State = wire.StateSuspended },
		"lost":              func(a *wire.Account) { a.Credentials[0].State = wire.StateLost },
		"account-suspended": func(a *wire.Account) { a.SuspendedAt = noon },
		"keys-only":         func(a *wire.Account) { a.Protection.KeysOnly = true },
		"not-allowed":       func(a *wire.Account) { a.Credentials[0].Device.ShowsCodes = false },
	} {
		account := newAccount()
		change(account)
		if box := newInbox(account, &account.Credentials[0]); box.State != state || box.Requests != nil || box.Recovery != nil || box.Name != "" {
			t.Errorf("%s: the inbox is %+v", state, box)
		}
	}
	if newInbox(newAccount(), nil).Version != newInbox(nil, nil).Version {
		t.Error("a removed device learns whether its account exists")
	}
}

func TestInboxListsWhatADeviceCanAllowNewestFirst(t *testing.T) {
	account := newAccount()
	before := newInbox(account, &account.Credentials[0])
	account.SignIns = append(account.SignIns,
		wire.SignIn{ID: "passkey", BegunAt: noon.Add(time.Second), Methods: []string{wire.MethodPasskey}},
		wire.SignIn{
			ID: "radius", BegunAt: noon.Add(time.Minute), Methods: []string{wire.MethodPush},
			Purpose: wire.PurposeLegacy, Device: &wire.Device{Name: "vpn"},
		},
	)
	box := newInbox(account, &account.Credentials[0])
	if len(box.Requests) != 2 || box.Requests[0].Service != "vpn" || box.Requests[0].Browser != "" || box.Requests[1].ID != "old" {
		t.Errorf("the requests are %+v", box.Requests)
	}
	if box.Version == before.Version {
		t.Error("the version hasn't changed")
	}
}

func TestOnlyANewAndOnlyFactorMakesBackupCodes(t *testing.T) {
	for name, c := range map[string]struct {
		other wire.Credential
		age   time.Duration
		want  bool
	}{
		"alone":                {wire.Credential{Kind: wire.KindBrowser, State: wire.StateActive}, time.Minute, true},
		"with used-up codes":   {wire.Credential{Kind: wire.KindBackupCodes, State: wire.StateActive, CodesLeft: new(0)}, time.Minute, true},
		"too old":              {wire.Credential{}, time.Hour, false},
		"with codes":           {wire.Credential{Kind: wire.KindBackupCodes, State: wire.StateActive, CodesLeft: new(1)}, time.Minute, false},
		"with a phone":         {wire.Credential{Kind: wire.KindPhone, State: wire.StateActive}, time.Minute, false},
		"with a suspended key": {wire.Credential{Kind: wire.KindPasskey, State: wire.StateSuspended}, time.Minute, false},
		"with suspended codes": {wire.Credential{Kind: wire.KindBackupCodes, State: wire.StateSuspended, CodesLeft: new(9)}, time.Minute, false},
		"with an unused seed":  {wire.Credential{Kind: wire.KindAuthenticator, State: wire.StateActive, Unused: true}, time.Minute, true},
	} {
		account := newAccount()
		account.Credentials = append(account.Credentials, c.other)
		if got := mayMakeBackupCodes(account, &account.Credentials[0], noon.Add(c.age)); got != c.want {
			t.Errorf("%s: the device may make codes: %t", name, got)
		}
	}
}

// Apps that are installed keep signing these bytes until they have fetched a new release.
func TestSignedBytesOfACallNeverChange(t *testing.T) {
	call := signedCall{deviceName: deviceName{Account: "ann", ID: "d1"}, TimeMS: 1767225600123, Body: "{}"}
	want := strings.Join([]string{
		"0000001a", "7374726f6e67726f6f6d2f7765622d6170702d63616c6c2f7631", // strongroom/web-app-call/v1
		"00000003", "616e6e", // the account
		"00000002", "6431", // the device
		"00000005", "746f6b656e", // the call
		"00000008", "0000019b76daa87b", // the time
		"00000002", "7b7d", // the body
	}, "")
	if got := hex.EncodeToString(call.buildMessage("token")); got != want {
		t.Errorf("the message is %s", got)
	}
}
