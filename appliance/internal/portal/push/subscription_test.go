package push

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"strongroom.internal/tests/rig"
)

// exampleSubscription has the keys of RFC 8291's example.
func exampleSubscription(endpoint string) Subscription {
	return Subscription{
		Endpoint: endpoint,
		P256DH:   "BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4",
		Auth:     "BTBZMqHH6r4Tts7J_aSIgg",
	}
}

func newTestSender(t testing.TB, c Config) *Sender {
	t.Helper()
	var err error
	if c.Key == nil {
		c.Key, err = EnsureKeyFile(filepath.Join(t.TempDir(), "push.pem"))
		rig.Check(t, err)
	}
	c.Subject = "https://2fa.acme.example"
	sender, err := NewSender(c)
	rig.Check(t, err)
	t.Cleanup(sender.Close)
	return sender
}

func TestSealTakesOnlyEndpointsOnListedHosts(t *testing.T) {
	unlisted := rig.StartPushService(t)
	sender := newTestSender(t, Config{Hosts: DefaultHosts, PrivateHosts: []string{"Push.acme.example:8443"}})
	for endpoint, isTaken := range map[string]bool{
		"https://web.push.apple.com/QGuQyavXutnMH":                 true,
		"https://fcm.googleapis.com/fcm/send/abc:APA91":            true,
		"https://FCM.googleapis.com:443/wp/abc":                    true,
		"https://jmt17.google.com/fcm/send/abc":                    true,
		"https://updates.push.services.mozilla.com/wpush/v2/gAAAA": true,
		"https://wns2-par02p.notify.windows.com/w/?token=BQYA%2b":  true,
		"https://push.acme.example:8443/up":                        true,

		unlisted.NewEndpoint(sender.PublicKey()):                  false,
		"":                                                        false,
		"http://fcm.googleapis.com/wp/abc":                        false,
		"https://fcm.googleapis.com:8443/wp/abc":                  false,
		"https://push.acme.example/up":                            false,
		"https://push.apple.com/abc":                              false,
		"https://webpush.apple.com/abc":                           false,
		"https://.push.apple.com/abc":                             false,
		"https://fcm.googleapis.com.acme.example/abc":             false,
		"https://fcm.googleapis.com@acme.example/abc":             false,
		"https://ann@fcm.googleapis.com/abc":                      false,
		"https://acme.example/.push.apple.com":                    false,
		"https://acme.example#.push.apple.com":                    false,
		"https://[::1%25.push.apple.com]/abc":                     false,
		"https://fcm.googleapis.com/" + strings.Repeat("a", 2048): false,
	} {
		_, err := sender.Seal("ann", "phone", exampleSubscription(endpoint))
		if (err == nil) != isTaken {
			t.Errorf("%.80s: %v", endpoint, err)
		}
	}
	if _, err := sender.Seal("ann", "phone", exampleSubscription("https://acme.example/secret-path")); !errors.Is(err, ErrHostNotListed) ||
		strings.Contains(err.Error(), "secret-path") {
		t.Errorf("the refusal of a host is %v", err)
	}
	if n := unlisted.Connections(); n != 0 {
		t.Errorf("a host that isn't listed has had %d connections", n)
	}
}

func TestSealRefusesKeysThatCannotWork(t *testing.T) {
	sender := newTestSender(t, Config{Hosts: DefaultHosts})
	for name, damage := range map[string]func(*Subscription){
		"no key":        func(s *Subscription) { s.P256DH = "" },
		"off the curve": func(s *Subscription) { s.P256DH = strings.Replace(s.P256DH, "BCVx", "BCVy", 1) },
		"short secret":  func(s *Subscription) { s.Auth = s.Auth[:20] },
	} {
		subscription := exampleSubscription("https://fcm.googleapis.com/wp/abc")
		damage(&subscription)
		if _, err := sender.Seal("ann", "phone", subscription); err == nil {
			t.Errorf("%s: it is taken", name)
		}
	}
}

func TestSealedSubscriptionOpensOnlyForItsDeviceAndKey(t *testing.T) {
	sender := newTestSender(t, Config{Hosts: DefaultHosts})
	want := exampleSubscription("https://fcm.googleapis.com/" + strings.Repeat("a", maxEndpoint-27))
	sealed, err := sender.Seal("ann", "phone", want)
	rig.Check(t, err)
	if len(sealed) > 4<<10 {
		t.Errorf("the longest subscription has %d bytes", len(sealed))
	}
	if got, err := sender.unseal("ann", "phone", sealed); err != nil || got != want {
		t.Errorf("it doesn't open as it was sealed: %v", err)
	}
	if again, _ := sender.Seal("ann", "phone", want); again != sealed {
		t.Error("the same subscription is sealed to another value")
	}
	_, otherAccount := sender.unseal("bob", "phone", sealed)
	_, otherDevice := sender.unseal("ann", "tablet", sealed)
	_, otherKey := newTestSender(t, Config{Hosts: DefaultHosts}).unseal("ann", "phone", sealed)
	if otherAccount == nil || otherDevice == nil || otherKey == nil {
		t.Errorf("another account: %v; another device: %v; another key: %v", otherAccount, otherDevice, otherKey)
	}
}

