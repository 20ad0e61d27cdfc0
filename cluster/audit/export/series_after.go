package export

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"strongroom.internal/cluster/audit"
)

// Continuation asks for the entries that follow a state of the log, such as that of a backup.
type Continuation struct {
	Head audit.SignedHead // its origin, size and root; it needs no signature
	Next int64            // the index after its last entry

	Policy string // the text of the policy at that state. Later changes of signers are followed

	Each     func(*audit.Entry) // gets each entry in order. The entries are proved only if there is no error
	Progress func(done, total int64)
}

// VerifyContinuation verifies the entries that follow a state of the log. If the exports have that state too, it must
// be the same. The caller closes the report.
func (s *Series) VerifyContinuation(ctx context.Context, c Continuation) (*Report, error) {
	trust, err := s.trustPolicy(c.Policy)
	if err != nil {
		return nil, err
	}

	hasHead := func(m *seriesMember) bool { return m.from <= c.Next && c.Next <= m.to }
	if slices.ContainsFunc(s.members, hasHead) {
		trust.Since = &c.Head
	}
	if err := s.adoptTrust(trust); err != nil {
		return nil, err
	}

	trust.Progress = c.Progress
	trust.Each = func(_ string, e *audit.Entry) error {
		c.Each(e)
		return nil
	}
	return s.Verify(ctx, Asked{From: strconv.FormatInt(c.Next, 10)}, trust.Options)
}

// trustPolicy is readTrust for the text of a policy, whose changes of signers it follows.
func (s *Series) trustPolicy(text string) (*Trust, error) {
	policy, err := audit.ParsePolicy([]byte(text))
	if err != nil {
		return nil, fmt.Errorf("reading the keys of the log: %w", err)
	}

	t := &Trust{PolicyText: text, policies: []*audit.Policy{policy}, Options: Options{Policy: policy}}
	t.followed = &FollowReport{Changes: []FollowedChange{}}
	return t, s.followChanges(t)
}
