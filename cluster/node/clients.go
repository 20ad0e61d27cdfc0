package node

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hiddeco/sshsig"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
)

// ErrUnknownClient: the cluster doesn't let a client in. The others wrap it, and say why.
var (
	ErrUnknownClient  = errors.New("the cluster does not let this client in")
	ErrSuspended      = fmt.Errorf("%w: it is suspended", ErrUnknownClient)
	ErrKeyEnded       = fmt.Errorf("%w: its key has expired or was replaced", ErrUnknownClient)
	ErrSessionTooLong = fmt.Errorf("%w: an operator's session is valid for too long; check the clock of their machine",
		ErrUnknownClient)
	ErrNoSigner = fmt.Errorf("no operator or officer has signed the session: %w", ErrUnknownClient)
	ErrRestored = fmt.Errorf("%w: its key may be newer than the backup that was restored", ErrUnknownClient)
)

// These come with an EndedError, and say what can be done about it.
var (
	ErrKeyRenewable = errors.New("the client's key has expired, but can still renew itself with " +
		"`strongroom client renew`")
	ErrAdmissionEnded = errors.New("the client's admission has expired; operators can extend it")
	ErrKeyReplaced    = errors.New("the client's key was replaced by a newer one, " +
		"so whoever still uses the old key may have stolen it")
	ErrSessionEnded = errors.New("the operator's session has expired")
)

// EndedError is ErrKeyEnded, with the time.
type EndedError struct{ At time.Time }

func (e EndedError) Error() string { return "it was valid until " + e.At.UTC().Format(time.RFC3339) }
func (EndedError) Unwrap() error   { return ErrKeyEnded }

// Identify returns the SPIFFE ID of the client that has shown a certificate in a TLS handshake. Only its key counts. An
// operator's certificate is a session: it has a key that was made for it, and the operator's signature of SessionText.
// replaced says that the client has a newer key, and should connect with it.
func (n *Node) Identify(leaf *x509.Certificate) (identity string, replaced bool, err error) {
	info, err := n.Cluster()
	if err != nil {
		return "", false, err
	}
	now, key := n.Time(), sha256.Sum256(leaf.RawSubjectPublicKeyInfo)
	identity, err = View(n, func(s machine.State) (string, error) {
		client, known, err := s.Client(key)
		if err != nil {
			return "", err
		}
		if known {
			replaced = client.Replaced
			return client.Identity, n.checkClientAllowed(s, &client, now)
		}
		members, err := s.Members()
		if err != nil {
			return "", err
		}
		for _, m := range members {
			if !m.Retired && sha256.Sum256(m.IdentityKey) == key {
				return SPIFFE(info.TrustDomain, Peer.String(), m.ID).String(), nil
			}
		}
		roster, found, err := s.Roster()
		switch {
		case err != nil:
			return "", err
		case len(leaf.URIs) == 1 && leaf.URIs[0].Scheme == sessionScheme:
			name, err := verifySessionSigner(&roster, leaf, key, now)
			if !errors.Is(err, ErrNoSigner) {
				return SPIFFE(info.TrustDomain, Operator.String(), name).String(), err
			}
			officers, err := allOfficers(s)
			if err == nil {
				name, err = verifySessionSigner(&officers, leaf, key, now)
			}
			return SPIFFE(info.TrustDomain, Officer.String(), name).String(), err
		case !found:
			return identityFromCertificate(leaf, info.Authority, n.Now())
		}
		if epoch, err := s.Epoch(); err != nil || epoch.Number > 0 {
			return "", cmp.Or(err, fmt.Errorf("unknown key sha256 %x: %w", key, ErrRestored))
		}
		return "", fmt.Errorf("unknown key sha256 %x: %w", key, ErrUnknownClient)
	})
	return identity, replaced, err
}

// checkClientAllowed returns an error if a known client is suspended, or its key has expired.
func (n *Node) checkClientAllowed(s machine.State, c *machine.Client, now account.Time) error {
	state, err := s.ClientState(c, now)
	switch {
	case err != nil:
		return err
	case state == machine.ClientSuspended:
		return fmt.Errorf("refusing the client %s, or its whole tenant: %w", c.Identity, ErrSuspended)
	case now < c.Ends:
		return nil
	}
	err = EndedError{Moment(c.Ends)}
	if why := expiryReasons[state]; why != nil {
		err = fmt.Errorf("%w: %w", why, err)
	}
	return fmt.Errorf("%s: %w", c.Identity, err)
}