// The cluster keeps sealed subscriptions, so later releases have to open this one.
func TestSealedSubscriptionKeepsItsFormat(t *testing.T) {
	private, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), []byte("a key of thirty-two bytes, fixed"))
	rig.Check(t, err)
	sealed, err := newTestSender(t, Config{Key: &Key{private}, Hosts: DefaultHosts}).Seal("ann", "phone", exampleSubscription("https://fcm.googleapis.com/wp/abc"))
	rig.Check(t, err)
	const want = "ZVXYH2BxutogAade6aIwS66gy_EZRcxY_MF0FOh_RMfJE5JM2Kl5DFQM0i5YkvSYizzwi2mSjydAsSvxd9wG7z7T5gi2vPRytBP5a4z3AaLmvB_" +
		"kdZximiqKL0UZl_yr-ZewPBz65ejBJe7JhVHSSQlZeHpH4K5KtG6Um418UWEH4QPr4qsRKOf02AzXKzGhzIKA0GkxYevN5A"
	if sealed != want {
		t.Errorf("got  %s\nwant %s", sealed, want)
	}
}

func TestSubscriptionIsReadAsBrowsersWriteItAndNeverPrinted(t *testing.T) {
	var got Subscription
	rig.Check(t, json.Unmarshal([]byte(`{"endpoint":"https://e","expirationTime":null,"keys":{"p256dh":"k","auth":"a"}}`), &got))
	if got != (Subscription{Endpoint: "https://e", P256DH: "k", Auth: "a"}) {
		t.Error("a field is lost")
	}
	if printed := fmt.Sprintf("%v %+v %#v", got, got, got); strings.Contains(printed, "https") {
		t.Errorf("it prints as %s", printed)
	}
}

func TestHostsOfTheConfigurationAreChecked(t *testing.T) {
	for _, c := range []Config{
		{},
		{Hosts: []string{"*"}},
		{Hosts: []string{"*.com"}},
		{Hosts: []string{"https://fcm.googleapis.com"}},
		{Hosts: []string{"push.acme.example:8443"}},
		{Hosts: []string{"192.0.2.1"}},
		{PrivateHosts: []string{"*.acme.example"}},
		{PrivateHosts: []string{"push.acme.example:0"}},
	} {
		if len(c.Problems()) == 0 {
			t.Errorf("%q and %q are taken", c.Hosts, c.PrivateHosts)
		}
	}
}

func TestOnlyPublicAddressesCountAsPublic(t *testing.T) {
	for address, want := range map[string]bool{
		"192.0.2.1": true, "2001:db8::1": true,
		"127.0.0.1": false, "::1": false, "::ffff:10.0.0.1": false, "192.168.1.1": false, "169.254.0.1": false, "100.64.0.1": false,
		"0.1.2.3": false, "fd00::1": false, "fe80::1": false, "224.0.0.1": false,
	} {
		if got := isPublicAddress(netip.MustParseAddr(address)); got != want {
			t.Errorf("%s: %t", address, got)
		}
	}
}

func TestKeyFileIsKeptAndMustBePrivate(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "push.pem")
	first, err := EnsureKeyFile(path)
	rig.Check(t, err)
	if second, err := EnsureKeyFile(path); err != nil || second.Public() != first.Public() {
		t.Errorf("a second call changes the key: %v", err)
	}
	rig.Check(t, os.Chmod(path, 0o644))
	if _, err := EnsureKeyFile(path); err == nil || !strings.Contains(err.Error(), "chmod 600") {
		t.Errorf("a file that others can read: %v", err)
	}
	rig.Shell(t, dir, `umask 077
		openssl ecparam -name prime256v1 -genkey -out openssl.pem
		openssl ecparam -name secp384r1 -genkey -out other-curve.pem`)
	if _, err := ReadKeyFile(filepath.Join(dir, "openssl.pem")); err != nil {
		t.Errorf("OpenSSL's key: %v", err)
	}
	if _, err := EnsureKeyFile(filepath.Join(dir, "other-curve.pem")); err == nil {
		t.Error("a key of another curve is taken, or replaced")
	}
}

func FuzzSeal(f *testing.F) {
	sender := newTestSender(f, Config{Hosts: DefaultHosts})
	seed, _ := json.Marshal(exampleSubscription("https://web.push.apple.com/abc"))
	f.Add(seed)
	f.Fuzz(func(t *testing.T, text []byte) {
		_, _ = sender.unseal("ann", "phone", string(text))
		var subscription Subscription
		if json.Unmarshal(text, &subscription) != nil {
			return
		}
		if sealed, err := sender.Seal("ann", "phone", subscription); err == nil {
			if opened, err := sender.unseal("ann", "phone", sealed); err != nil || opened.Endpoint != subscription.Endpoint {
				t.Errorf("%s doesn't come back: %v", text, err)
			}
		}
	})
}
