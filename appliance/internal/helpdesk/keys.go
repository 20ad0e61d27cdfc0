package helpdesk

import (
	"context"
	"fmt"
	"strings"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

// Keys are the desk's two clients. Neither can add a credential or lift a suspension.
type Keys struct {
	Helpdesk *client.Client // reads, suspends, and carries proposals
	Verifier *client.Client // signs staff in
}

// WrongKeyError says that the cluster knows a key in another role than its setting demands.
type WrongKeyError struct{ Setting, Want, Got string }

func (e WrongKeyError) Error() string {
	return fmt.Sprintf("%s: must be a key with the role %s, and has %s. A help desk never holds an enroller's or a front-end's: "+
		"make a new key, and admit it with `strongroom client admit --role %[2]s`", e.Setting, e.Want, e.Got)
}

// Check asks the cluster for the role of each key, and returns their tenant. Any other error than WrongKeyError decides nothing.
func (k Keys) Check(ctx context.Context) (tenant string, err error) {
	tenant, role, err := askRole(ctx, k.Helpdesk)
	if err != nil {
		return "", fmt.Errorf("credentials: %w", err)
	}
	if role != "helpdesk" {
		return "", WrongKeyError{Setting: "credentials", Want: "helpdesk", Got: role}
	}
	if _, role, err = askRole(ctx, k.Verifier); err == nil && role == roleWithoutLists {
		_, err = k.Verifier.GetEligibility(ctx, wire.EligibilityQuery{Platform: wire.PlatformWeb}) // of those roles, only a verifier may
		if err == nil {
			return tenant, nil
		}
	}
	if err != nil && wire.ProblemName(err) != "forbidden" {
		return "", fmt.Errorf("verifier_credentials: %w", err)
	}
	return "", WrongKeyError{Setting: "verifier_credentials", Want: "verifier", Got: role}
}

// roleWithoutLists stands for the roles that may not list accounts. Only a list says who has asked.
const roleWithoutLists = "another one"

func askRole(ctx context.Context, c *client.Client) (tenant, role string, err error) {
	list, err := c.ListAccounts(ctx, wire.AccountQuery{Limit: 1})
	if wire.ProblemName(err) == "forbidden" {
		return "", roleWithoutLists, nil
	} else if err != nil {
		return "", "", err
	}
	_, identity, _ := strings.Cut(list.Caller, "/tenant/")
	parts := strings.Split(identity, "/")
	if len(parts) != 3 {
		return "", "", fmt.Errorf("the node identifies this client key as %q, without a tenant and a role: "+
			"use a key that was admitted for a tenant", list.Caller)
	}
	return parts[0], parts[1], nil
}
