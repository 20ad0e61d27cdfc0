package cli

import (
	"errors"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"strongroom.internal/appliance/internal/admin/provision"
	"strongroom.internal/appliance/internal/admin/setup"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/node/bootstrap"
	"strongroom.internal/appliance/internal/node/fence"
	"strongroom.internal/appliance/internal/node/pairing"
	"strongroom.internal/appliance/internal/node/safe"
	"strongroom.internal/cluster/machine"
)

func newClusterCreateCommand(o *connection) *cobra.Command {
	creation := provision.Creation{Safe: &safe.Safe{Terminal: o.Terminal}}
	var operatorFlags []string
	var custody custodyFlags
	var ownName string
	var wait time.Duration
	c := &cobra.Command{
		Use:   "create [CODE...] --safe FOLDER --trust-domain DOMAIN",
		Short: "Create a cluster on nodes that show pairing codes",
		Long: `Run it on your own machine, which must not be a node. Give the pairing code of each node, from strongroom setup --pair, and
the code of each other operator, from strongroom operators key. Without codes, it reads them from stdin.

The safe takes two people: you keep its folder, and another operator types its secrets here. A job gives --single-custodian.

It tests the nodes' clocks and ports, creates the safe, and has you sign for the cluster. Then it prints the cluster code, and waits
until enough other operators have signed with strongroom cluster connect. Only then does the safe generate the keys. The command
exits when all nodes are voters, and you are connected. Before that, it runs the drill if the backups go off the nodes. It
ends with what strongroom cluster status --strict still wants.

If it stops, run it again with the same codes: it continues.`,
		Example: "  strongroom cluster create --safe /media/stick/safe --trust-domain strongroom.example NODE1 NODE2 NODE3 BOB CAROL",
		RunE: func(c *cobra.Command, args []string) (err error) {
			codes, err := readCodes(o.Terminal, c, args)
			if err != nil {
				return err
			}
			if len(codes.Clusters) > 0 {
				return usageError(c, errors.New(
					"this command doesn't take a cluster's code: that code is for `strongroom cluster connect`"))
			}
			if creation.Operators, err = listOperators(codes.Operators, operatorFlags); err != nil {
				return usageError(c, err)
			}
			if ownName != "" {
				if _, err := o.provideOperatorKey(c, ownName, keyFlags{}); err != nil {
					return err
				}
			}
			operator, err := o.newOperator(wait)
			if err != nil {
				return err
			}
			defer func() { err = errors.Join(err, creation.Safe.Close()) }()
			creation.ChooseCustodians = func(self string, roster *machine.Roster) (machine.Custodians, error) {
				return custody.choose(o.Terminal, roster, machine.Custodians{Keeper: self})
			}
			creation.Nodes = codes.Nodes
			connected, err := operator.Create(c.Context(), creation)
			if err != nil {
				return err
			}
			o.nodes = connected.Nodes
			o.provideRecoveryKeys(c.Context(), creation.Safe)
			safes := []*safe.Safe{creation.Safe}
			if second := o.offerSecondSafe(c.Context(), creation.Safe, creation.NewSafe.Device); second != nil {
				defer func() { err = errors.Join(err, second.Close()) }()
				safes = append(safes, second)
			}
			o.reportSafes(c.Context(), creation.Safe)
			o.finishFirstDay(c.Context(), safes)
			if err := o.Print(connected); err != nil {
				return err
			}
			o.sayRemainingSteps(c.Context(), filepath.Dir(creation.Safe.Path))
			return nil
		},
	}
	addSafeFlag(c, &creation.Safe.Path)
	addNewSafeFlags(c, "safe", &creation.NewSafe)
	addWaitFlag(c, &wait)
	custody.addTo(c)
	c.Flags().StringVar(&ownName, "as", "", "Your name as an operator; generates your key if you have none")
	c.Flags().StringVar(&creation.TrustDomain, "trust-domain", "", trustDomainHelp)
	c.Flags().StringArrayVar(&operatorFlags, "operator", nil, operatorsHelp)
	c.Flags().IntVar(&creation.Approvals, "approvals", 0, "How many operators must approve a privileged operation (default 2)")
	_ = c.MarkFlagRequired("trust-domain")
	return c
}

const trustDomainHelp = "Name of the cluster in every certificate, such as strongroom.example; it can't be changed"

// addNewSafeFlags adds the flags about the safe that the flag with this name makes.
func addNewSafeFlags(c *cobra.Command, name string, n *setup.NewSafe) {
	c.Flags().StringVar(&n.Kind, name+"-kind", "", "Kind of a new safe for nodes with TPMs: tpm or software (default: ask)")
	c.Flags().StringVar(&n.Device, name+"-tpm", "/dev/tpmrm0", "TPM of a new safe of the kind tpm")
	c.Flags().StringVar(&n.OwnerPasswordFile, name+"-owner-password-file", "", "File of mode 600 with the owner password of that TPM, if it has one")
}

func addWaitFlag(c *cobra.Command, wait *time.Duration) {
	c.Flags().Var(newDurationFlag(wait, 8*time.Hour), "wait", "Time to wait for other operators, and for the nodes")
}

