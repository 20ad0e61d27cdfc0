package machine

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hiddeco/sshsig"
	"golang.org/x/crypto/ssh"

	"strongroom.internal/cluster/account"
)

// Operator is a person who administers the cluster, or a tenant's officer. Their SSH key identifies them, and doesn't
// expire.
type Operator struct {
	Name string `cbor:"1,keyasint"`
	Key  []byte `cbor:"2,keyasint"` // as SSH writes it (RFC 4253, Section 6.6)

	// Only officers have these, from their entry in a policy. They have no encoding, so no roster of operators can have them.
	Account  string   `cbor:"-"`
	MoreKeys [][]byte `cbor:"-"`
}

// Roster lists the operators, and how many of them must approve a privileged operation.
type Roster struct {
	Operators []Operator `cbor:"1,keyasint"`
	Approvals int        `cbor:"2,keyasint"`
	// Number counts the changes. Every text that operators sign names it, so a change ends all open proposals.
	Number uint32 `cbor:"3,keyasint,omitempty"`
}

// MaxOperators bounds a roster.
const MaxOperators = 9

// levelTwoOfTwo is the feature level from which a change may leave two operators who must both approve.
const levelTwoOfTwo = 7

// NoSpareWarning is the warning for a cluster that has only two operators left, who must both approve.
const NoSpareWarning = "both operators must approve, so one lost key ends all changes and restores for good"

// HasNoSpare reports whether exactly two operators are left and both must approve, so that losing either key would
// block all approvals.
func (r *Roster) HasNoSpare() bool { return len(r.Operators) == 2 && r.Approvals == 2 }

// ValidateInUse is like Validate, but for an existing cluster. It also allows two operators who must both approve,
// because a departing operator must be removable without delay.
func (r *Roster) ValidateInUse() error {
	if r.HasNoSpare() {
		return r.validateOperators()
	}
	return r.Validate()
}

// Validate checks a new cluster's list of operators and its number of approvals. A single operator is allowed, for a
// lab. Any other cluster needs at least two approvals, and more operators than approvals, so that one lost key doesn't
// block all privileged operations.
func (r *Roster) Validate() error {
	count := len(r.Operators)
	if count == 1 && r.Approvals != 1 {
		return errors.New("one operator can only give one approval, so a cluster with one operator can't require more")
	}
	if count != 1 && (count < 3 || count > MaxOperators || r.Approvals < 2 || r.Approvals >= count) {
		return fmt.Errorf("%d operators and %d approvals: there must be 3 to %d operators, and at least 2 approvals "+
			"but fewer approvals than operators. A lab can instead have one operator and one approval",
			count, r.Approvals, MaxOperators)
	}
	return r.validateOperators()
}

func (r *Roster) validateOperators() error {
	for i, operator := range r.Operators {
		if !isValidOperatorName(operator.Name) {
			return fmt.Errorf("operator %q: the name must be 1 to 64 characters from a-z, 0-9, dot, hyphen and underscore",
				operator.Name)
		}
		if _, err := operator.parseKey(); err != nil {
			return fmt.Errorf("operator %s: %w", operator.Name, err)
		}
		if slices.ContainsFunc(r.Operators[:i], func(p Operator) bool {
			return p.Name == operator.Name || bytes.Equal(p.Key, operator.Key)
		}) {
			return fmt.Errorf("operator %s: the name or the key is there twice: each operator needs their own",
				operator.Name)
		}
	}
	return nil
}

func isValidOperatorName(s string) bool {
	for i := range len(s) {
		c := s[i]
		if letter := c >= 'a' && c <= 'z' || c >= '0' && c <= '9'; !letter && (i == 0 || c != '.' && c != '-' && c != '_') {
			return false
		}
	}
	return len(s) > 0 && len(s) <= 64
}

// parseKey parses the operator's SSH key, which must be Ed25519 or ECDSA P-256. RSA is refused, because its keys vary
// too much in strength.
func (o Operator) parseKey() (ssh.PublicKey, error) {
	key, err := ssh.ParsePublicKey(o.Key)
	if err != nil {
		return nil, fmt.Errorf("reading the SSH key: %w", err)
	}
	switch key.Type() {
	case ssh.KeyAlgoED25519, ssh.KeyAlgoECDSA256, ssh.KeyAlgoSKED25519, ssh.KeyAlgoSKECDSA256:
		return key, nil
	}
	return nil, fmt.Errorf("keys of type %s aren't supported: make one with ssh-keygen -t ed25519", key.Type())
}

// Fingerprint returns the fingerprint of the operator's key, as ssh-keygen -l prints it.
func (o Operator) Fingerprint() string {
	key, err := o.parseKey()
	if err != nil {
		return "unreadable"
	}
	return ssh.FingerprintSHA256(key)
}

// Operator returns the operator with this name, or nil if there is none.
func (r *Roster) Operator(name string) *Operator {
	i := slices.IndexFunc(r.Operators, func(o Operator) bool { return o.Name == name })
	if i < 0 {
		return nil
	}
	return &r.Operators[i]
}

