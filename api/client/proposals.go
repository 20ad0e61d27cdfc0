package client

import (
	"context"
	"fmt"
	"strings"

	"github.com/hiddeco/sshsig"
	"golang.org/x/crypto/ssh"

	"strongroom.internal/api/wire"
)

// Approve signs the text of a proposal with an operator's key. Show the text to the operator first.
func (c *Client) Approve(ctx context.Context, p *wire.Proposal, key ssh.Signer) (*wire.Proposal, error) {
	return c.signAndSendBallot(ctx, p.ID, p.Text, "strongroom-act-v1", true, key)
}

// Reject votes against a proposal.
func (c *Client) Reject(ctx context.Context, p *wire.Proposal, key ssh.Signer) (*wire.Proposal, error) {
	return c.signAndSendBallot(ctx, p.ID, p.RejectionText, "strongroom-reject-v1", false, key)
}

func (c *Client) signAndSendBallot(
	ctx context.Context, id, text, namespace string, approve bool, key ssh.Signer,
) (*wire.Proposal, error) {
	signature, err := sshsig.Sign(strings.NewReader(text), key, sshsig.HashSHA512, namespace)
	if err != nil {
		return nil, fmt.Errorf("signing: %w", err)
	}
	return c.DecideProposal(ctx, id, wire.Ballot{Approve: approve, Signature: string(sshsig.Armor(signature))})
}
