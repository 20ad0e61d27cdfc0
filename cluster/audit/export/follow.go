package export

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"strongroom.internal/cluster/audit"
)

// signerChangeComment begins a line of an export's policy that has the receipt of a change of signers, in base64. A change can be
// outside the exported range, and a comment leaves the format as other verifiers know it.
const signerChangeComment = "# change-signers "

func appendSignerChanges(policy []byte, receipts []string) []byte {
	for _, receipt := range receipts {
		policy = fmt.Appendln(slices.Clip(policy), signerChangeComment+base64.StdEncoding.EncodeToString([]byte(receipt)))
	}
	return policy
}

// TrustFiles are the paths of the files by which an auditor judges an export.
type TrustFiles struct {
	Policy string
	Since  string // an earlier export or a checkpoint; empty: none
	Follow string // for the policy after the export's changes of signers; empty: they aren't followed

	EarlierPolicies []string // from before restores; their checkpoints count too
}

// Trust is what an auditor's files say about one export.
type Trust struct {
	Options            // for Verify
	EarlierText string // of TrustFiles.EarlierPolicies
	PolicyText  string
	nextPath    string
	policies    []*audit.Policy // the auditor's, and each that it was followed to
}

// FollowReport lists the changes of signers that were followed.
type FollowReport struct {
	Changes []FollowedChange `json:"changes"`
	Nodes   []string         `json:"nodes"` // of the policy after them
	// Proposed are the nodes that the export names, if they are others. Then a change couldn't be followed.
	Proposed []string `json:"proposed,omitempty"`
}

// FollowedChange is a node that has begun or ceased to sign.
type FollowedChange struct {
	Index      int64    `json:"index"`
	Time       string   `json:"time"`
	Node       string   `json:"node"`
	Change     string   `json:"change"` // added or removed
	Key        string   `json:"key"`
	ApprovedBy []string `json:"approved_by"`
	SignedBy   []string `json:"signed_by"`
}

// ReadTrust reads the auditor's files, and follows the export's changes of signers if they ask for that.
func (e *Export) ReadTrust(files TrustFiles) (t *Trust, err error) {
	return readTrust(files, func(t *Trust) error { return t.followChanges(e) })
}

func readTrust(files TrustFiles, follow func(*Trust) error) (t *Trust, err error) {
	t = &Trust{nextPath: files.Follow}
	if t.Policy, t.PolicyText, err = ReadPolicyWithText(files.Policy); err != nil {
		return nil, err
	}
	if t.Policy, t.EarlierText, err = addEarlierPolicies(t.Policy, files.EarlierPolicies); err != nil {
		return nil, err
	}
	t.policies = []*audit.Policy{t.Policy}
	if files.Follow != "" {
		t.followed = &FollowReport{Changes: []FollowedChange{}}
		if err := follow(t); err != nil {
			return nil, err
		}
		if _, err := t.isNextPolicySaved(); err != nil {
			return nil, err
		}
	}
	if files.Since == "" {
		return t, nil
	}
	for _, p := range t.policies { // the earlier checkpoint can be from any of their times
		var head audit.SignedHead
		if head, err = ReadHead(files.Since, p); !Refused(err) {
			t.Since = &head
			break
		}
	}
	t.sinceEntriesEnd = readEndOfEntries(files.Since)
	return t, err
}

// followChanges moves the policy along the export's receipts, and keeps each policy on the way.
func (t *Trust) followChanges(e *Export) error {
	if err := e.readDescription(); err != nil {
		return err
	}
	for line := range strings.Lines(string(e.proposed)) {
		encoded, isChange := strings.CutPrefix(line, signerChangeComment)
		if !isChange {
			continue
		}
		receipt, _ := base64.StdEncoding.DecodeString(encoded) // then it is no receipt
		next, proved, err := audit.FollowSignerChange(t.PolicyText, receipt)
		if err != nil {
			return fmt.Errorf("following the export's changes of nodes: %w. %s", err, seeFollowing)
		}
		if proved == nil {
			continue
		}
		if t.Policy, err = audit.ParsePolicy([]byte(next)); err != nil {
			return err
		}
		t.PolicyText, t.policies = next, append(t.policies, t.Policy)
		t.followed.Changes = append(t.followed.Changes, newFollowedChange(proved))
	}
	domain := e.manifest.TrustDomain
	t.followed.Nodes, t.followed.Proposed = t.Policy.ListNodes(domain), nil
	if proposed, err := audit.ParsePolicy(e.proposed); err == nil && !slices.Equal(proposed.ListNodes(domain), t.followed.Nodes) {
		t.followed.Proposed = proposed.ListNodes(domain)
	}
	return nil
}

