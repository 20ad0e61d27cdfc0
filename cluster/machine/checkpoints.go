package machine

import (
	"crypto/x509"
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
)

// A checkpoint of the key-usage log comes about in committed steps, so that a crash at any of them leaves what can be
// gone on with, and no two roots at one size are ever signed:
//
//	intent      One node, the leader as a rule, proposes to sign the log as it is. When it is applied, every node notes
//	            the size of the log, and the root that its own state has.
//	signatures  Every node signs the root that it noted, with the key of its module, if its own log has that root and
//	            those that it signed before. It proposes its signature, and every node checks it.
//	checkpoint  With the signature that makes a majority for one root, the checkpoint counts. A node that noted another
//	            root learns it here, says so, and stops.
//
// The hash of all effects is compared with the root, so that a state that was changed is found even if no entry tells
// yet. Auditors have no use for it, so it has a signature of its own. Without one, a leader could change what others say of
// their states, and stop a node whose state is right.

// Intend starts a checkpoint: it asks all nodes to sign the log at its current size.
type Intend struct{}

// Sign is the command that submits one node's signature for the log checkpoint in progress, the Intent.
type Sign struct {
	Tree     string   `cbor:"1,keyasint"`
	Size     int64    `cbor:"2,keyasint"`
	Root     [32]byte `cbor:"3,keyasint"`
	Effects  [32]byte `cbor:"4,keyasint"`
	Log      string   `cbor:"5,keyasint"` // signature line under the origin
	Cosigner string   `cbor:"6,keyasint"` // signature line under the node's own name
	// EffectsSignature is the signature of EffectsText with the node's log key. It is empty below feature level 2.
	EffectsSignature []byte `cbor:"7,keyasint,omitempty"`
}

// Intent is a checkpoint in progress: the head of the log that nodes are asked to sign, and their signatures so far.
// There is one at a time.
type Intent struct {
	Tree      string       `cbor:"1,keyasint"`
	Size      int64        `cbor:"2,keyasint"`
	Root      [32]byte     `cbor:"3,keyasint"` // as this node's own state has it
	Effects   [32]byte     `cbor:"4,keyasint"`
	Time      account.Time `cbor:"5,keyasint"`
	Signed    []Vote       `cbor:"6,keyasint"` // by node
	Published bool         `cbor:"7,keyasint"`
}

// Vote is a member's signature for a log checkpoint, with the hashes that it signed.
type Vote struct {
	Node     string   `cbor:"1,keyasint"`
	Root     [32]byte `cbor:"2,keyasint"`
	Effects  [32]byte `cbor:"3,keyasint"`
	Log      string   `cbor:"4,keyasint"`
	Cosigner string   `cbor:"5,keyasint"`
}

// Checkpoint is the newest head of a tree that a majority of the nodes has signed.
type Checkpoint struct {
	Tree      string        `cbor:"1,keyasint"`
	Size      int64         `cbor:"2,keyasint"`
	Root      [32]byte      `cbor:"3,keyasint"`
	Time      account.Time  `cbor:"4,keyasint"`
	Lines     []string      `cbor:"5,keyasint"` // signatures of nodes: all of the log, then all of cosigners
	Witnesses []Cosignature `cbor:"6,keyasint"`
}

// Cosignature is a witness's signature line, with the key that verifies it.
type Cosignature struct {
	VKey string `cbor:"1,keyasint"`
	Line string `cbor:"2,keyasint"`
}

// Intent returns the log checkpoint that nodes were last asked to sign, or the zero value if there has been none.
func (s State) Intent() (Intent, error) { return readOrZero[Intent](s, intentRecord) }

// Checkpoint reads the newest checkpoint of a tree; its size is 0 while there is none.
func (s State) Checkpoint(tree string) (Checkpoint, error) {
	return readOrZero[Checkpoint](s, checkpointPrefix+tree)
}

const (
	// intentTimeout is how long, in milliseconds, an intent may wait for its majority before another may take its
	// place.
	intentTimeout account.Time = 5_000
	// minIntentInterval is the least time between two intents, for all nodes together.
	minIntentInterval account.Time = 100
)

