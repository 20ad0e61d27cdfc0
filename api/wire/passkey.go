package wire

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"time"
)

// PasskeyRequest asks for the options with which a browser uses or creates a passkey.
type PasskeyRequest struct {
	// 16 to 64 random bytes that you drew for this sign-in. The challenge covers them, so no earlier receipt fits it.
	// Leave it out if you call the agent: it then checks the challenge and the receipt for you.
	Random []byte `json:"random,omitzero" maxLength:"88"`
	// With the purpose change: the one change that the passkey's signature allows.
	Change *PasskeyChange `json:"change,omitzero"`
	// The token of an invitation. The sign-in begins only if the token works, and doesn't use it up.
	Invitation Secret `json:"invitation,omitzero" maxLength:"64"`
	// The origin of your page. Only a response from there counts, and the challenge covers it. Default: any that the
	// policy lists.
	Origin string `json:"origin,omitzero" maxLength:"128"`
}

// Actions of a PasskeyChange.
const (
	ActionAddPasskey       = "add_passkey"
	ActionRemoveCredential = "remove_credential"
	ActionKeysOnlyOn       = "keys_only_on"
	ActionKeysOnlyOff      = "keys_only_off"
	ActionDeleteAccount    = "delete_account"
	ActionDismissWarnings  = "dismiss_warnings"
)

// PasskeyChange is a change that the owner signs. Finish the sign-in, and name it in Step-Up when you send the change.
type PasskeyChange struct {
	// remove_credential also allows reporting the credential lost.
	Action string `json:"action" enum:"add_passkey,remove_credential,keys_only_on,keys_only_off,delete_account,dismiss_warnings"`
	// For remove_credential: its id. For keys_only_on: the ids of all passkeys of the account.
	Credentials []string `json:"credentials,omitzero" maxItems:"10"`
	// For add_passkey: the response of the new passkey, as in NewPasskey.
	Response string `json:"response,omitzero" maxLength:"32768"`
}

// PasskeyOptions are for the browser. Unless the agent has checked them, compute the challenge yourself, and reject
// options that have another one.
type PasskeyOptions struct {
	Tenant string `json:"tenant" example:"acme"`
	// The name under which the account is stored. Only the policy fold_names makes it differ from the one that you sent.
	Account string `json:"account" example:"u-1042"`
	// The cluster's part of the challenge. An account never has the same one twice.
	Serial string `json:"serial" example:"0b51a5f1d0d04c5c9c1d3b8f2a6e7c44"`
	// The tenant's policy requires passkeys: codes only finish sign-ins with the purpose change.
	Required bool `json:"required,omitzero"`
	// For PublicKeyCredential.parseRequestOptionsFromJSON. A name without a passkey gets decoy ids.
	Get PasskeyGet `json:"get"`
	// With the purpose change: for PublicKeyCredential.parseCreationOptionsFromJSON.
	Create *PasskeyCreate `json:"create,omitzero"`
}

// PasskeyGet is WebAuthn's PublicKeyCredentialRequestOptionsJSON. Its bytes are base64url.
type PasskeyGet struct {
	Challenge string `json:"challenge"`
	// In milliseconds.
	Timeout          int64               `json:"timeout"`
	RPID             string              `json:"rpId" example:"example.com"`
	AllowCredentials []PasskeyDescriptor `json:"allowCredentials"`
	UserVerification string              `json:"userVerification" enum:"required,preferred"`
}

// PasskeyCreate is WebAuthn's PublicKeyCredentialCreationOptionsJSON. Its bytes are base64url.
type PasskeyCreate struct {
	Challenge string `json:"challenge"`
	// In milliseconds.
	Timeout                int64               `json:"timeout"`
	RP                     PasskeyEntity       `json:"rp"`
	User                   PasskeyEntity       `json:"user"`
	PubKeyCredParams       []PasskeyAlgorithm  `json:"pubKeyCredParams"`
	ExcludeCredentials     []PasskeyDescriptor `json:"excludeCredentials"`
	AuthenticatorSelection PasskeySelection    `json:"authenticatorSelection"`
	Attestation            string              `json:"attestation" enum:"none"`
}

