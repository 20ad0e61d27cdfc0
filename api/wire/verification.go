package wire

import "time"

// Outcomes of calls on an account.
const (
	Accepted       = "accepted"
	Done           = "done"
	Sent           = "sent"
	Wrong          = "wrong"
	Spent          = "spent"
	Expired        = "expired"
	Locked         = "locked"
	TooSoon        = "too_soon"
	Limit          = "limit"
	Ended          = "ended"
	Running        = "running"
	EvidenceNeeded = "evidence_needed"
)

// Methods by which a user proved who they are.
const (
	MethodPasskey         = "passkey"
	MethodOTP             = "otp"
	MethodPush            = "push"
	MethodPhone           = "phone"
	MethodBackupCode      = "backup_code"
	MethodBrowserToken    = "browser_token"
	MethodDeviceSignature = "device_signature"
	MethodAppPassword     = "app_password"
	MethodRecoveryKey     = "recovery_key"
)

// Answer is the response to a call on an account. Only the response to a Verification says "accepted".
type Answer struct {
	// The user may be let in, or stay signed in. Keep it in their session in place of the last one, check it for each
	// request, and send it as Step-Up.
	Permit Secret `json:"permit,omitzero"`
	// Store it with the user, in place of the last one.
	Mark string `json:"mark,omitzero"`
	// Keep it in a cookie that scripts can't read, and send it when this browser begins its next sign-in.
	Remembered Secret `json:"remembered,omitzero"`
	// accepted: the proof is right, and now spent in the whole cluster. done: the change is made. sent: the code is on
	// its way. wrong: the proof is not right, or the trust was revoked. spent, expired: the code is right, but was used
	// before or is too old; only with the policy tell_spent, otherwise wrong. locked, too_soon: nothing was compared;
	// retry_at says until when. limit: no more codes for this sign-in or phone. ended: the sign-in, recovery or code is
	// over. running: a recovery is under way and was not changed. evidence_needed: a
	// recovery has no evidence yet. waived: only for a request with waiver; no second factor is needed yet.
	// New values can be added: treat an unknown one as a refusal.
	Outcome string `json:"outcome" enum:"accepted,done,sent,wrong,spent,expired,locked,too_soon,limit,ended,running,evidence_needed,waived"`
	// The index of the entry in the audit log. Absent if nothing changed. Attempts on a locked account, and repetitions of a
	// rejected code, can share an entry.
	Entry int64 `json:"entry,omitzero" example:"4711"`
	// When to try again. Absent if waiting doesn't help.
	RetryAt time.Time `json:"retry_at,omitzero"`
	// An earlier request got this response: one with the same Idempotency-Key, or the first click of a double click. It
	// didn't count as an attempt.
	Replayed bool `json:"replayed,omitzero"`
	// The scheme that protects the account, weakest first. password: protection is off or pending, but the proof was checked
	// all the same. two_step: two-step verification is on, and the proof is a code that was sent to a phone, or the recovery
	// key. two_factor: two-factor protection is on, the account is keys only, or the proof is that of a device of the platform web.
	// Absent for an app password, so compare it with the values that you accept.
	Assurance string `json:"assurance,omitzero" enum:"password,two_step,two_factor"`
	// The authentication method. otp: a code that an app, a token or a device computed. push: the code that a device
	// got when it allowed the sign-in. phone: a code that was sent by text or voice. Only passkey resists phishing. New
	// values can be added.
	Method string `json:"method,omitzero" enum:"passkey,otp,push,phone,backup_code,browser_token,device_signature,app_password,recovery_key"`
	// The proof is right, but the account's name is no longer its user's. Reject the sign-in unless you have found the account
	// by the user's directory id.
	Renamed bool `json:"renamed,omitzero"`
	// The credential whose proof was accepted.
	Credential string  `json:"credential,omitzero" example:"c4tq7m2zyh5wn8kd"`
	Issued     *Issued `json:"issued,omitzero"`
	// If an accepted proof has finished a sign-in.
	Proof *Proof `json:"proof,omitzero"`
	// The session that has given a token.
	Session *Session `json:"session,omitzero"`
	// A C2SP tlog-proof of the entry. Absent if no checkpoint came in time: ask for it later.
	Receipt    string      `json:"receipt,omitzero"`
	Protection *Protection `json:"protection,omitzero"`
	// The account has lost this, because protection is off.
	Lost     []string  `json:"lost,omitzero" enum:"two_factor_assurance,code_required,permanence"`
	SignIn   *SignIn   `json:"sign_in,omitzero"`
	Recovery *Recovery `json:"recovery,omitzero"`
	// The phones to which a code can be sent.
	Phones []PhoneChoice `json:"phones,omitzero"`
	// The code for one device, sealed to its key: api/device/README.md has the format.
	SealedCode []byte `json:"sealed_code,omitzero"`
	// The number of the sealed code. The device needs it to open the code.
	CodeNumber uint32 `json:"code_number,omitzero"`
	// For password_and_code, if the code is right: the length of the password before the code, in bytes. Check the password
	// yourself before you let the user in.
	PasswordLength *int `json:"password_length,omitzero"`
}

