package server

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/node/nodetest"
)

// imageCall proposes to approve an image, or to cancel that.
type imageCall func(*client.Client, context.Context, wire.Image) (*wire.Proposal, error)

func TestImageIsProposedOnlyByOperators(t *testing.T) {
	approve, cancel := (*client.Client).ApproveImage, (*client.Client).CancelImage
	n := nodetest.New(t, withBodies)
	builtIn := func(lead time.Duration) wire.Image {
		version, hash := n.Now().Add(lead).UTC().Format(imageVersionLayout), strings.Repeat("a", 64)
		return wire.Image{Version: version, Folder: "http://files.example", KernelSHA256: hash, RootSHA256: hash}
	}
	r := (&rig{Node: n}).over(t, func(c *Config) { c.Image = builtIn(-time.Hour).Version })
	ctx, operator, image := t.Context(), r.client(t, "operator/olga"), builtIn(50*time.Minute)

	expectAfter := func(propose imageCall, want *wire.Image) {
		t.Helper()
		if _, err := propose(operator, ctx, image); err != nil {
			t.Fatal(err)
		}
		cluster, err := operator.GetCluster(ctx)
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, cluster.Image.Approved); diff != "" {
			t.Error(diff)
		}
	}

	frontend, _ := r.tenant(t, wire.Policy{})
	for _, propose := range []imageCall{approve, cancel} {
		problem(t, errorOf(propose(frontend, ctx, image)), "forbidden")
		problem(t, errorOf(propose(r.client(t, "auditor/ada"), ctx, image)), "forbidden")
	}

	expectAfter(approve, &image)
	noDate := image
	noDate.Version = "99999999.999999"
	for _, other := range []wire.Image{builtIn(-2 * time.Hour), builtIn(70 * time.Minute), noDate} {
		problem(t, errorOf(approve(operator, ctx, other)), "invalid")
		problem(t, errorOf(cancel(operator, ctx, other)), "invalid")
	}
	expectAfter(cancel, nil)
}