var expiryReasons = map[machine.ClientState]error{
	machine.ClientRenewable: ErrKeyRenewable, machine.ClientAdmissionEnded: ErrAdmissionEnded, machine.ClientReplaced: ErrKeyReplaced,
}

// CatchUp repeats the renewals that a restore has lost, and returns the client's identity. They are given with the oldest first,
// and each has the new key of the one before it. They give nobody more than the key in the backup has: it signed the first, and it
// must still be able to renew itself. Anybody may ask, so nothing is proposed unless all signatures are right.
func (n *Node) CatchUp(ctx context.Context, lost []machine.RenewClient) (identity string, err error) {
	identity, err = View(n, func(s machine.State) (string, error) {
		for i := len(lost) - 1; i >= 0; i-- {
			c, known, err := s.Client(sha256.Sum256(lost[i].Old))
			if err != nil {
				return "", err
			}
			if !known {
				continue
			}
			lost = lost[i:]
			switch err := n.checkClientAllowed(s, &c, n.Time()); {
			case slices.ContainsFunc(lost, func(r machine.RenewClient) bool { return !r.Signed() }):
				return "", ErrRestored
			case c.Replaced:
				return "", fmt.Errorf("%s: %w: %w", c.Identity, ErrKeyReplaced, ErrKeyEnded)
			case !errors.Is(err, ErrKeyRenewable):
				return c.Identity, err
			}
			return c.Identity, nil
		}
		return "", ErrRestored
	})
	for i := 0; i < len(lost) && err == nil; i++ {
		_, err = n.CommitCluster(ctx, machine.Command{Actor: identity, RenewClient: &lost[i]})
	}
	return identity, err
}

// The signature of a session is in the name of its certificate, after the scheme, in base64.
const sessionScheme = "strongroom-session"

// SessionText is what an operator signs to ask questions over connections with a key that was made for that. It changes
// nothing: acts have signatures of their own.
func SessionText(key [sha256.Size]byte, until time.Time) string {
	session := machine.OperatorSession{Key: key, Until: account.Time(until.UnixMilli())}
	return session.Text()
}

// SessionSigner returns the SSH key that has signed a session, whoever has it. It is for a node that has no operators yet.
func SessionSigner(session *x509.Certificate, now time.Time) ([]byte, error) {
	if len(session.URIs) != 1 || session.URIs[0].Scheme != sessionScheme {
		return nil, ErrNoSigner
	}
	raw, err := base64.RawURLEncoding.DecodeString(session.URIs[0].Opaque)
	if err != nil {
		return nil, ErrNoSigner
	}
	signature, err := sshsig.ParseSignature(raw)
	if err != nil {
		return nil, ErrNoSigner
	}
	signer := machine.Roster{Operators: []machine.Operator{{Key: signature.PublicKey.Marshal()}}}
	if _, err := verifySessionSigner(&signer, session, sha256.Sum256(session.RawSubjectPublicKeyInfo), account.Time(now.UnixMilli())); err != nil {
		return nil, err
	}
	return signer.Operators[0].Key, nil
}

// verifySessionSigner returns the name of the operator who has signed a session.
func verifySessionSigner(
	r *machine.Roster, session *x509.Certificate, key [sha256.Size]byte, now account.Time,
) (string, error) {
	until := session.NotAfter
	switch left := until.Sub(Moment(now)); {
	case left > time.Duration(machine.MaxSessionLead)*time.Millisecond:
		return "", ErrSessionTooLong
	case left <= 0:
		return "", fmt.Errorf("%w: %w", ErrSessionEnded, EndedError{until})
	}
	raw, err := base64.RawURLEncoding.DecodeString(session.URIs[0].Opaque)
	i := slices.IndexFunc(r.Operators, func(o machine.Operator) bool {
		return err == nil && o.Signed(machine.SessionNamespace, SessionText(key, until), raw) == nil
	})
	if i < 0 {
		return "", ErrNoSigner
	}
	return r.Operators[i].Name, nil
}
