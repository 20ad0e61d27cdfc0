//go:build e2e

package faults

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/backup"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/tests/long"
	"strongroom.internal/tests/rig"
)

// TestClusterHealsAfterANodeWasStolen follows the manual while codes are verified. Each attack works before, and fails afterwards.
func TestClusterHealsAfterANodeWasStolen(t *testing.T) {
	t.Parallel()
	kinds := []firmwaresim.Hardware{cmp.Or(firmwaresim.Hardware(os.Getenv(firmwaresim.HardwareVariable)), firmwaresim.SoftHSM)}
	if long.Run() {
		kinds = []firmwaresim.Hardware{firmwaresim.SoftHSM, firmwaresim.TPM}
	}
	for _, hardware := range kinds {
		t.Run(string(hardware), func(t *testing.T) {
			r := openOwnRack(t, firmwaresim.Config{Hardware: hardware})
			if hardware == firmwaresim.TPM {
				limitToAMD(t, r)
			}
			testTheft(t, r)
		})
	}
}

func testTheft(t *testing.T, r *rig.Rack) {
	x, desk, ctx := r.Tenant(t), r.Desk(t), t.Context()
	alice, cookie := x.Person(), secret(rand.Text())
	phone := alice.Device()
	trustBrowser(t, alice, phone, cookie)
	auditor := r.Auditor(t)
	load := busy(t, x, typist(x), typist(x))
	alice.Read(2) // the node has all of it
	thief := steal(t, r.Chassis[2], alice)
	frontend, operator := thief.divert(x.Frontend), thief.divert(r.Rack.Operator())

	rig.Check(t, errors.Join(frontend.Livez(ctx), operator.Livez(ctx)))
	expectAccepted(t, "the thief's token at first", alice.Verify(0, wire.Verification{Browser: cookie, BrowserToken: thief.signBrowserToken(0)}))
	if !thief.canComputeSentCode(phone) || !doesThiefsSignatureCount(t, r, thief) {
		t.Fatal("the thief can't use the stolen keys, so this test would prove nothing")
	}

	renewClients := func() {
		for _, c := range []firmwaresim.Credentials{x.Frontend, {Dir: r.Dir() + "/credentials/auditor-test"}} {
			_, err := r.RunAs(ctx, c, "", "client", "renew")
			rig.Check(t, err)
		}
		awaitTrouble(t, r, "client spiffe://", false)
	}
	said := desk.Follow("block:stolen-node-rotate")
	awaitTrouble(t, r, "frontend/web hasn't reported the new root", true)
	_, refusal := r.Operator.RetireKey(ctx, "authority", wire.Retirement{})
	if !strings.Contains(fmt.Sprint(refusal), "hasn't reported") {
		t.Errorf("ending the old root before the clients have the new one: %v", refusal)
	}
	awaitTrouble(t, r, "can sign for its gateway webhook", true)
	for _, destination := range []string{"frontend", "gateway"} {
		rig.Check(t, r.Approved(ctx)(r.Operator.PutWebhook(ctx, x.Name,
			destination, wire.Webhook{URL: "https://" + rig.FreeAddress(t)})))
	}
	awaitTrouble(t, r, "can sign for", false)
	renewClients()

	said += desk.Follow("block:stolen-node-retire")
	awaitTrouble(t, r, "frontend/web still trusts the old root", true)
	renewClients()

	list, err := r.RunAs(ctx, r.Rack.Operator(), "", "key", "list")
	rig.Check(t, err)
	if t.Log(list); !strings.Contains(said, `cut off unless it has the new root: "operator carol"`) {
		t.Errorf("operators sign without reading who is cut off:\n%s", said)
	}
	for _, row := range []string{"authority - 2 active 0d", "pepper - 1 old", "pepper - 2 active", "log n2 1 active", "can't be rotated"} {
		if !strings.Contains(strings.Join(strings.Fields(list), " "), row) {
			t.Errorf("the list of keys lacks %q", row)
		}
	}
	awaitTrouble(t, r, "old root is still trusted", false)
	awaitTrouble(t, r, "operator carol", true)

	for _, diverted := range []*client.Client{frontend, operator} { // both have run since before the theft
		rig.Eventually(t, func(ctx context.Context) error {
			if err := diverted.Livez(ctx); !errors.As(err, &x509.UnknownAuthorityError{}) {
				return fmt.Errorf("the thief still poses as a node: %w", err)
			}
			return nil
		})
	}
	if got := alice.Verify(0, wire.Verification{Browser: cookie, BrowserToken: thief.signBrowserToken(1)}); got.Outcome != wire.Wrong {
		t.Errorf("the thief's token for a trusted browser: %s", got.Outcome)
	}
	token := trustBrowser(t, alice, phone, cookie)
	expectAccepted(t, "a browser that is trusted again", alice.Verify(1, wire.Verification{Browser: cookie, BrowserToken: token}))
	if thief.canComputeSentCode(phone) {
		t.Error("the thief computes a code that was sent afterwards")
	}
	if doesThiefsSignatureCount(t, r, thief) {
		t.Error("the thief's signature counts for a later checkpoint")
	}
	if err := openBackup(t, thief, desk.Path("after-theft.backup")); !errors.Is(err, hsm.ErrNoKey) {
		t.Errorf("the thief opens a later backup: %v", err)
	}

	rig.Check(t, thief.openSeed(thief.account, phone.ID)) // which is what the thief keeps
	awaitTrouble(t, r, "3 of its credentials were on the stolen node", true)
	newPhone := alice.Device()
	checkOwnersAreAskedToReplace(t, x, alice, phone)
	alice.Proved(newPhone).Remove(0, phone.ID)
	awaitTrouble(t, r, "2 of its credentials were on the stolen node", true)
	expectAllAccepted(t, load)
	if err := thief.openSeed(readAccount(t, r.Chassis[0], alice), newPhone.ID); !errors.Is(err, hsm.ErrNoKey) {
		t.Errorf("the thief opens a new seed: %v", err)
	}
	for _, key := range readSealedKeys(t, r.Chassis[0], 2) {
		if err := thief.InstallClusterKeys(ctx, []hsm.SealedKey{key}); !errors.Is(err, hsm.ErrNoKey) {
			t.Errorf("the thief opens the new %s key: %v", key.Name, err)
		}
	}

	rig.Check(t, errors.Join(thief.Close(), r.Chassis[0].PowerOn(ctx), r.Renew(ctx, r.Chassis[2])))
	rig.Check(t, r.Up(rig.Deadline(t, 2*rig.Patience)))
	signIn := alice.Begin(0, rig.NewMac)
	expectAccepted(t, "a code at the new node", alice.Enter(2, newPhone.Allowed(0, signIn), signIn))
	_, err = auditor.GetLog(ctx)
	rig.Check(t, err)
}

