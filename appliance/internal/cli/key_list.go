package cli

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/keylist"
	"strongroom.internal/appliance/internal/node/safe"
)

// keyRow is one version of a key.
type keyRow struct {
	Key      string    `json:"key"`
	Node     string    `json:"node,omitzero"`
	Version  uint32    `json:"version"`
	State    string    `json:"state"`
	Since    time.Time `json:"since,omitzero"`
	Age      string    `json:"age,omitzero"`
	Protects string    `json:"protects"`
	Where    string    `json:"where"`
	Rotation string    `json:"rotation"`
}

type keyTable struct {
	Rotation *wire.Rotation `json:"rotation,omitzero"`
	Keys     []keyRow       `json:"keys"`
}

func newKeyListCommand(o *connection) *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List the keys: what each protects, where it is, its age, and how it is rotated",
		Long:    "After a rotation of all keys, it also brings an operator's authority.pem up to date. It needs a quorum.",
		Example: "  strongroom key list",
		RunE: o.runRequest(func(q request) (any, error) {
			seen, err := fetchCurrentCluster(q)
			if err != nil {
				return nil, err
			}
			if len(seen.Keys.List) == 0 {
				return nil, errors.New("the node that answers lists no keys: it is still joining")
			}
			o.followRoots(q.ctx, q.Client, seen.Keys.Roots)
			table := keyTable{Rotation: seen.Keys.Rotation, Keys: buildKeyRows(seen.Keys.List, time.Now())}
			for i := 0; i < len(table.Keys) && o.Format != "json"; i++ {
				table.Keys[i].Since = time.Time{} // the table is wide enough
			}
			return table, nil
		}),
	}
}

// fetchCurrentCluster asks a node that has caught up, and that tells of each root that has ended. GetCluster alone waits for neither.
func fetchCurrentCluster(q request) (*wire.Cluster, error) {
	for asked := ""; ; {
		if _, err := q.GetClients(q.ctx); err != nil { // returns when the node has all that is committed
			return nil, err
		}
		seen, err := q.GetCluster(q.ctx)
		if err != nil || seen.Node == asked && !safe.IsSwitchingRoots(seen) { // otherwise the client may have changed its node in between
			return seen, err
		}
		if asked = seen.Node; safe.IsSwitchingRoots(seen) {
			select {
			case <-q.ctx.Done():
				return nil, fmt.Errorf("node %s has no certificate under the new root CA yet: "+
					"run this command again, or read that node's log", seen.Node)
			case <-time.After(time.Second / 4):
			}
		}
	}
}

func buildKeyRows(keys []wire.Key, now time.Time) (rows []keyRow) {
	for _, kind := range keylist.Kinds {
		for _, k := range keys {
			if k.Name != kind.Name {
				continue
			}
			row := keyRow{
				Key: k.Name, Node: k.Node, Version: k.Version, State: k.State, Since: k.Since,
				Protects: kind.Protects, Where: kind.Where, Rotation: kind.Rotation,
			}
			if !k.Since.IsZero() {
				row.Age = fmt.Sprintf("%dd", max(0, now.Sub(k.Since)/(24*time.Hour)))
			}
			rows = append(rows, row)
		}
	}
	return rows
}

// followRoots brings an operator's authority.pem up to date. Operators have no renewal that would.
func (o *connection) followRoots(ctx context.Context, cluster *client.Client, roots []wire.SignedRoot) {
	if o.operator == nil {
		return
	}

	folder, path := client.Folder(o.credentials), filepath.Join(o.credentials, client.AuthorityFile)
	switch hasChanged, err := folder.FollowRoots(ctx, roots); {
	case err != nil:
		o.Say("warning: %v. Copy %s from the data directory of a node", err, client.AuthorityFile)
	case len(roots) > 0 && !hasRoot(folder, roots[len(roots)-1]):
		o.Say("warning: %s lacks the cluster's newest root, because no safe that it names has signed that root. "+
			"Copy the file from the data directory of a node; on the image, type authority at the console", path)
	case hasChanged:
		if roots[len(roots)-1].EndSignature == nil {
			o.Say("%s has the new root now, and still the old one. When that has ended, run `strongroom key list`", path)
		} else {
			o.Say("%s no longer has the old root", path)
		}
		_, _ = cluster.GetCluster(ctx) // names them to the cluster; if it fails, the next command does
	}
}

// hasRoot reports whether a folder's authority.pem has the root. It compares keys, because certificates are renewed.
func hasRoot(folder client.Folder, root wire.SignedRoot) bool {
	text, errRead := folder.Authority()
	wanted, errParse := x509.ParseCertificate(root.Certificate)
	if errRead != nil || errParse != nil {
		return false
	}

	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		kept, err := x509.ParseCertificate(block.Bytes)
		if err == nil && bytes.Equal(kept.RawSubjectPublicKeyInfo, wanted.RawSubjectPublicKeyInfo) {
			return true
		}
	}
	return false
}

// fetchAndFollowRoots is followRoots beside another command, which reports it if no node answers.
func (o *connection) fetchAndFollowRoots(ctx context.Context, cluster *client.Client) {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	if seen, err := cluster.GetCluster(ctx); err == nil {
		o.followRoots(ctx, cluster, seen.Keys.Roots)
	}
}
