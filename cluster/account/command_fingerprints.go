package account

import "strongroom.internal/hsm/message"

// fingerprint is what a request is recognised by: the number of its kind, and a digest of what it is about and of what
// was typed or signed.
func (c *Command) fingerprint() (kind uint8, about uint64) {
	cmdKind := c.kind()
	kind, about = cmdKind.fingerprint()
	if signed, ok := cmdKind.(signedKind); ok && signed.signatureDigest() != 0 {
		about = digest(message.Uint64(about), message.Uint64(signed.signatureDigest()))
	}
	if len(c.CodeMAC) > 0 {
		about = digest(message.Uint64(about), string(c.CodeMAC))
	}
	return kind, c.Permit.addToFingerprint(about)
}

// isRetryOf reports whether the command is a retry of the remembered request. Earlier releases remembered requests
// without what was typed or signed, so those match with any code or signature.
func (c *Command) isRetryOf(request *Request) bool {
	kind, about := c.fingerprint()
	_, uncoded := c.kind().fingerprint()
	return kind == request.Operation && (about == request.Fingerprint || uncoded == request.Fingerprint)
}

// Repeats reports whether the command is a retry of a request that was already answered.
func (s *State) Repeats(cmd *Command) bool {
	request := s.findRequest(cmd.Request, cmd.Time)
	return request != nil && cmd.isRetryOf(request)
}

// A command has MACs of what was typed: CodeMAC, and the Repeat of a Verify or an Enter. The account remembers them, to recognise
// a retry and a repeated wrong code. They are under the pepper, which is key 0 here. For a plain code they are under a fingerprint
// key from feature level 5 on, which costs no call of the hardware: see TypedKey of hsm.Attempt.
//
// That key changes with the wrapping key. Apply takes only a command with the present one. So a node that uses a key has applied all
// commands with earlier keys, and can look for their MACs in the account.

// TypedKey returns the version of the key that MACs what the person typed, so that a repetition can be recognised. For
// input that is known to be only a one-time code, that is the command's FingerprintKey. For all other input, which may
// contain a password, it is 0: the pepper, a MAC key inside the node's HSM or TPM.
func (c *Command) TypedKey() uint32 {
	if c.isPlainCode() {
		return c.FingerprintKey
	}
	return 0
}

// isPlainCode reports whether the command's input is known to contain no password or other long-lived secret. That is
// so if it has only one-time codes, or a device's signature that proves that it received one.
func (c *Command) isPlainCode() bool {
	return c.Verify != nil || c.Resync != nil || c.Enter != nil && !c.Enter.Combined
}

// hasOutdatedKey reports whether the MACs by which a repeated code is recognised were made with a key that has been
// rotated since. The account may remember the same code under the new key, and would charge for it again.
func (c *Command) hasOutdatedKey(policy Policy) bool {
	hasMAC := len(c.CodeMAC) > 0 || c.Verify != nil && len(c.Verify.Repeat) > 0 || c.Enter != nil && len(c.Enter.Repeat) > 0
	return hasMAC && c.isPlainCode() && c.FingerprintKey != policy.FingerprintKey
}

// maxDerivedKeysOfRetry is how many key versions are tried to recognise a retried request after a key rotation. The
// last active version needn't be the one before the present one: operators can replace a version that some node still
// lacks.
const maxDerivedKeysOfRetry = 4

// KeysOfRetry lists the versions of the MAC key with which an earlier try of this request may have been recorded, the
// likeliest first. So a retry is recognised after a key rotation.
func (c *Command) KeysOfRetry() (keys []uint32) {
	for key := c.TypedKey(); key > 0 && len(keys) < maxDerivedKeysOfRetry; key-- {
		keys = append(keys, key)
	}
	return append(keys, 0)
}