// PasskeyDescriptor names a passkey to the browser.
type PasskeyDescriptor struct {
	Type string `json:"type" enum:"public-key"`
	ID   string `json:"id"`
	// How the browser can reach the passkey, as it said when the passkey was created.
	Transports []string `json:"transports,omitzero" enum:"usb,nfc,ble,smart-card,hybrid,internal"`
}

// PasskeyEntity is the relying party or the user. You can replace the names with those that users know.
type PasskeyEntity struct {
	ID          string `json:"id"`
	Name        string `json:"name"`
	DisplayName string `json:"displayName,omitzero"`
}

// PasskeyAlgorithm is a signature algorithm that the cluster accepts.
type PasskeyAlgorithm struct {
	Type string `json:"type" enum:"public-key"`
	// The COSE identifier.
	Alg int `json:"alg" example:"-7"`
}

// PasskeySelection says what the new passkey should be able to do.
type PasskeySelection struct {
	ResidentKey      string `json:"residentKey" enum:"preferred,discouraged"`
	UserVerification string `json:"userVerification" enum:"required,preferred"`
}

// NewPasskey is a passkey that a browser has created.
type NewPasskey struct {
	// The sign-in whose options the browser got. It needn't be finished, and serves for one passkey.
	SignIn string `json:"sign_in" minLength:"1" maxLength:"128"`
	// The result of navigator.credentials.create as JSON, with its bytes in base64url. See "The response" in webauthn.md.
	Response string `json:"response" minLength:"1" maxLength:"32768"`
}

// Passkey describes a passkey.
type Passkey struct {
	// The relying party for which it was created. It works for no other.
	RPID      string `json:"rp_id" example:"example.com"`
	Algorithm string `json:"algorithm" enum:"ES256,Ed25519,RS256"`
	// It can be copied to other devices. Otherwise it is bound to one.
	Synced bool `json:"synced"`
	// The tenant's policy accepts it now.
	Usable bool `json:"usable"`
	// It was last used, or added, without a PIN or a fingerprint. With passkey_user_verification, it needs one.
	NoUserVerification bool `json:"no_user_verification,omitzero"`
	// The model that the authenticator claims to be, in hexadecimal. Nobody has checked it.
	AAGUID string `json:"aaguid,omitzero"`
	// Only for ES256: the passkey as an SSH public key, for an officer's entry in the policy.
	SSHKey string `json:"ssh_key,omitzero"`
	// A code has added it. Until this time, take it for a code wherever you demand a passkey. Absent: it doesn't wait.
	WaitsUntil time.Time `json:"waits_until,omitzero"`
}

// PasskeyPolicy is what a front-end has to know of the tenant's policy about passkeys.
type PasskeyPolicy struct {
	RPID string `json:"rp_id" example:"example.com"`
	// Passkeys work only on pages with one of these origins.
	Origins []string `json:"origins"`
	// Officers sign on these. There, passkeys also finish sign-ins with the purpose browser.
	OfficerOrigins []string `json:"officer_origins,omitzero"`
	// Codes only finish sign-ins with the purpose change.
	Required bool `json:"required,omitzero"`
	// A passkey must ask for a PIN or a fingerprint.
	UserVerification bool `json:"user_verification,omitzero"`
	// Passkeys that can be synced are rejected.
	DeviceBound bool `json:"device_bound,omitzero"`
	// Always true: a sign-in can name its origin.
	BindsOrigin bool `json:"binds_origin,omitzero"`
}

// PasskeyResponse has the decoded members of what a browser returns. Those that it doesn't have are empty.
type PasskeyResponse struct {
	ID, ClientDataJSON, AttestationObject, AuthenticatorData, Signature, UserHandle []byte
	// Transports are those of a new passkey.
	Transports []string
}

var errPasskeyResponse = errors.New("must be a PublicKeyCredential as JSON, with its bytes in base64url")

