package cli

import (
	"archive/zip"
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"os/exec"
	"path"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/redact"
	"strongroom.internal/appliance/internal/base/release"
	"strongroom.internal/cluster/node"
)

// maxJournalLines is how much of the local journal a support bundle gets.
const maxJournalLines = "5000"

func newSupportBundleCommand(o *connection) *cobra.Command {
	var nodeConfig string
	c := &cobra.Command{
		Use:   "support-bundle FILE",
		Short: "Write a ZIP file for your support, without secrets or users' names",
		Long: `Collects the status, and from each node its configuration, its metrics and the newest lines of its own log. That also works
for nodes with the disk image. Run on a node, it adds that machine's journal, even if the node is down.

The file has the names of hosts, tenants and clients. It has no PIN, key, seed or password, and no name of a user, an
officer or an operator. It needs the key of an operator or a monitor. On a node, root needs none.`,
		Example: "  strongroom cluster support-bundle support.zip",
		RunE: func(c *cobra.Command, args []string) error {
			bundle, err := o.collectSupportBundle(c.Context(), nodeConfig)
			if err != nil {
				return err
			}

			o.Warn(bundle.gaps...)
			archive, err := bundle.encode()
			if err != nil {
				return err
			}
			return writeFileAnswer(o.Terminal, fileAnswer{path: args[0], text: archive})
		},
	}
	c.Flags().StringVar(&nodeConfig, "config", "", nodeConfigHelp)
	return c
}

// supportBundle is the content of the file. Whatever can't be collected is a gap, and no error.
type supportBundle struct {
	files  map[string]string
	gaps   []string
	people []string // whose names are replaced
}

func (o *connection) collectSupportBundle(ctx context.Context, nodeConfig string) (*supportBundle, error) {
	b := &supportBundle{files: map[string]string{}}
	isOnNode := o.chooseNodeConfig(nodeConfig) != ""
	if isOnNode {
		b.addJournal(ctx)
	}

	in, err := o.newInspectorAnywhere(nodeConfig)
	if err != nil && isOnNode { // a fault in the configuration has probably stopped the node
		b.addGap("the status", err)
		return b, nil
	}
	if err != nil {
		return nil, err
	}
	defer in.close()

	status, err := in.fetchClusterStatus(ctx)
	if err != nil {
		b.addGap("the status", err)
		return b, nil
	}
	b.addStatus(status)
	for _, n := range status.Nodes {
		b.addNode(ctx, in, n)
	}
	return b, nil
}

func (b *supportBundle) addGap(what string, cause error) {
	b.gaps = append(b.gaps, fmt.Sprintf("the bundle lacks %s: %s", what, redact.Error(cause.Error())))
}

func (b *supportBundle) addJournal(ctx context.Context) {
	journal, err := exec.CommandContext(ctx, "journalctl", "--unit=strongroom", "--unit=strongroom-module",
		"--lines="+maxJournalLines, "--output=cat", "--no-pager").Output()
	if err != nil {
		b.addGap("this machine's journal", err)
		return
	}
	b.files["journal.log"] = redact.Log(string(journal))
}

func (b *supportBundle) addStatus(s *clusterStatus) {
	b.people = s.listPeople()
	for i, t := range s.Troubles {
		if t.Cause == "upkeep-fails" || t.Cause == "file-damaged" { // their errors can quote an account's name
			s.Troubles[i].Text = redact.Error(t.Text)
		}
		if t.Cause == "roots-outdated" || t.Cause == "clients-refused" { // about officers, and strangers' claims
			s.Troubles[i].Text, s.Troubles[i].Subject, s.Troubles[i].Fix = redact.Mark, "", ""
		}
	}

	text, err := wire.Marshal(s)
	if err != nil {
		b.addGap("the status", err)
		return
	}
	b.files["status.json"] = redact.URLs(string(text))
}

// listPeople returns the names of people that the status can have.
func (s *clusterStatus) listPeople() []string {
	people := slices.Clone(s.Operators)
	for _, officer := range s.officersWithoutAccount {
		people = append(people, path.Base(officer))
	}
	if s.Recovery != nil {
		for _, safe := range s.Recovery.Safes {
			people = append(people, safe.Keeper, safe.SecretHolder)
		}
		for _, risk := range s.Recovery.Risks {
			people = append(people, risk.Subject) // an operator, or a former one
		}
	}
	for _, p := range s.WaitingProposals {
		people = append(people, p.ProposedBy)
	}
	return slices.DeleteFunc(people, func(name string) bool { return name == "" })
}

func (b *supportBundle) addNode(ctx context.Context, in *inspector, n nodeStatus) {
	if !node.ValidName(n.ID) { // it becomes a folder's name
		return
	}

	var diagnostics wire.Diagnostics
	address := cmp.Or(n.answeredAt, n.APIAddress)
	if err := in.getJSON(ctx, address, "/v1/diagnostics", &diagnostics); err != nil {
		b.addGap("node "+n.ID, err)
		return
	}
	b.files[n.ID+"/strongroom.toml"] = diagnostics.Config
	b.files[n.ID+"/metrics.txt"] = diagnostics.Metrics
	b.files[n.ID+"/node.log"] = diagnostics.Log
}

func (b *supportBundle) encode() ([]byte, error) {
	now := time.Now().UTC()
	about := fmt.Sprintf("Made at %s by Strongroom %s.\n", now.Format(time.RFC3339), release.Version)
	for _, gap := range b.gaps {
		about += gap + "\n"
	}
	b.files["README.txt"] = about

	var out bytes.Buffer
	archive := zip.NewWriter(&out)
	for _, name := range slices.Sorted(maps.Keys(b.files)) {
		file, err := archive.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Deflate, Modified: now})
		if err != nil {
			return nil, err
		}
		if _, err := file.Write([]byte(redact.Names(b.files[name], b.people))); err != nil {
			return nil, err
		}
	}
	err := archive.Close()
	return out.Bytes(), err
}
