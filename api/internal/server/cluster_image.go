package server

import (
	"context"
	"fmt"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

var imageOperations = []operation{
	newOperation("POST /v1/images", operator, "approve-image", "Propose an update of the appliance's image", `
It needs M-of-N approval. Then the nodes that boot the image install it, and restart in turn. Its
version must not be older than the running image, or more than an hour ahead of the cluster's time.`,
		(*API).proposeImage).withStatusCreated(),
	newOperation("POST /v1/images/cancellations", operator, "cancel-image", "Propose to cancel the approved update", `
Send image.approved of the cluster. One operator is enough. Nodes that have booted the image keep it. A restore cancels
the update too.`, (*API).proposeToCancelImage).withStatusCreated(),
}

const (
	imageVersionLayout = "20060102.150405"
	// maxImageLead is how far the clock of the machine that builds an image may be ahead of the cluster's.
	maxImageLead = time.Hour
)

func (a *API) proposeImage(ctx context.Context, c *call, r *wire.Image) (*wire.Proposal, error) {
	image, err := parseImage(r)
	if err != nil {
		return nil, err
	}
	if err := a.checkImageVersion(image.Version); err != nil {
		return nil, invalidField("image", err.Error())
	}

	return a.proposeToOperators(ctx, c, machine.Command{SetImage: &machine.SetImage{Image: &image}})
}

// checkImageVersion refuses an appliance image whose version, which is its build time, is older than the running
// image's or lies in the future. Nodes wouldn't install an older one, and a future one would block all updates until
// its date.
func (a *API) checkImageVersion(version string) error {
	if version < a.image {
		return fmt.Errorf("is older than the running image %s. To go back to a release, build it again", a.image)
	}

	now := a.node.Now().UTC()
	if version > now.Add(maxImageLead).Format(imageVersionLayout) {
		return fmt.Errorf("is from the future: the cluster's time is %s. Nodes would take no other update until then. "+
			"Correct the clock of the machine that has built it, and build it again", now.Format(imageVersionLayout))
	}
	return nil
}

func (a *API) proposeToCancelImage(ctx context.Context, c *call, r *wire.Image) (*wire.Proposal, error) {
	image, err := parseImage(r)
	if err != nil {
		return nil, err
	}
	if err := a.node.Sync(ctx); err != nil {
		return nil, err
	}

	approved, err := node.View(a.node, machine.State.ApprovedImage)
	if err != nil {
		return nil, err
	}
	if approved.Image != image {
		return nil, invalidField("image", "isn't the approved one, so there is nothing to cancel")
	}
	return a.proposeToOperators(ctx, c, machine.Command{SetImage: &machine.SetImage{}})
}

// parseImage validates and converts the description of an image.
func parseImage(r *wire.Image) (machine.Image, error) {
	image := machine.Image{Version: r.Version, Folder: r.Folder, Kernel: r.KernelSHA256, Root: r.RootSHA256}
	if err := image.Validate(); err != nil {
		return image, invalidField("image", err.Error())
	}
	return image, nil
}

func (a *API) readImageStatus() (wire.ImageStatus, error) {
	status := wire.ImageStatus{Running: a.image}
	approved, err := node.View(a.node, machine.State.ApprovedImage)
	if i := approved.Image; i.Version != "" {
		status.Approved = &wire.Image{Version: i.Version, Folder: i.Folder, KernelSHA256: i.Kernel, RootSHA256: i.Root}
	}
	return status, err
}

// Troubles lists what needs an operator, as this node sees it.
func (a *API) Troubles(ctx context.Context) ([]wire.Trouble, error) {
	status, err := a.node.Status(ctx)
	if err != nil {
		return nil, err
	}
	return a.findTroubles(ctx, &status)
}

// SetMachineFaults replaces the faults of the node's machine, which it reports as troubles.
func (a *API) SetMachineFaults(faults []string) { a.health.SetMachineFaults(faults) }