// openOwnRack takes a short path, because the paths of sockets are limited.
func openOwnRack(t *testing.T, c firmwaresim.Config) *rig.Rack {
	t.Helper()
	var err error
	c.Dir, err = os.MkdirTemp("", "rack")
	rig.Check(t, err)
	t.Cleanup(func() { rig.Check(t, os.RemoveAll(c.Dir)) })
	return rig.Open(t, c)
}

// limitToAMD gives each TPM the seven persistent keys of AMD's.
func limitToAMD(t *testing.T, r *rig.Rack) {
	t.Helper()
	tokens := []firmwaresim.Token{r.Safe}
	for _, c := range r.Chassis {
		rig.Check(t, c.PowerOff())
		tokens = append(tokens, c.Token)
	}
	for _, token := range tokens {
		listener, err := net.Listen("unix", token.Dir()+"/amd.sock")
		rig.Check(t, err)
		t.Cleanup(func() { _ = listener.Close() })
		go swtpm.Chips["AMD"].Serve(listener, token.Dir()+"/tpm.sock")
		rig.Write(t, token.ConfigFile(), strings.Replace(readFile(t, token.ConfigFile()), "tpm.sock", "amd.sock", 1))
	}
	r.Heal(t)
	for _, token := range tokens {
		if !strings.Contains(readFile(t, token.ConfigFile()), "amd.sock") {
			t.Fatalf("%s doesn't name the chip with AMD's limits", token.ConfigFile())
		}
	}
}

