package client

import (
	"context"
	"strings"
)

type rulesContext struct{}

// WithRules names the access rules that you have picked for a sign-in, and the version of their list. The cluster enforces them, or
// answers with the problem rules-changed.
func WithRules(ctx context.Context, version string, names ...string) context.Context {
	return context.WithValue(ctx, rulesContext{}, strings.Join(append([]string{version}, names...), " "))
}
