package term

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/appliance/internal/base/exit"
)

// Explain adds to an error what can be done about it.
func Explain(err error) string {
	if wrong, is := errors.AsType[x509.CertificateInvalidError](err); is && wrong.Reason == x509.Expired {
		return fmt.Sprintf("the node's certificate is valid from %s to %s, and the clock of this machine says %s\n  Nothing was done. "+
			"Check this clock. If it is right, read the node's log: a node renews its certificate by itself.",
			wrong.Cert.NotBefore.Format(time.RFC3339), wrong.Cert.NotAfter.Format(time.RFC3339), time.Now().UTC().Format(time.RFC3339))
	}
	return exit.Explain(err, Advice(err))
}

// Advice says what can be done about an error; empty if there is nothing to add.
func Advice(err error) string {
	var problem *client.Problem
	var unknownAuthority x509.UnknownAuthorityError
	switch {
	case exit.HasCode(err), exit.IsAboutModule(err):
		return exit.Advice(err)
	case errors.As(err, &unknownAuthority):
		return "The node belongs to a different cluster from the credentials. Or its authority was rotated: " +
			"then repeat the client's setup with a new code from `strongroom client code`, " +
			"or copy authority.pem from the data directory of a node."
	case errors.As(err, &x509.HostnameError{}):
		return "If the node has moved, `strongroom health --config FILE` there says why it has no new certificate: " +
			"nodes that have all moved need cluster.peers. Otherwise, call the node by a name in its certificate, " +
			"or add this name to api.names in its configuration."
	case isWrongPort(err):
		return "That port speaks another protocol. Use the port of the node's api.listen, 7300 by default: 7301 is only for nodes."
	case errors.Is(err, client.ErrUnknownOutcome):
		return "It may have been done. Repeat it with the same --idempotency-key, or first check whether it was. " +
			"A command without that flag, such as ceremony or backup make, can be run again."
	case errors.Is(err, client.ErrUnavailable):
		return "Nothing was done. `strongroom cluster status` shows which nodes are up; --nodes names others."
	case errors.As(err, &problem):
		return adviceForProblem(problem)
	}
	return exit.Advice(err)
}

// IsFailedHandshake reports whether a node has answered, and the cause of an error lies in the client's settings or clock.
func IsFailedHandshake(err error) bool {
	return errors.As(err, &x509.CertificateInvalidError{}) || errors.As(err, &x509.HostnameError{}) ||
		errors.As(err, &x509.UnknownAuthorityError{}) || isWrongPort(err)
}

// isWrongPort goes by the text, because crypto/tls has no type for an alert of the other side.
func isWrongPort(err error) bool {
	return errors.Is(err, client.ErrUnavailable) && strings.Contains(err.Error(), "tls: no application protocol")
}

func adviceForProblem(p *client.Problem) string {
	switch {
	case p.Named("policy") && strings.Contains(p.Detail, "keeper"):
		return "" // the detail says what to do
	case p.Named("policy"):
		return "An operator can change the policy: see `strongroom policy set --help`, and for the log `strongroom " +
			"log set-retention --help`."
	case p.Named("step-up") && (strings.Contains(p.Detail, "--propose") || strings.Contains(p.Detail, "passkey_required")):
		return "" // the detail says what to do
	case p.Named("step-up"):
		return "Run `strongroom sign-in begin ACCOUNT --purpose change`, finish that sign-in with a code, and give " +
			"its id with --step-up, whole, as that command has printed it. " +
			"On a keys-only account, only the owner can do it, with a passkey."
	case p.Named("name-differs-by-case"):
		return "`strongroom account list --login NAME` shows that account. " +
			"A second one would let its user get around their second factor by typing their name differently."
	case p.Named("not-approved"), p.Named("no-keys"), p.Named("invitation"), p.Named("no-officer"), strings.Contains(p.Title, "--tenant"):
		return "" // says itself what to do
	case p.Named("rules-ignored"):
		return `This command applies no access rules. Use the key of an exempt client: see "Exempt a client" in rules.md.`
	case p.Named("unknown-client"):
		return refusedKeyAdvice[p.Title]
	case p.Status == http.StatusForbidden:
		return "Front-ends manage accounts, auditors read the log, and operators run the cluster: " +
			"use the credentials of another role."
	}
	return ""
}

// refusedKeyAdvice has advice by the title of the problem unknown-client. The other titles say themselves what to do.
var refusedKeyAdvice = map[string]string{
	"The cluster doesn't know this client's key": "Operators have to admit it: see `strongroom client admit --help`. If it has worked " +
		`before, see "A client key was stolen" in incidents.md.`,
	"The cluster was restored from a backup, and doesn't know this client's key": "If the key is newer than the backup, run `strongroom " +
		"client renew`. If that is refused too, give the operators what `strongroom client public-key FOLDER` prints, for `strongroom client admit`.",
	"This client's key has ended": "Operators can run `strongroom client reopen`. Then renew the key every day: `strongroom client renew`.",
	"Operators have suspended this client, or its tenant": "Ask them why. `strongroom client reopen` or `strongroom " +
		"tenant reopen` lifts the suspension.",
	"This operator's session ends too late: the clock of their machine is ahead of the node's": "Correct the clock of this machine: " +
		"`timedatectl` shows whether it is synchronised.",
}