// typist is a guest whose codes are all right: five a second, for tests that take long.
func typist(x *rig.Tenant) guest {
	p, code := hotp(x)
	counter, pace := -1, time.Tick(time.Second/5)
	return guest{p, func(string) string {
		<-pace
		counter++
		return code(counter)
	}}
}

func expectAccepted(t *testing.T, what string, a *wire.Answer) {
	t.Helper()
	if a.Outcome != wire.Accepted {
		t.Errorf("%s: %s", what, a.Outcome)
	}
}

func expectAllAccepted(t *testing.T, l *load) {
	t.Helper()
	l.await(len(l.answers) + 10)
	for _, a := range l.end() {
		expectAccepted(t, "a right code under load", &a.Answer)
	}
	t.Logf("%d right codes were sent meanwhile", len(l.all))
}

func trustBrowser(t *testing.T, p rig.Person, by rig.Device, cookie wire.Secret) (token wire.Secret) {
	t.Helper()
	signIn := p.Begin(0, wire.NewSignIn{Purpose: wire.PurposeBrowser})
	a := p.Verify(0, wire.Verification{SignIn: signIn.ID, Code: secret(by.Allowed(0, signIn)), Trust: &wire.NewCredential{Browser: cookie}})
	expectAccepted(t, "trusting a browser", a)
	return a.Issued.BrowserToken
}

// awaitTrouble waits until the status has a text, or no longer has it.
func awaitTrouble(t *testing.T, r *rig.Rack, text string, isWanted bool) {
	t.Helper()
	rig.Eventually(t, func(ctx context.Context) error {
		seen, err := r.Operator.GetCluster(ctx)
		if err == nil && isWanted != slices.ContainsFunc(seen.Troubles, func(x wire.Trouble) bool { return strings.Contains(x.Text, text) }) {
			err = fmt.Errorf("want %q: %t; the troubles are %+v", text, isWanted, seen.Troubles)
		}
		return err
	})
}

// doesThiefsSignatureCount puts the thief's signatures in the place of the second node's, in a new checkpoint.
func doesThiefsSignatureCount(t *testing.T, r *rig.Rack, x *thief) bool {
	t.Helper()
	head := r.Signed(t, 0, r.Head(t))
	checkpoint, err := r.Public(t.Context(), 0, head.Tree()+"/checkpoint")
	rig.Check(t, err)
	text, _, _ := strings.Cut(string(checkpoint), "\n\n")
	signed, err := audit.Sign(rand.Reader, text+"\n", audit.CosignerName(r.TrustDomain(), x.chassis.ID()), time.Now().Unix(), x.loadSigner(hsm.KeyLog))
	rig.Check(t, err)
	lines := slices.DeleteFunc(slices.Collect(strings.Lines(string(checkpoint))), func(line string) bool {
		return strings.Contains(line, audit.CosignerName(r.TrustDomain(), r.Chassis[1].ID()))
	})
	_, err = r.Policy(t).Open([]byte(strings.Join(lines, "") + strings.TrimSpace(signed.Cosigner) + "\n"))
	return err == nil
}

func openBackup(t *testing.T, x *thief, path string) (refusal error) {
	t.Helper()
	content, err := backup.Open(strings.NewReader(readFile(t, path)), func(about []byte) (key []byte, err error) {
		key, refusal = x.BackupKey(t.Context(), about)
		return key, refusal
	})
	if err == nil {
		_, err = io.Copy(io.Discard, content)
	}
	return errors.Join(refusal, err)
}
