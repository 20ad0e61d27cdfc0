package bulk

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/term"
)

// importer is the client that runs an import.
type importer struct {
	identity, tenant string
	target           string // see Target
}

// findSPIFFEID returns the identity of the credentials. That of `client key` is not in its certificate until the first renewal.
func (i *FileImport) findSPIFFEID(ctx context.Context, cluster *client.Client, leaf *x509.Certificate) (*url.URL, error) {
	switch {
	case leaf == nil || len(leaf.URIs) > 1 || len(leaf.URIs) == 1 && leaf.URIs[0].Scheme != "spiffe":
		return nil, term.WithExit(term.ExitUsage, errors.New("an import needs a front-end's credentials, "+
			"and these are of a different kind"))
	case len(leaf.URIs) == 1:
		return leaf.URIs[0], nil
	}
	ctx, cancel := context.WithTimeout(ctx, i.Timeout)
	defer cancel()
	page, err := cluster.ListAccounts(ctx, wire.AccountQuery{Limit: 1})
	if err != nil {
		return nil, fmt.Errorf("asking the cluster which client has this key "+
			"(an import needs a front-end's key): %w", err)
	}
	return url.Parse(page.Caller)
}

// identifyImporter refuses any credentials but those of a front-end or an enroller.
func (i *FileImport) identifyImporter(ctx context.Context, conn Connection) (importer, error) {
	authority, err := conn.Credentials.Authority()
	if err != nil {
		return importer{}, err
	}
	id, err := i.findSPIFFEID(ctx, conn.Cluster, conn.TLS.Certificates[0].Leaf)
	if err != nil {
		return importer{}, err
	}
	path := strings.Split(strings.TrimPrefix(id.Path, "/"), "/")
	if len(path) < 3 || path[0] != "tenant" || path[2] != "frontend" && path[2] != "enroller" {
		return importer{}, term.WithExit(
			term.ExitUsage,
			fmt.Errorf("an import needs a front-end's certificate, but this one belongs to %s", id),
		)
	}
	return importer{
		id.String(), path[1],
		Target(authority, id.Host+"/"+path[1]),
	}, nil
}
