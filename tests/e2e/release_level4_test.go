//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/clustertest/passkeytest"
	"strongroom.internal/tests/rig"
)

// keptLevel4 is what people have kept of the credentials that feature level 4 brought.
type keptLevel4 struct {
	KeysOnly              string // an account with the passkeys of fixtureKeys
	KeysOnlyCode          string // the seed of its app, in base32, with HOTP
	Backup                string // an account
	UsedBackup, NewBackup string // two of its backup codes
}

const fixtureRPID, fixtureOrigin = "example.com", "https://example.com"

// fixtureKeys are a passkey of each algorithm, as they are after so many signatures.
func fixtureKeys(counter uint32) (keys []*passkeytest.Key) {
	for _, algorithm := range []int{passkeytest.ES256, passkeytest.Ed25519, passkeytest.RS256} {
		k := passkeytest.New(algorithm, fmt.Sprint("fixture", algorithm))
		k.Counter = counter
		keys = append(keys, k)
	}
	return keys
}

// signWith has a passkey finish a sign-in, and returns that.
func signWith(ctx context.Context, t *testing.T, c *client.Client, account string, k *passkeytest.Key, begin wire.NewSignIn) string {
	t.Helper()
	passkeys := &client.Passkeys{Client: c}
	_, attempt, err := passkeys.Begin(ctx, account, begin)
	rig.Check(t, err)
	a, err := passkeys.Verify(ctx, attempt, wire.Verification{Passkey: k.Get(fixtureRPID, fixtureOrigin, attempt.Challenge).JSON()})
	if err != nil || a.Outcome != wire.Accepted {
		t.Fatalf("a passkey: %+v, %v", a, err)
	}
	return attempt.SignIn
}

// enrolLevel4 makes an account with backup codes, of which one is used, and one that is keys only.
func enrolLevel4(t *testing.T, backup, keysOnly rig.Person) *keptLevel4 {
	t.Helper()
	codes := strings.Fields(backup.Proved(backup.Device()).Add(0, wire.NewCredential{BackupCodes: true}).Issued.BackupCodes.Reveal())
	k := &keptLevel4{
		KeysOnly: keysOnly.Account, KeysOnlyCode: "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ", Backup: backup.Account, UsedBackup: codes[0], NewBackup: codes[1],
	}
	if v := backup.Verify(0, wire.Verification{BackupCode: secret(k.UsedBackup)}); v.Outcome != wire.Accepted {
		t.Fatalf("a backup code: %+v", v)
	}
	ctx, c, keys := keysOnly.Context(), keysOnly.At(0), fixtureKeys(0)
	change, on := wire.NewSignIn{Purpose: wire.PurposeChange}, &wire.PasskeyChange{Action: wire.ActionKeysOnlyOn}
	for _, key := range keys {
		_, attempt, err := (&client.Passkeys{Client: c}).Begin(ctx, k.KeysOnly, change)
		rig.Check(t, err)
		made := &wire.NewPasskey{SignIn: attempt.SignIn, Response: key.Create(fixtureRPID, fixtureOrigin, attempt.Challenge).JSON()}
		on.Credentials = append(on.Credentials, keysOnly.Add(0, wire.NewCredential{Passkey: made}).Issued.Credential)
		keysOnly = keysOnly.StepUp(signWith(ctx, t, c, k.KeysOnly, key, change))
	}
	keysOnly.Add(0, wire.NewCredential{Authenticator: &wire.Authenticator{URI: secret("otpauth://hotp/a?counter=0&secret=" + k.KeysOnlyCode)}})
	change.Passkey = &wire.PasskeyRequest{Change: on}
	keysOnly.StepUp(signWith(ctx, t, c, k.KeysOnly, keys[0], change)).Protect(0, wire.ProtectionChange{KeysOnly: new(true)})
	return k
}

// checkPasskeys signs in with each passkey, whose counter has come so far.
func (o *oldCluster) checkPasskeys(counter uint32) {
	if o.Level4 == nil {
		return
	}
	for _, key := range fixtureKeys(counter) {
		signWith(o.ctx, o.t, o.web, o.Level4.KeysOnly, key, wire.NewSignIn{})
	}
}

func (o *oldCluster) checkLevel4() {
	if k := o.Level4; k != nil {
		o.checkPasskeys(100)
		o.verify("a code of a keys-only account", k.KeysOnly, wire.Verification{Code: secret(hotpCode(o.t, k.KeysOnlyCode, 0))}, wire.Wrong)
		o.verify("a used backup code", k.Backup, wire.Verification{BackupCode: secret(k.UsedBackup)}, wire.Wrong)
		o.verify("a backup code", k.Backup, wire.Verification{BackupCode: secret(k.NewBackup)}, wire.Accepted)
	}
}
