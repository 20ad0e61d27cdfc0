package cli

import (
	"context"
	"fmt"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/node/safe"
	"strongroom.internal/cluster/machine"
)

// finishFirstDay does what a new cluster needs while its safes are at hand. Whatever happens here, the cluster runs, and
// the status says what is left.
func (o *connection) finishFirstDay(ctx context.Context, safes []*safe.Safe) {
	s, err := o.awaitSettledStatus(ctx)
	if err != nil || len(s.Nodes) == 0 {
		return
	}

	if safes[0].IsRunningInSoftware() {
		if err := o.acknowledgeSoftwareSafe(ctx, s); err != nil {
			o.Warn(fmt.Sprintf("the software safe isn't acknowledged: %v", err))
		}
	}
	if !canDrillBackupPlace(&s.Nodes[0].ownView) {
		return
	}

	if safes[0].Info().Kind != config.TPM { // a process can use only one PKCS#11 library
		safes = safes[:1]
	}
	for _, drilled := range safes {
		if _, err := o.runDrill(ctx, drilled, &config.Backup{}, nil); err != nil {
			o.Warn(fmt.Sprintf("%s: %v", drilled.Path, err))
		}
	}
}

// acknowledgeSoftwareSafe records the decision that operators have signed in the text of the creation. An acknowledgement
// covers all modules, so a node in software still needs a command of its own.
func (o *connection) acknowledgeSoftwareSafe(ctx context.Context, s *clusterStatus) error {
	if s.hasNode(func(n nodeStatus) bool { return n.ModuleKind != string(machine.KindHardware) }) {
		return nil
	}
	cluster, ctx, end, err := o.connectWithTimeout(ctx)
	if err != nil {
		return err
	}
	defer end()

	const reason = "The operators have signed for a safe in software when they created the cluster"
	_, err = cluster.WriteLogRemark(ctx, wire.LogRemark{Text: reason, AcknowledgeSoftware: true})
	return err
}
