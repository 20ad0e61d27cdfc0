package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
)

// nodeContext has the address of the only node that a call may ask.
type nodeContext struct{}

// AskMajority calls read once for each of Config.Nodes, all at once. The calls of this client with the context that read gets go to
// that node alone. It returns the text that more than half of them return; an empty one doesn't count. Use it only to read.
func (c *Client) AskMajority(ctx context.Context, read func(context.Context) (string, error)) (string, error) {
	if c.config.Agent != nil {
		return "", errors.New("a majority of the nodes can't be asked through an agent, because that chooses the node")
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type vote struct {
		text string
		err  error
	}
	votes, counts := make(chan vote, len(c.config.Nodes)), map[string]int{}
	for _, addr := range c.config.Nodes {
		go func() {
			text, err := read(context.WithValue(ctx, nodeContext{}, addr))
			votes <- vote{text, err}
		}()
	}
	var failure error
	for range c.config.Nodes {
		v := <-votes
		if failure = cmp.Or(v.err, failure); v.err == nil && v.text != "" {
			if counts[v.text]++; counts[v.text] > len(c.config.Nodes)/2 {
				return v.text, nil
			}
		}
	}
	return "", fmt.Errorf("no majority of the %d listed nodes agrees; list only the current nodes: %w",
		len(c.config.Nodes), cmp.Or(failure, errors.New("the nodes gave different answers")))
}

// getFromMajority reads from all nodes at once, and returns the text that more than half of them have in their answers.
func (c *Client) getFromMajority(ctx context.Context, text func([]byte) string, path string, variables ...string) (string, error) {
	return c.AskMajority(ctx, func(ctx context.Context) (string, error) {
		answer, err := askText(ctx, c, "GET", path, nil, variables...)
		return text(answer), err
	})
}