// userPresentFlag is set in a FIDO key's signature if somebody has touched the key.
const userPresentFlag = 1

// Signed checks an operator's signature of a text: the one that ssh-keygen -Y sign makes, without its armour.
func (o Operator) Signed(namespace, text string, signature []byte) error {
	key, err := o.parseKey()
	if err != nil {
		return err
	}
	parsed, err := sshsig.ParseSignature(signature)
	if err != nil {
		return fmt.Errorf("reading the signature: %w", err)
	}
	if sk := key.Type() == ssh.KeyAlgoSKED25519 || key.Type() == ssh.KeyAlgoSKECDSA256; sk &&
		(len(parsed.Signature.Rest) == 0 || parsed.Signature.Rest[0]&userPresentFlag == 0) {
		return errors.New("the security key signed without being touched")
	}
	return sshsig.Verify(bytes.NewReader([]byte(text)), parsed, key, sshsig.HashSHA512, namespace)
}

// Roster reads the operators; found is false in a cluster that was founded before there were any.
func (s State) Roster() (roster Roster, found bool, err error) {
	return readRecord[Roster](s, rosterRecord)
}

// SetRoster replaces the operators or the number of approvals.
type SetRoster struct {
	Roster Roster `cbor:"1,keyasint"`
	// WarnsOfNoSpare puts the NoSpareWarning into the text. A roster without a spare is refused without it.
	WarnsOfNoSpare bool `cbor:"2,keyasint,omitempty"`
}

// NewSetRoster returns the act that makes these the operators.
func NewSetRoster(roster *Roster) *SetRoster {
	return &SetRoster{Roster: *roster, WarnsOfNoSpare: roster.HasNoSpare()}
}

func (q *SetRoster) textLines(state State) ([]string, error) {
	old, _, err := state.Roster()
	return append([]string{"act: set-operators"}, q.Lines(&old)...), err
}

// Lines describes how the new roster differs from old, for the text that operators sign.
func (q *SetRoster) Lines(old *Roster) (lines []string) {
	difference := func(what string, all, others []Operator) {
		for _, operator := range all {
			if !slices.ContainsFunc(others, func(p Operator) bool {
				return p.Name == operator.Name && bytes.Equal(p.Key, operator.Key)
			}) {
				lines = append(lines,
					fmt.Sprintf("%s: %s, key %s", what, quoteASCII(operator.Name), operator.Fingerprint()))
			}
		}
	}
	difference("add", q.Roster.Operators, old.Operators)
	difference("remove", old.Operators, q.Roster.Operators)
	if q.WarnsOfNoSpare {
		lines = append(lines, "warning: "+NoSpareWarning)
	}
	return append(lines,
		fmt.Sprintf("operators: %d -> %d", len(old.Operators), len(q.Roster.Operators)),
		fmt.Sprintf("approvals: %d -> %d", old.Approvals, q.Roster.Approvals))
}

func (q *SetRoster) decide(tx Tx, now account.Time) (decision, error) {
	result := decision{
		entryDraft: entryDraft{operation: "set-operators", detail: q.Roster.String()},
		outcome:    account.RefusedByPolicy,
	}
	old, _, err := State{tx}.Roster()
	if err != nil {
		return result, err
	}

	validate := q.Roster.Validate
	allowsTwo, err := State{tx}.AtLeast(levelTwoOfTwo)
	if allowsTwo && q.WarnsOfNoSpare {
		validate = q.Roster.ValidateInUse
	}
	// A cluster of several never becomes one person's, not even by mistake.
	if err != nil || validate() != nil || old.Approvals > 1 && q.Roster.Approvals == 1 {
		return result, err
	}
	next := q.Roster
	next.Number = old.Number + 1
	result.outcome = account.Done
	result.write = func() { tx.Set([]byte(rosterRecord), Encode(next)) }

	level, err := State{tx}.Level()
	if err != nil {
		return result, err
	}
	err = result.addKeyUses(tx, level.Number, keyUseChange{roster: &next, start: KeyUse{Since: now, IsNew: true}})
	return result, err
}

// String is the roster for a log entry.
func (r Roster) String() string {
	b := fmt.Appendf(nil, "%d must approve", r.Approvals)
	for _, operator := range r.Operators {
		b = fmt.Appendf(b, ", %s %s", operator.Name, operator.Fingerprint())
	}
	return string(b)
}

// ParseOperator reads a line of an SSH public key file.
func ParseOperator(name, line string) (Operator, error) {
	key, _, _, _, err := ssh.ParseAuthorizedKey([]byte(line))
	if err != nil {
		return Operator{}, fmt.Errorf("operator %s: the key must be a line such as ssh-ed25519 AAAA…", name)
	}
	return Operator{Name: name, Key: key.Marshal()}, nil
}

// PublicKey is the key as a line of an SSH public key file.
func (o Operator) PublicKey() string {
	key, err := o.parseKey()
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(ssh.MarshalAuthorizedKey(key)))
}