func listOperators(codes []pairing.OperatorCode, flags []string) (all []machine.Operator, err error) {
	for _, code := range codes {
		all = append(all, machine.Operator{Name: code.Name, Key: code.Key})
	}
	named, err := bootstrap.ParseOperators(flags, 0)
	if err != nil {
		return nil, err
	}
	for _, o := range named.Operators {
		operator, err := machine.ParseOperator(o.Name, o.Key)
		if err != nil {
			return nil, err
		}
		all = append(all, operator)
	}
	return all, nil
}

func newClusterRestoreCommand(o *connection) *cobra.Command {
	r := provision.Restoration{Safe: &safe.Safe{Terminal: o.Terminal}, Bucket: config.Defaults().Backup}
	var wait time.Duration
	c := &cobra.Command{
		Use:   "restore [CODE...] --safe FOLDER --backup FILE",
		Short: "Restore a cluster from a backup, on new nodes that show pairing codes",
		Long: `Do this only when most nodes are lost permanently. Switch all others off first. If they come back, they stop
only if a restored node reaches them within a day, and before their operators approve anything.

Run it where the safe is. Give the pairing code of each new node, from strongroom setup --pair. Without codes, it reads them from
stdin. It shows what is lost, has you sign, and prints the cluster code. Then it waits until enough other operators have
signed with strongroom cluster connect. It exits when all nodes are voters, and says what users will notice.

If it stops, run it again with the same codes: it continues.`,
		Example: "  strongroom cluster restore --safe /media/stick/safe --backup monday.backup NODE1 NODE2 NODE3",
		RunE: func(c *cobra.Command, args []string) (err error) {
			codes, err := readCodes(o.Terminal, c, args)
			if err != nil {
				return err
			}
			if len(codes.Operators)+len(codes.Clusters) > 0 {
				return usageError(c, errors.New("give only the pairing codes of nodes: the safe knows the operators"))
			}
			if r.Bucket.KeyFile != "" {
				if r.Bucket.KeyFile, err = filepath.Abs(r.Bucket.KeyFile); err != nil {
					return err
				}
			}
			operator, err := o.newOperator(wait)
			if err != nil {
				return err
			}
			defer func() { err = errors.Join(err, r.Safe.Close()) }()
			r.Nodes, r.FormerNodes = codes.Nodes, o.listKnownNodes()
			connected, err := operator.Restore(c.Context(), r)
			if err != nil {
				return err
			}
			o.nodes = connected.Nodes
			o.provideRecoveryKeys(c.Context(), r.Safe)
			return o.Print(connected)
		},
	}
	addSafeFlag(c, &r.Safe.Path)
	addWaitFlag(c, &wait)
	addBucketFlags(c, &r.Bucket)
	c.Flags().StringArrayVar(&r.Backups, "backup", nil, "Backup file, once for each of a chain; or one folder or s3://BUCKET/PREFIX "+
		"of scheduled backups, and then the name of one in it if you don't want the newest")
	c.Flags().BoolVar(&r.Overrides, fence.OverrideFlag, false, overrideHelp)
	c.Flags().StringVar(&r.Checkpoint, "checkpoint", "", checkpointHelp)
	addRevocationFlags(c, &r.Exports)
	_ = c.MarkFlagRequired("backup")
	return c
}

const checkpointHelp = "File with the newest checkpoint of the audit log that an auditor or a witness has: " +
	"it shows how much is lost. Not needed with --export"

func newClusterConnectCommand(o *connection) *cobra.Command {
	var wait time.Duration
	c := &cobra.Command{
		Use:   "connect [CODE...]",
		Short: "Sign for a new or restored cluster, and connect to it",
		Long: `Give the cluster code, which another operator has got from strongroom cluster create, cluster restore or cluster code. Get
it from them in person, or in another way that you trust. Without a code, the command reads it from stdin.

If the nodes wait for signatures, it shows the nodes, the safe and the operators, and has you sign. When the cluster runs, it
checks that each node agrees with the code. Then it writes authority.pem and client.toml, so that your other commands work.`,
		Example: "  strongroom cluster connect CODE",
		RunE: func(c *cobra.Command, args []string) error {
			codes, err := readCodes(o.Terminal, c, args)
			if err != nil {
				return err
			}
			if len(codes.Clusters) != 1 || len(codes.Nodes)+len(codes.Operators) > 0 {
				return usageError(c, errors.New("give one code of a cluster, which begins with srcluster1-"))
			}
			operator, err := o.newOperator(wait)
			if err != nil {
				return err
			}
			connected, err := operator.Connect(c.Context(), codes.Clusters[0])
			if err != nil {
				return err
			}
			return o.Print(connected)
		},
	}
	addWaitFlag(c, &wait)
	return c
}

func newClusterCodeCommand(o *connection) *cobra.Command {
	return &cobra.Command{
		Use:     "code",
		Short:   "Print the code with which another operator connects",
		Long:    "The code has no secret. It works in strongroom cluster connect until the operators or the nodes change.",
		Example: "  strongroom cluster code",
		RunE: o.runRequest(func(q request) (any, error) {
			seen, err := q.GetCluster(q.ctx)
			if err != nil {
				return nil, err
			}
			code, err := pairing.NewClusterCode(seen)
			if err != nil {
				return nil, err
			}
			return alreadyPrinted{}, printCode(o.Terminal, code.Text())
		}),
	}
}
