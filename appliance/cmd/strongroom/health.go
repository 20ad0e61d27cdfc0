package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"strongroom.internal/appliance/internal/config"
)

// nodeHealth is one node's readiness.
type nodeHealth struct {
	Node    string `json:"node"`
	Ready   bool   `json:"ready"`
	Problem string `json:"problem,omitzero"`
}

func newHealth(o *connection) *cobra.Command {
	var path string
	c := &cobra.Command{
		Use:   "health",
		Short: "Ask whether nodes can verify codes now",
		Long: `With --config, it asks the node of that configuration on api.metrics_listen, which needs no
certificate: for health checks on the machine itself. Without, it asks each of --nodes. Exit code 3: a node is not
ready.`,
		Example: "  strongroom health --config /etc/strongroom/strongroom.toml",
	}
	c.Flags().StringVar(&path, "config", "", "Configuration of the node on this machine")
	c.RunE = func(c *cobra.Command, _ []string) error {
		ctx, cancel := context.WithTimeout(c.Context(), o.timeout)
		defer cancel()
		var all []nodeHealth
		var err error
		if path != "" {
			all, err = localHealth(ctx, path)
		} else {
			all, err = o.health(ctx)
		}
		if err != nil {
			return err
		}
		if err := o.print(all); err != nil {
			return err
		}
		for _, n := range all {
			if !n.Ready {
				return &exitError{exitNoQuorum, errors.New("not every node is ready")}
			}
		}
		return nil
	}
	return o.flags(c)
}

// localHealth asks in clear on the machine itself.
func localHealth(ctx context.Context, path string) ([]nodeHealth, error) {
	cfg, err := config.Read(path)
	if err != nil {
		return nil, err
	}
	if cfg.API.MetricsListen == "" {
		return nil, errors.New("api.metrics_listen: is needed for this; or give --nodes and --credentials")
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+cfg.API.MetricsListen+"/readyz", nil)
	if err != nil {
		return nil, fmt.Errorf("asking %s: %w", cfg.API.MetricsListen, err)
	}
	answer, err := http.DefaultTransport.RoundTrip(r)
	if err != nil {
		return []nodeHealth{{Node: cfg.Node.ID, Problem: err.Error()}}, nil
	}
	defer answer.Body.Close()
	said, err := io.ReadAll(io.LimitReader(answer.Body, 4096))
	if err != nil {
		return nil, fmt.Errorf("reading the answer of %s: %w", cfg.API.MetricsListen, err)
	}
	n := nodeHealth{Node: cfg.Node.ID, Ready: answer.StatusCode == http.StatusOK}
	if !n.Ready {
		n.Problem = strings.TrimPrefix(strings.TrimSpace(string(said)), "not ready: ")
	}
	return []nodeHealth{n}, nil
}

func (o *connection) health(ctx context.Context) ([]nodeHealth, error) {
	in, err := o.inspect()
	if err != nil {
		return nil, err
	}
	defer in.close()
	all := make([]nodeHealth, len(in.nodes))
	for i, address := range in.nodes {
		all[i].Node = address
		lacks, err := in.lacks(ctx, address)
		if err != nil {
			all[i].Problem = err.Error()
			continue
		}
		all[i].Ready, all[i].Problem = len(lacks) == 0, problemsOf(lacks)
	}
	return all, nil
}