// ParsePasskeyResponse reads the JSON form of a PublicKeyCredential. It ignores other members, because browsers add some.
func ParsePasskeyResponse(text string) (r PasskeyResponse, err error) {
	var form struct {
		ID       string `json:"id"`
		RawID    string `json:"rawId"`
		Response struct {
			ClientDataJSON    string `json:"clientDataJSON"`
			AttestationObject string `json:"attestationObject"`
			AuthenticatorData string `json:"authenticatorData"`
			Signature         string `json:"signature"`
			UserHandle        string `json:"userHandle"`
			Transports        any    `json:"transports"` // only a hint, so one of another form is ignored
		} `json:"response"`
	}
	err = Unmarshal([]byte(text), &form)
	decode := func(s string) []byte {
		b, failed := base64.RawURLEncoding.DecodeString(strings.TrimRight(s, "="))
		err = cmp.Or(err, failed)
		return b
	}
	x := &form.Response
	r = PasskeyResponse{
		decode(cmp.Or(form.RawID, form.ID)), decode(x.ClientDataJSON), decode(x.AttestationObject), decode(x.AuthenticatorData),
		decode(x.Signature), decode(x.UserHandle), nil,
	}
	transports, _ := x.Transports.([]any)
	for _, transport := range transports {
		name, _ := transport.(string)
		r.Transports = append(r.Transports, name)
	}
	if err != nil || len(r.ClientDataJSON) == 0 {
		return PasskeyResponse{}, errPasskeyResponse
	}
	return r, nil
}

// Subject is what the challenge says about the change, after its action: the SHA-256 of a new passkey's attestation object in
// hexadecimal, or the sorted credentials with a space between them.
func (c *PasskeyChange) Subject() (string, error) {
	if slices.ContainsFunc(c.Credentials, func(id string) bool { return strings.Contains(id, " ") }) { // a node could show two keys as one
		return "", errors.New("the id of a credential has a space, which is not allowed")
	}
	if c.Action != ActionAddPasskey {
		return strings.Join(slices.Sorted(slices.Values(c.Credentials)), " "), nil
	}
	r, err := ParsePasskeyResponse(c.Response)
	sum := sha256.Sum256(r.AttestationObject)
	return hex.EncodeToString(sum[:]), err
}

// BareSignInID returns a sign-in's id as challenges, receipts, notices and lists have it. The client that began the
// sign-in can get a longer one, with a secret or the agent's notes after a dot.
func BareSignInID(id string) string {
	bare, _, _ := strings.Cut(id, ".")
	return bare
}

// PasskeyChallenge computes the challenge of a sign-in from the request that began it, and the id and the serial in the response.
// A browser doesn't show what a passkey signs. So compare it with the options: otherwise one node could have the user
// sign something else. testdata/passkey-challenge.json has examples.
func PasskeyChallenge(tenant, account, signIn string, begun *NewSignIn, serial string) (challenge []byte, err error) {
	if begun.Passkey == nil {
		return nil, errors.New("the sign-in was begun without the field passkey, so it has no passkey challenge")
	}
	var action, subject string
	if c := begun.Passkey.Change; c != nil {
		action = c.Action
		if subject, err = c.Subject(); err != nil {
			return nil, err
		}
	}

	defaultPurpose := PurposeDevice
	if begun.Mark != nil {
		defaultPurpose = PurposeBrowser
	}
	purpose := cmp.Or(begun.Purpose, defaultPurpose)

	parts := []string{
		"strongroom/passkey-challenge/v1", tenant, account, BareSignInID(signIn), purpose, action, subject,
		string(begun.Passkey.Random), serial,
	}
	if begun.Passkey.Origin != "" {
		parts = append(parts, begun.Passkey.Origin)
	}
	if session := begun.Session; session != nil {
		var kinds []string
		for _, use := range session.Uses {
			kinds = append(kinds, use.Kind)
		}
		parts = append(parts, "session", string(session.Key), strings.Join(kinds, " "))
	}
	sum := sha256.Sum256(joinWithLengths(parts...))
	return sum[:], nil
}
