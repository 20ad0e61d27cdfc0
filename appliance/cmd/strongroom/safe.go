package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"strongroom.internal/api"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/config"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/durable"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm"
)

// safe is the token that can pass the wrapping keys on.
type safe struct {
	*terminal
	path string      // of its configuration
	pin  *hsm.Secret // of its security officer; nil until somebody has typed it
	pool *hsm.Pool   // nil while a cluster is founded: then this process works with the token of the node
}

func safeFlag(c *cobra.Command, path *string) {
	c.Flags().StringVar(path, "safe", "", "Configuration of the safe: a TOML file with the table [module]")
	_ = c.MarkFlagFilename("safe", "toml")
	_ = c.MarkFlagRequired("safe")
}

// open logs in to the safe as its user.
func (s *safe) open(ctx context.Context) error {
	cfg, err := config.LoadSafe(s.path)
	if err != nil {
		return err
	}
	if err := harden(); err != nil {
		s.say("this process could not be hardened: %v", err)
	}
	s.pool, err = openModule(ctx, cfg, commandLogger(cfg, s.err))
	return err
}

// close forgets the PIN.
func (s *safe) close() error {
	if s.pin != nil {
		s.pin.Destroy()
	}
	if s.pool == nil {
		return nil
	}
	return s.pool.Close()
}

// officerCommand is what this program calls itself with; see officer.
const officerCommand = "as-officer"

// officer has the security officer mark a transport key (PKIX DER) trusted, in a process of its own: a process can't be logged in
// as officer and as user. To found a cluster, or to restore it, that process also wraps the keys (firstKeys, CBOR): SoftHSM
// reads its configuration once, so a process can't work with the tokens of the safe and of a node.
func (s *safe) officer(ctx context.Context, transport []byte, give string) ([]byte, error) {
	if s.pin == nil {
		pin, err := s.secret("PIN of the safe's security officer")
		if err != nil {
			return nil, err
		}
		s.pin = pin
	}
	self, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("finding this program: %w", err)
	}
	c := exec.CommandContext(ctx, self, officerCommand, "--safe", s.path, "--give", give)
	var wrapped, said bytes.Buffer
	c.Stdout, c.Stderr = &wrapped, &said
	stdin, err := c.StdinPipe() // takes all before it is read; a Reader would leave copies of the PIN in memory
	if err != nil {
		return nil, err
	}
	for _, part := range [][]byte{s.pin.Reveal(), []byte("\n"), transport} {
		if _, err := stdin.Write(part); err != nil {
			return nil, errors.Join(err, stdin.Close())
		}
	}
	if err := errors.Join(stdin.Close(), c.Run()); err != nil {
		why := strings.TrimPrefix(strings.TrimSpace(said.String()), "strongroom: ")
		return nil, &exitError{exitFailure, fmt.Errorf("asking the safe as its security officer: %s", why)}
	}
	return wrapped.Bytes(), nil
}

// The process of the security officer can give these too.
const (
	giveNothing = ""
	giveNew     = "new" // the keys of a new cluster
	giveAll     = "all" // those that the safe has
)

// maxPKIX bounds a transport key in bytes: RSA-4096 takes 550.
const maxPKIX = 4096

func newOfficer(t *terminal) *cobra.Command {
	var path, give string
	c := &cobra.Command{
		Use:   officerCommand,
		Short: "Have the safe's security officer mark a transport key trusted",
		Long: `Reads the PIN of the security officer, a line end and the transport key (PKIX DER) from stdin. Other commands call
this one; people don't need it.`,
		Hidden: true,
		RunE: func(c *cobra.Command, _ []string) error {
			cfg, err := config.LoadSafe(path)
			if err != nil {
				return err
			}
			if err := harden(); err != nil {
				return err
			}
			pin, err := t.secret("PIN of the security officer")
			if err != nil {
				return err
			}
			defer pin.Destroy()
			pkix, err := io.ReadAll(io.LimitReader(t.in, maxPKIX+1))
			if err != nil || len(pkix) == 0 || len(pkix) > maxPKIX {
				return errors.Join(err, fmt.Errorf("reading the transport key: %d bytes are not a PKIX public key", len(pkix)))
			}
			if err := trustTransportKey(c.Context(), cfg, pin, pkix); err != nil {
				return &exitError{exitFailure, err} // without advice, which is about the user's PIN
			}
			if give == giveNothing {
				return nil
			}
			keys, err := wrapKeys(c.Context(), cfg, pkix, give == giveNew)
			if err != nil {
				return err
			}
			_, err = t.out.Write(machine.Encode(keys))
			return err
		},
	}
	safeFlag(c, &path)
	c.Flags().StringVar(&give, "give", "", "Write keys to stdout, wrapped: those of a new cluster (new), or those that there are (all)")
	return c
}