// Verification asks: is this user really the owner of the account? Exactly one proof is present: code, passkey,
// password_and_code, signed, browser_token, app_password, backup_code, recovery_key, text_proof, ticket or waiver.
type Verification struct {
	// 6 to 8 digits, from any device, authenticator or phone of the account. Spaces and hyphens don't matter, and digits
	// can be full-width. With a sign_in that has its secret, send whatever the user has typed: a backup code works too,
	// and a typo is a wrong that doesn't count.
	Code Secret `json:"code,omitzero" maxLength:"1024" example:"392886"`
	// For older software with one field: a password with the code at its end. Only the code is checked, and the outcome is
	// done instead of accepted.
	PasswordAndCode Secret `json:"password_and_code,omitzero" maxLength:"1024" example:"correct horse392886"`
	// The result of navigator.credentials.get as JSON, with its bytes in base64url. Needs sign_in. See "The response" in webauthn.md.
	Passkey string `json:"passkey,omitzero" maxLength:"32768"`
	// A trusted device signed your challenge. Or, with sign_in, it asks for a password reset.
	Signed *Signed `json:"signed,omitzero"`
	// The token that a trusted browser has. Needs browser.
	BrowserToken Secret `json:"browser_token,omitzero" maxLength:"256"`
	// Your own id of the browser that shows the token.
	Browser Secret `json:"browser,omitzero" minLength:"16" maxLength:"128"`
	// 16 letters. Case, spaces and hyphens don't matter. Wrong ones don't lock the account, because programs repeat
	// old passwords.
	AppPassword Secret `json:"app_password,omitzero" maxLength:"128" example:"abcd-efgh-ijkm-npqr"`
	// One of the account's backup codes, or a code of its temporary pass. It can finish a sign-in. Case, spaces and hyphens don't matter.
	BackupCode Secret `json:"backup_code,omitzero" maxLength:"128" example:"7K2M-9QWD-X4TB-H3NE"`
	// The recovery key of two-step verification. Case, spaces and hyphens don't matter.
	RecoveryKey Secret `json:"recovery_key,omitzero" maxLength:"128"`
	// The new device received the text message itself, and signed that with the key in trust. Nothing has to be typed.
	TextProof *Signed `json:"text_proof,omitzero"`
	// The sign-in that this proof finishes.
	SignIn string `json:"sign_in,omitzero" minLength:"1" maxLength:"128" example:"mfzgk5dfon2gs3th"`
	// Remember this browser, so that its next sign-ins need no code. If that isn't possible, the answer lacks remembered.
	Remember bool `json:"remember,omitzero"`
	// Only the codes of this credential count.
	Credential string `json:"credential,omitzero" maxLength:"64"`
	// The device or browser of the sign-in becomes trusted in the same step. With passkey or backup_code, only a
	// browser can. If a browser can't be trusted after all, as with a temporary pass, the response omits issued.
	// A device needs the role frontend. A browser that a verifier has trusted counts only at verifiers.
	Trust *NewCredential `json:"trust,omitzero"`
	// For app_password: the service that the user opens.
	Service string `json:"service,omitzero" maxLength:"64" example:"imap"`
	// For app_password: the IP address of the program.
	Address string `json:"address,omitzero" maxLength:"64" example:"192.0.2.7"`
	// Answer with a proof that the attempt is in the audit log.
	Receipt bool `json:"receipt,omitzero"`
	// Spend a value of your own instead of checking a proof.
	Ticket *Ticket `json:"ticket,omitzero"`
	// Ask for the policy's enrol_until instead of checking a proof. Needs the header Access-Rules.
	Waiver *WaiverRequest `json:"waiver,omitzero"`
}

// Ticket is a value that your front-ends accept only once for an account, such as an authorisation code. The outcome is done
// the first time, and then spent or expired. It doesn't count towards the lockout.
type Ticket struct {
	// The value, or a hash of it. Nobody must be able to guess it.
	ID Secret `json:"id" minLength:"1" maxLength:"128"`
	// When you made the value; always the same for an id. The ticket expires after 70 minutes, or when the account has had 64
	// newer ones. It may be up to 2 minutes ahead.
	IssuedAt time.Time `json:"issued_at"`
	// Who shows the ticket, such as your id of a browser.
	Holder Secret `json:"holder,omitzero" maxLength:"128"`
	// Only reserve the ticket. From then on it is spent for everyone but this holder.
	Keep bool `json:"keep,omitzero"`
	// The ticket expires after 25 hours, or when the account has had 32 newer ones of this kind: for a session. Always the same
	// for an id.
	LongLived bool `json:"long_lived,omitzero"`
}

// Signed is a signature of a device. The front-end only carries it. api/device/README.md has the signed bytes.
type Signed struct {
	// The id of the device that signed. For text_proof: the id of the phone that got the text message.
	By string `json:"by" minLength:"1" maxLength:"64"`
	// ECDSA P-256 with SHA-256, ASN.1 DER.
	Signature []byte `json:"signature" maxLength:"128"`
	// The time that the device signed, in Unix milliseconds.
	TimeMS int64 `json:"time_ms,omitzero" minimum:"1" maximum:"253402300799999"`
	// 16 to 64 random bytes that you drew for this one request.
	Challenge []byte `json:"challenge,omitzero" maxLength:"88"`
	// For a password reset: whether the owner unlocked the device for it.
	LocalPresence string `json:"local_presence,omitzero" enum:"present,absent"`
}

// CodeRequest sends a code to a phone, or gives a device its sealed code again.
type CodeRequest struct {
	// The id of the phone. Absent for two-step verification: its first phone.
	Phone string `json:"phone,omitzero" maxLength:"64" example:"k2v5qhxn7ayd3wcr"`
	// Default: text.
	Channel string `json:"channel,omitzero" enum:"text,voice"`
	// The sign-in that the code is for.
	SignIn string `json:"sign_in,omitzero" maxLength:"128" example:"mfzgk5dfon2gs3th"`
	// The recovery that the code is for.
	Recovery string `json:"recovery,omitzero" maxLength:"64"`
	// The language in which the user has asked, as a BCP 47 tag. The gateway gets it.
	Language string `json:"language,omitzero" maxLength:"35" pattern:"^[A-Za-z0-9-]*$" example:"de"`
	// A device asks again for the code of a sign-in that it allowed.
	Signed *Signed `json:"signed,omitzero"`
}
