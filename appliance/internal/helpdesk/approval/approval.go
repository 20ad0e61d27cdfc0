// Package approval lets officers decide a proposal with their passkeys, in a browser. It only converts: the nodes check each signature.
package approval

import (
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/sshpasskey"
)

// Errors of a Vote.
var (
	ErrNoPasskey    = errors.New("the policy lists no passkey of this officer that can sign now")
	ErrOtherPasskey = errors.New("the policy doesn't list this passkey for the officer")
)

// touchTimeout is how long the browser waits for the passkey.
const touchTimeout = 5 * time.Minute

// Vote is an officer's answer to a proposal, before they sign it.
type Vote struct {
	Proposal *wire.Proposal
	Officer  wire.Officer
	Approve  bool
}

// textToSign returns the namespace and the text.
func (v Vote) textToSign() (namespace, text string) {
	if v.Approve {
		return "strongroom-act-v1", v.Proposal.Text
	}
	return "strongroom-reject-v1", v.Proposal.RejectionText
}

// Options are for navigator.credentials.get.
func (v Vote) Options() (wire.PasskeyGet, error) {
	options := wire.PasskeyGet{
		Challenge: base64.RawURLEncoding.EncodeToString(sshpasskey.Challenge(v.textToSign())),
		Timeout:   touchTimeout.Milliseconds(), UserVerification: "required",
	}
	for _, passkey := range v.Officer.Passkeys {
		if key, ok := parseKey(passkey); ok {
			options.RPID, options.AllowCredentials = key.RPID, append(options.AllowCredentials, passkey.Descriptor)
		}
	}
	if options.RPID == "" {
		return wire.PasskeyGet{}, ErrNoPasskey
	}
	return options, nil
}

// Ballot turns the browser's answer to Options into the request that decides the proposal. The response is a PublicKeyCredential as JSON.
func (v Vote) Ballot(response string) (wire.Ballot, error) {
	r, err := wire.ParsePasskeyResponse(response)
	if err != nil {
		return wire.Ballot{}, fmt.Errorf("reading the passkey's response: %w", err)
	}
	id := base64.RawURLEncoding.EncodeToString(r.ID)
	i := slices.IndexFunc(v.Officer.Passkeys, func(k wire.OfficerPasskey) bool { return k.Descriptor.ID == id })
	if i < 0 {
		return wire.Ballot{}, ErrOtherPasskey
	}
	key, ok := parseKey(v.Officer.Passkeys[i])
	if !ok {
		return wire.Ballot{}, ErrOtherPasskey
	}
	namespace, _ := v.textToSign()
	assertion := sshpasskey.Assertion{ClientDataJSON: r.ClientDataJSON, AuthenticatorData: r.AuthenticatorData, Signature: r.Signature}
	signature, err := sshpasskey.NewSignature(key, namespace, assertion)
	if err != nil {
		return wire.Ballot{}, fmt.Errorf("reading the passkey's response: %w", err)
	}
	return wire.Ballot{Approve: v.Approve, Signature: sshpasskey.Armor(signature.Marshal())}, nil
}

func parseKey(passkey wire.OfficerPasskey) (sshpasskey.Key, bool) {
	encoded, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(passkey.SSHKey, sshpasskey.KeyType+" "))
	key, isPasskey := sshpasskey.ParseKey(encoded)
	return key, err == nil && isPasskey
}