// firstKeys are what the safe gives when a cluster is founded or restored.
type firstKeys struct {
	Wrapped []byte `cbor:"1,keyasint"` // hsm.KeyPackage, CBOR
	Safe    []byte `cbor:"2,keyasint"` // the key with which it signs, PKIX DER
}

// wrapKeys wraps the keys of the safe to a trusted transport key. For a new cluster, it makes the first one.
func wrapKeys(ctx context.Context, cfg *config.Config, pkix []byte, make bool) (keys firstKeys, err error) {
	pool, err := openModule(ctx, cfg, commandLogger(cfg, os.Stderr))
	if err != nil {
		return keys, err
	}
	defer func() { err = errors.Join(err, pool.Close()) }()
	if make {
		if err := moduleUnused(ctx, pool); err != nil {
			return keys, err
		}
		if err := pool.CreateWrappingKey(ctx, 1); err != nil {
			return keys, err
		}
	}
	pack, err := pool.ExportTo(ctx, pkix, hsm.AllKeys)
	if errors.Is(err, hsm.ErrNoKey) {
		err = fmt.Errorf("this safe has no keys of a cluster: use the right one (%w)", err)
	}
	if err != nil {
		return keys, err
	}
	keys.Wrapped = machine.Encode(pack)
	keys.Safe, err = signingKey(ctx, pool)
	return keys, err
}

// signingKey is the key with which a safe signs (PKIX DER). The first call makes it.
func signingKey(ctx context.Context, pool *hsm.Pool) ([]byte, error) {
	key, err := pool.CreateNodeKey(ctx, hsm.KeyIdentity)
	if err != nil {
		return nil, err
	}
	return x509.MarshalPKIXPublicKey(key)
}

// showKey also says it, for the people who compare it with what operators sign.
func (s *safe) showKey(ctx context.Context) ([]byte, error) {
	key, err := signingKey(ctx, s.pool)
	if err == nil {
		s.say("this safe has the key SHA-256 %x", sha256.Sum256(key))
	}
	return key, err
}

// council is what the safe knows of the cluster without asking a node: who must have signed what it does.
type council struct {
	ClusterID string `json:"cluster_id"`
	Number    uint32 `json:"number"`         // counts the changes
	Epoch     uint32 `json:"epoch,omitzero"` // the newest that a restore was prepared for: no two get the same
	wire.Roster
	Former map[uint32]wire.Roster `json:"former,omitzero"` // the operators before, by Number
	// Version is the newest version of the wrapping key, and Nodes are those that operators have approved it for.
	Version uint32              `json:"version,omitzero"`
	Nodes   []machine.KeyHolder `json:"nodes,omitzero"`
	Joined  []machine.KeyHolder `json:"joined,omitzero"` // since Version
	Gone    []string            `json:"gone,omitzero"`   // nodes that a version was not for, though they had keys
}

// member finds a node by its id; nil if the safe doesn't know it.
func (c *council) member(id string) *machine.KeyHolder {
	all := slices.Concat(c.Joined, c.Nodes)
	if i := slices.IndexFunc(all, func(n machine.KeyHolder) bool { return n.ID == id }); i >= 0 {
		return &all[i]
	}
	return nil
}

// joins remembers a node that operators have let in.
func (c *council) joins(n machine.KeyHolder) {
	c.Joined = append(slices.DeleteFunc(c.Joined, func(old machine.KeyHolder) bool { return old.ID == n.ID }), n)
}

// makes takes the nodes that operators have approved a version for. The others that have keys are gone for good.
func (c *council) makes(q *machine.RotateKey) {
	for _, n := range slices.Concat(c.Nodes, c.Joined) {
		if !slices.ContainsFunc(q.Nodes, func(m machine.KeyHolder) bool { return m.ID == n.ID }) && !slices.Contains(c.Gone, n.ID) {
			c.Gone = append(c.Gone, n.ID)
		}
	}
	c.Version, c.Nodes, c.Joined = q.Version, q.Nodes, nil
}

// admits says whether an approval still lets a node in. Its signatures stay good after the node was removed. Somebody who has stolen the
// node could show it, to get the version that was made to lock them out.
func (c *council) admits(a *machine.ApproveNode) bool {
	i := slices.IndexFunc(c.Nodes, func(n machine.KeyHolder) bool { return n.ID == a.Member.ID })
	return !slices.Contains(c.Gone, a.Member.ID) && (i < 0 || c.Nodes[i].Equal(a.Member.Holder()))
}

