package directory

import (
	"errors"
	"fmt"
	"strings"

	"github.com/go-ldap/ldap/v3"

	"strongroom.internal/cluster/text"
)

// PasswordRejection names the reason why the directory doesn't take a new password. The portal has a text for each.
// The old one still counts.
type PasswordRejection string

func (r PasswordRejection) Error() string { return "the new password is rejected: " + string(r) }

const (
	rejectedSize     PasswordRejection = "size"
	rejectedShort    PasswordRejection = "short"
	rejectedSimple   PasswordRejection = "simple"
	rejectedReused   PasswordRejection = "reused"
	rejectedTooSoon  PasswordRejection = "too-soon"
	rejectedReadOnly PasswordRejection = "read-only"
	// Windows doesn't say which rule a password breaks.
	rejectedByRules PasswordRejection = "rules"
)

// rejectionsByPolicyError has the errors of the control in draft-behera-ldap-password-policy.
var rejectionsByPolicyError = map[int8]PasswordRejection{
	ldap.BeheraPasswordModNotAllowed:       rejectedReadOnly,
	ldap.BeheraMustSupplyOldPassword:       rejectedReadOnly,
	ldap.BeheraInsufficientPasswordQuality: rejectedSimple,
	ldap.BeheraPasswordTooShort:            rejectedShort,
	ldap.BeheraPasswordTooYoung:            rejectedTooSoon,
	ldap.BeheraPasswordInHistory:           rejectedReused,
}

// rejectionsBySambaText has parts of Samba's messages. At most one is in a message.
var rejectionsBySambaText = map[string]PasswordRejection{
	"password is too short":     rejectedShort,
	"complexity criteria":       rejectedSimple,
	"password was already used": rejectedReused,
	"password is too young":     rejectedTooSoon,
	"password can't be changed": rejectedReadOnly,
}

// The Win32 errors with which the messages of Active Directory begin.
const (
	windowsAccessDenied        = "00000005"
	windowsWrongPassword       = "00000056"
	windowsPasswordRestriction = "0000052D"
	windowsLockedOut           = "00000775"
)

// errWriteForbidden means that the bind lacks the right to write this password.
var errWriteForbidden = errors.New("the directory doesn't let the signed-in LDAP user write the password")

// errReadOnlyServer is the answer of a replica, or of a read-only domain controller.
var errReadOnlyServer = errors.New("the directory server is read-only, and can't change passwords: " +
	"urls needs a server that can be written to")

// readOnlyPattern matches the texts of an OpenLDAP server that takes no writes, and names no other server.
var readOnlyPattern = text.NewPattern(`^shadow context|operation restricted$`)

// explainPasswordError translates the answer to a write. It quotes nothing that the server said, because that can have the password.
func explainPasswordError(err error) error {
	if err == nil {
		return nil
	}
	answer, isAnswer := errors.AsType[*ldap.Error](err)
	if !isAnswer || answer.ResultCode >= ldap.ErrorNetwork {
		return fmt.Errorf("%w: %w", ErrPasswordUnconfirmed, stripServerText(err))
	}
	if rejection := findNamedRejection(answer); rejection != "" {
		return rejection
	}
	switch message := answer.Err.Error(); {
	case answer.ResultCode == ldap.LDAPResultReferral,
		answer.ResultCode == ldap.LDAPResultUnwillingToPerform && readOnlyPattern.MatchString(message):
		return errReadOnlyServer
	case strings.HasPrefix(message, windowsWrongPassword), strings.HasPrefix(message, windowsLockedOut):
		return ErrWrongPassword
	case strings.HasPrefix(message, windowsAccessDenied), answer.ResultCode == ldap.LDAPResultInsufficientAccessRights:
		return fmt.Errorf("%w: %w", errWriteForbidden, rejectedReadOnly)
	case strings.HasPrefix(message, windowsPasswordRestriction), answer.ResultCode == ldap.LDAPResultConstraintViolation:
		return rejectedByRules
	case answer.ResultCode == ldap.LDAPResultUnwillingToPerform: // trying again won't help
		return fmt.Errorf("%w, as OpenLDAP answers if bind_dn has no access to userPassword: %w",
			stripServerText(err), rejectedReadOnly)
	}
	return fmt.Errorf("writing a password: %w", stripServerText(err))
}

// findNamedRejection returns the rule that the server names; empty if it names none.
func findNamedRejection(answer *ldap.Error) PasswordRejection {
	const controlsIndex = 2 // in an LDAPMessage: RFC 4511, Section 4.1.1
	if answer.Packet != nil && len(answer.Packet.Children) > controlsIndex {
		for _, packet := range answer.Packet.Children[controlsIndex].Children {
			control, _ := ldap.DecodeControl(packet) // one that can't be read names nothing
			if policy, isPolicy := control.(*ldap.ControlBeheraPasswordPolicy); isPolicy {
				return rejectionsByPolicyError[policy.Error]
			}
		}
	}
	for text, rejection := range rejectionsBySambaText {
		if strings.Contains(answer.Err.Error(), text) {
			return rejection
		}
	}
	return ""
}