const seeFollowing = `See "Follow a change of nodes" in audit.md`

func newFollowedChange(r *audit.Receipt) FollowedChange {
	e := r.Entry
	change, _ := e.SignerChange() // it was followed
	c := FollowedChange{
		Index: e.Index, Time: formatTime(e.Time), Node: e.Subject, Change: "added", Key: change.Key,
		ApprovedBy: strings.Fields(e.FindDetail(audit.DetailApprovers)), SignedBy: r.Head.Signed,
	}
	if change.IsRemoval {
		c.Change = "removed"
	}
	return c
}

// checkRemovalIsFollowed refuses an export that leaves out the receipt of one of its own removals.
func (r *FollowReport) checkRemovalIsFollowed(e *audit.Entry) error {
	if e.Operation != "remove-node" || e.Outcome != "done" || !slices.Contains(r.Nodes, e.Subject) {
		return nil
	}
	return fileFault("", policyName, "entry %d removes the node %q, and no signed change leads there from your policy. %s", e.Index, e.Subject, seeFollowing)
}

// DescribeGap is empty unless the cluster names other nodes than those to which the changes lead.
func (r *FollowReport) DescribeGap() string {
	if r == nil || r.Proposed == nil {
		return ""
	}
	return fmt.Sprintf("the signed changes lead to the nodes %q, and the export names %q. %s", r.Nodes, r.Proposed, seeFollowing)
}

// explainRefusal adds to an error that a change of nodes couldn't be followed, if that is so.
func (r *FollowReport) explainRefusal(err error) error {
	if gap := r.DescribeGap(); err != nil && gap != "" {
		return fmt.Errorf("%w; %s", err, gap)
	}
	return err
}

func (r *FollowReport) writeText(w io.Writer) {
	fmt.Fprintf(w, "\nchanges of nodes\t%d; the next policy has %s\n", len(r.Changes), quoteForTerminal(strings.Join(r.Nodes, " ")))
	if len(r.Changes) > 0 {
		fmt.Fprintf(w, "\nENTRY\tTIME\tNODE\tCHANGE\tAPPROVED BY\tSIGNED BY\n")
	}
	for _, c := range r.Changes {
		fmt.Fprintf(w, "%d\t%s\t%s\t%s\t%s\t%s\n", c.Index, c.Time, quoteForTerminal(c.Node), c.Change,
			quoteForTerminal(strings.Join(c.ApprovedBy, " ")), quoteForTerminal(strings.Join(c.SignedBy, " ")))
	}
}

// isNextPolicySaved lets a command be repeated. It refuses a path that has anything else: earlier exports need their policies.
func (t *Trust) isNextPolicySaved() (bool, error) {
	if _, err := os.Stat(filepath.Join(filepath.Dir(t.nextPath), manifestName)); err == nil {
		return false, fmt.Errorf("%s would be inside an export, which then wouldn't verify: give --follow another folder", t.nextPath)
	}
	_, text, err := ReadPolicyWithText(t.nextPath)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case text != t.PolicyText:
		return false, fmt.Errorf("%s exists already: give --follow the name of a new file, and keep the old policy for the old exports", t.nextPath)
	}
	return true, nil
}

// SaveNextPolicy writes the file that TrustFiles.Follow names, if any. Call it only after Verify has succeeded.
func (t *Trust) SaveNextPolicy() error {
	if t.nextPath == "" {
		return nil
	}
	if isSaved, err := t.isNextPolicySaved(); isSaved || err != nil {
		return err
	}
	if err := os.WriteFile(t.nextPath, []byte(t.PolicyText), 0o644); err != nil {
		return fmt.Errorf("writing the next policy: %w", err)
	}
	return nil
}