// Due reports whether the nodes may start signing a new checkpoint in place of this one, given the log's head and the
// time.
func (i *Intent) Due(head audit.Head, at account.Time) bool {
	switch {
	case i.Tree == "": // the first of all
		return true
	case i.Tree == head.Tree && i.Size == head.Size: // no news
		return false
	case !i.Published && i.Tree != head.Tree: // nothing of a new tree is signed before the end of the old one
		return false
	case !i.Published:
		return at-i.Time >= intentTimeout
	}
	return at-i.Time >= minIntentInterval
}

func (*Intend) apply(tx Tx, cmd *LogCommand, _ Cluster) (Applied, error) {
	old, err := State{tx}.Intent()
	if err != nil {
		return Applied{}, err
	}
	head := tx.LogHead()
	if head.Size == 0 || !old.Due(head.Head, cmd.Time) {
		return Applied{}, nil
	}
	tx.Set([]byte(intentRecord), Encode(Intent{
		Tree: head.Tree, Size: head.Size, Root: head.Root, Effects: head.Effects, Time: max(cmd.Time, old.Time),
	}))
	return Applied{}, nil
}

func (s *Sign) apply(tx Tx, cmd *LogCommand, info Cluster) (Applied, error) {
	return Applied{}, s.addVote(tx, cmd.Node, cmd.Time, info)
}

// addVote adds a node's signature to the checkpoint in progress, and publishes the checkpoint once a majority agrees.
func (s *Sign) addVote(tx Tx, node string, now account.Time, info Cluster) error {
	intent, err := State{tx}.Intent()
	if err != nil || intent.Tree == "" || intent.Tree != s.Tree || intent.Size != s.Size || intent.SignedBy(node) {
		return err
	}
	voters, err := State{tx}.votersByID()
	if err != nil {
		return err
	}

	sure, err := State{tx}.AtLeast(levelEffectsAreSigned)
	if err != nil || !s.isSignedBy(voters[node], info.TrustDomain) ||
		sure && !voters[node].hasSigned(info.TrustDomain, s.EffectsText(info.TrustDomain), s.EffectsSignature) {
		return err
	}
	intent.Signed = append(intent.Signed, Vote{
		Node: node, Root: s.Root, Effects: s.Effects, Log: s.Log, Cosigner: s.Cosigner,
	})
	slices.SortFunc(intent.Signed, func(a, b Vote) int { return strings.Compare(a.Node, b.Node) })

	// A member that signed and was removed since is no part of the majority.
	intent.Signed = slices.DeleteFunc(intent.Signed, func(v Vote) bool { return voters[v.Node].ID == "" })
	if agreed := intent.votesFor(s.Root, s.Effects); len(agreed) >= audit.Majority(len(voters)) {
		if s.Root != intent.Root || s.Effects != intent.Effects {
			return intent.divergenceError(tx, s, agreed)
		}
		intent.Published = true
		if err := intent.publishCheckpoint(tx, agreed, now); err != nil {
			return err
		}
		if err := improveHandovers(tx, intent.Tree, agreed, voters); err != nil {
			return err
		}
	}
	tx.Set([]byte(intentRecord), Encode(intent))
	return nil
}

// votersByID returns the members whose signatures count towards a majority.
func (s State) votersByID() (map[string]Member, error) {
	members, err := s.Members()
	voters := map[string]Member{}
	for _, member := range members {
		if member.Votes() {
			voters[member.ID] = member
		}
	}
	return voters, err
}

// EffectsText returns the text with which a node attests its hash of all writes (LogHead.Effects) at this checkpoint.
func (s *Sign) EffectsText(trustDomain string) []byte {
	return fmt.Appendf(nil, "strongroom effects v1\n%x\n%s", s.Effects,
		audit.CheckpointText(audit.Origin(trustDomain, s.Tree), s.Size, s.Root))
}