// allows says whether the newest version may be wrapped to a transport key: operators have named the node when they
// approved this version. The key is the one with which the node has joined, if its module keeps that. Otherwise the
// node's identity key has signed it. So no other node can put one of its own there, and only root on this node can.
func (c *council) allows(q *machine.OfferKey) bool {
	i := slices.IndexFunc(c.Nodes, func(n machine.KeyHolder) bool { return n.ID == q.Node })
	return i >= 0 && q.Version == c.Version && c.Nodes[i].Takes(q.Transport) &&
		machine.Signed(c.Nodes[i].Key, q.Text(c.ClusterID), q.Signature)
}

// destroyed says whether most nodes have signed that they have destroyed a version. Operators may have signed to retire it too
// early. The cluster refuses that then, but one node alone could still show their signatures.
func (c *council) destroyed(version, newest uint32, held [][]byte) bool {
	nodes, agree := map[string]bool{}, 0
	for _, n := range slices.Concat(c.Joined, c.Nodes) {
		if nodes[n.ID] {
			continue
		}
		nodes[n.ID] = true
		if slices.ContainsFunc(held, func(raw []byte) bool {
			var q machine.HoldKeys
			return machine.Decode(raw, &q) == nil && q.Node == n.ID && q.Destroyed(version, newest) &&
				machine.Signed(n.Key, q.Text(c.ClusterID), q.Signature)
		}) {
			agree++
		}
	}
	return agree >= audit.Majority(len(nodes))
}

// newer refuses an approval that was carried out before, or that a newer one has replaced. A node that was removed
// since could show it, to get the version that was made to lock it out. It also refuses one that gives a node other
// keys than it has joined with: operators have signed what a node showed them, and may not have compared its hashes.
func (c *council) newer(q *machine.RotateKey, have []uint32) error {
	for _, n := range q.Nodes {
		if known := c.member(n.ID); known != nil && !known.Equal(n) {
			return fmt.Errorf("the approval of version %d of the wrapping key names other keys of node %s than it has "+
				"joined with. Look at this node, and at the one that has shown the proposal", q.Version, n.ID)
		}
	}
	same := slices.EqualFunc(q.Nodes, c.Nodes, machine.KeyHolder.Equal)
	if q.Version > c.Version && !slices.ContainsFunc(have, func(v uint32) bool { return v >= q.Version }) ||
		q.Version == c.Version && same {
		return nil
	}
	return fmt.Errorf("the node that answers shows an old approval, of version %d of the wrapping key. Look at this node, and leave it "+
		"out of --nodes", q.Version)
}

// councilFile has it, next to the configuration of the safe.
const councilFile = "operators.json"

// replace takes the operators that the former ones have approved.
func (c *council) replace(q *machine.SetRoster) {
	if c.Former == nil {
		c.Former = map[uint32]wire.Roster{}
	}
	c.Former[c.Number] = c.Roster
	c.Number++
	c.Roster = api.WireRoster(&q.Roster)
}

// council reads it; nil if there is none.
func (s *safe) council() (*council, error) {
	var c council
	found, err := readRecord(filepath.Dir(s.path), councilFile, &c)
	if err != nil || !found {
		return nil, err
	}
	return &c, nil
}

func (s *safe) keep(c *council) error {
	raw, err := wire.Marshal(c)
	if err != nil {
		return err
	}
	if err := durable.WriteFile(filepath.Join(filepath.Dir(s.path), councilFile), append(raw, '\n'), 0o600); err != nil {
		return fmt.Errorf("keeping who the operators are: %w", err)
	}
	return nil
}

// verify reads an order, and checks that these operators have signed it.
func (c *council) verify(order []byte) (*machine.Proposal, error) {
	var p machine.Proposal
	if err := machine.Decode(order, &p); err != nil {
		return nil, fmt.Errorf("reading an approved proposal: %w", err)
	}
	number, operators := c.Number, c.Roster
	// The safe may have to wait for nodes before it destroys a version. Their signatures protect it from former operators.
	if former, found := c.Former[p.Roster]; found && p.Act.RetireKey != nil {
		number, operators = p.Roster, former
	}
	roster, err := api.Roster(&operators)
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", councilFile, err)
	}
	roster.Number = number
	if err := roster.Verify(c.ClusterID, &p); err != nil {
		return nil, fmt.Errorf("the safe refuses the proposal %s: %w. Compare the operators in %s with the real ones. If a node lies, "+
			"look at it. If the file is old, delete it, and run this command again", p.ID, err, councilFile)
	}
	return &p, nil
}
