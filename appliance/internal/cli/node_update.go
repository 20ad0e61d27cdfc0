package cli

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/text"
)

func newNodeUpdateCommand(o *connection) *cobra.Command {
	var checksums string
	c := &cobra.Command{
		Use:   "update URL --checksums FILE",
		Short: "Propose a new image for the nodes",
		Long: `For nodes that boot the appliance's image. URL is the folder on your web server that has the update's two files. When operators
have approved it, each node fetches them, compares their hashes, and restarts when the others can do without it.`,
		Example: "  strongroom node update https://files.example/strongroom --checksums bin/image/update/SHA256SUMS",
		RunE: o.runRequest(func(q request) (any, error) {
			text, err := textfile.ReadPublic(checksums, textfile.Small)
			if err != nil {
				return nil, fmt.Errorf("--checksums: %w", err)
			}
			image, err := parseImageChecksums(text)
			if err != nil {
				return nil, term.WithExit(term.ExitUsage, fmt.Errorf("%s: %w", checksums, err))
			}
			image.Folder = q.args[0]
			o.expectedLines = image.Lines()
			return q.ApproveImage(q.ctx, wire.Image{
				Version: image.Version, Folder: image.Folder, KernelSHA256: image.Kernel, RootSHA256: image.Root,
			})
		}),
	}
	c.Flags().StringVar(&checksums, "checksums", "", "File SHA256SUMS of the update; take it from the build, not from the web server")
	_ = c.MarkFlagRequired("checksums") // the flag exists
	return c
}

var imageChecksums = text.NewPattern(`^\s*([0-9a-f]{64})\s+\*?strongroom_([0-9.]+)\.efi\s+([0-9a-f]{64})\s+\*?strongroom_([0-9.]+)\.root\s*$`)

func parseImageChecksums(text []byte) (machine.Image, error) {
	found := imageChecksums.FindStringSubmatch(string(text))
	if found == nil || found[2] != found[4] {
		return machine.Image{}, errors.New("must have the hashes of one version's files .efi and .root, as `make image` writes them to update/SHA256SUMS")
	}
	return machine.Image{Version: found[2], Kernel: found[1], Root: found[3]}, nil
}

func newNodeCancelUpdateCommand(o *connection) *cobra.Command {
	return &cobra.Command{
		Use:     "cancel-update",
		Short:   "Withdraw the approval of an image",
		Long:    "One operator is enough. Nodes that have booted the image already keep it.",
		Example: "  strongroom node cancel-update",
		RunE: o.runRequest(func(q request) (any, error) {
			cluster, err := q.GetCluster(q.ctx)
			if err != nil {
				return nil, err
			}
			if cluster.Image.Approved == nil {
				o.Say("no image is approved")
				return alreadyPrinted{}, nil
			}
			return q.CancelImage(q.ctx, *cluster.Image.Approved)
		}),
	}
}