// isSignedBy checks both signature lines with the member's key. A member whose key can't be read has no vote.
func (s *Sign) isSignedBy(member Member, trustDomain string) bool {
	key, err := x509.ParsePKIXPublicKey(member.LogKey)
	if err != nil {
		return false
	}
	text := audit.CheckpointText(audit.Origin(trustDomain, s.Tree), s.Size, s.Root)
	lines := audit.Signatures{Log: s.Log, Cosigner: s.Cosigner}
	return lines.Check(text, audit.CosignerName(trustDomain, member.ID), key) == nil
}

// publishCheckpoint writes the checkpoint with the signatures of those that agreed.
func (i *Intent) publishCheckpoint(tx Tx, agreed []Vote, now account.Time) error {
	checkpoint, err := State{tx}.Checkpoint(i.Tree)
	if err != nil {
		return err
	}
	if checkpoint.Size != i.Size { // one more signature leaves the witnesses' as they are
		checkpoint = Checkpoint{Tree: i.Tree, Size: i.Size, Root: i.Root, Time: now}
	}
	checkpoint.Lines = nil
	for _, vote := range agreed {
		checkpoint.Lines = append(checkpoint.Lines, vote.Log)
	}
	for _, vote := range agreed {
		checkpoint.Lines = append(checkpoint.Lines, vote.Cosigner)
	}
	tx.Set([]byte(checkpointPrefix+i.Tree), Encode(checkpoint))
	return nil
}

// SignedBy reports whether a node has already signed this checkpoint in progress.
func (i *Intent) SignedBy(node string) bool {
	return slices.ContainsFunc(i.Signed, func(v Vote) bool { return v.Node == node })
}

func (i *Intent) votesFor(root, effects [32]byte) (agreed []Vote) {
	for _, vote := range i.Signed {
		if vote.Root == root && vote.Effects == effects {
			agreed = append(agreed, vote)
		}
	}
	return agreed
}

// divergenceError is the error that stops this node, because its state differs from the majority's.
func (i *Intent) divergenceError(tx Tx, sign *Sign, agreed []Vote) error {
	checkpoint, err := State{tx}.Checkpoint(i.Tree)
	if err != nil {
		return err
	}
	names := make([]string, len(agreed))
	for n, vote := range agreed {
		names[n] = vote.Node
	}
	what := fmt.Sprintf("root %x, and %x here", sign.Root, i.Root)
	if sign.Root == i.Root {
		what = fmt.Sprintf("the same root and another state, %x, and %x here", sign.Effects, i.Effects)
	}
	return fmt.Errorf("this node's state differs from the cluster's: at size %d of the log's tree %s, %s have %s; they "+
		"agreed at size %d. If those nodes were rolled back, keep this disk, "+
		`and see "After a snapshot rollback" in backup.md. `+
		"Otherwise, the state of this node was changed or damaged: remove the node, and let a new one join",
		i.Size, i.Tree, strings.Join(names, ", "), what, checkpoint.Size)
}

// Text returns the signed body of the checkpoint (C2SP tlog-checkpoint).
func (c *Checkpoint) Text(trustDomain string) string {
	return audit.CheckpointText(audit.Origin(trustDomain, c.Tree), c.Size, c.Root)
}

// Signers returns the ids of the members that have a valid signature on the checkpoint.
func (c *Checkpoint) Signers(trustDomain string, members []Member) (signed []string) {
	text := c.Text(trustDomain)
	for _, member := range members {
		key, err := x509.ParsePKIXPublicKey(member.LogKey)
		if err != nil {
			continue
		}
		vkey, err := audit.CosignerVerifierKey(audit.CosignerName(trustDomain, member.ID), key)
		if err == nil && slices.ContainsFunc(c.Lines, func(line string) bool { return audit.CheckLine(text, line, vkey) == nil }) {
			signed = append(signed, member.ID)
		}
	}
	return signed
}

// Note is the checkpoint with all its signatures (C2SP signed-note).
func (c *Checkpoint) Note(trustDomain string) []byte {
	lines := slices.Clone(c.Lines)
	for _, cosignature := range c.Witnesses {
		lines = append(lines, cosignature.Line)
	}
	return audit.Checkpoint(c.Text(trustDomain), lines...)
}
