package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/backups"
	"strongroom.internal/appliance/internal/node/datadir"
	"strongroom.internal/appliance/internal/node/module"
	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

func newBackupCommand(o *connection) *cobra.Command {
	var after string
	c := &cobra.Command{
		Use:   "make FILE",
		Short: "Create a backup",
		Long: `Writes all accounts and the audit log to a new file, and reads the file back. Only hardware with the cluster keys can
decrypt it: a node's TPM or HSM, or the safe. So keep the safe and its two PINs apart from the backups.

With --after, the file contains all accounts, but only those log entries missing from the earlier backup. Keep both files:
without the earlier one, a restore loses its log entries. After a restore or a rotation of the wrapping key, begin again
without --after.`,
		Example: `  strongroom backup make monday.backup
  strongroom backup make tuesday.backup --after monday.backup`,
		RunE: func(c *cobra.Command, args []string) error {
			cluster, _, err := o.connect()
			if err != nil {
				return err
			}
			defer cluster.Close()
			var earlier *backup.About
			if after != "" {
				a, err := backups.DescribeFile(c.Context(), after)
				if err != nil {
					return err
				}
				earlier = &a
			}
			made, err := o.saveAndReportBackup(c.Context(), cluster, args[0], earlier)
			if err != nil {
				return err
			}
			return o.Print(summarizeBackup(args[0], made))
		},
	}
	c.Flags().StringVar(&after, "after", "", "Earlier backup that contains the older log entries")
	_ = c.MarkFlagFilename("after")
	return newCommandGroup("backup", "Create and verify backups", "", o.addConnectionFlags(c), o.addDrill(newVerifyBackupCommand(o.Terminal)))
}

// backupSummary is a backup as commands show it.
type backupSummary struct {
	File       string    `json:"file"`
	Cluster    string    `json:"cluster"`
	Made       time.Time `json:"made"`
	LogEntries int64     `json:"log_entries"`
	From       int64     `json:"from,omitzero"` // an earlier backup has the log before this entry
	Bytes      int64     `json:"bytes,omitzero"`
	State      string    `json:"state"` // SHA-256
	SignedBy   []string  `json:"signed_by,omitzero"`
}

func summarizeBackup(path string, a backup.About) backupSummary {
	line := backupSummary{
		File: path, Cluster: a.Cluster, Made: a.Made, LogEntries: a.Entries(), From: a.From,
		State: fmt.Sprintf("%x", a.State), SignedBy: a.Signers,
	}
	if info, err := os.Stat(path); err == nil {
		line.Bytes = info.Size()
	}
	return line
}

// noteBackupCheck has the node log that its module opens a backup. A failure is only a warning, because backups have to
// be checked on broken nodes too.
func noteBackupCheck(t *term.Terminal, dataDir string, a backup.About) {
	_, err := datadir.ReadIdentity(dataDir)
	if err == nil {
		err = node.NoteBackupCheck(dataDir, a, time.Now())
	}
	if err != nil {
		t.Warn(fmt.Sprintf("this check gets no entry in the audit log: %v", err))
	}
}

func newVerifyBackupCommand(t *term.Terminal) *cobra.Command {
	var files []string
	c := withNodeConfig(t, &cobra.Command{
		Use:   "verify [FILE...]",
		Short: "Check a backup on a node, or prove with the safe that it can be restored",
		Long: `Reads the whole backup, and writes nothing of its content to the disk.
If the backup was made with --after, name the earlier ones too. For scheduled backups, name the folder or
s3://BUCKET/PREFIX. Then the command checks the newest one.

With --safe, this is the recovery drill. Run it on your key ceremony machine. It asks for the safe's secrets, decrypts the backup
in the safe, unwraps seeds there, and says who would have to sign a restore. It starts no cluster. If your cluster answers, the
result goes into its log, and strongroom cluster status shows it. Without a FILE, a node makes a backup now, and sends it from
the backup place. If the nodes make scheduled backups, only a drill of those proves the recovery.

Without --safe, run it on a node of the cluster: strongroom serve can keep running. The node logs the check.
Then the command rejects a state that this node hasn't signed. Run it on a different node from the one that made the backup: an attacker with
root there can forge a backup. Write down the SHA-256 of the state. Before a restore, operators compare it with the text that they sign.`,
		Example: `  strongroom backup verify --safe /media/stick/safe
  strongroom backup verify monday.backup --safe /media/stick/safe
  strongroom backup verify monday.backup tuesday.backup --config n1.toml
  strongroom backup verify s3://backups/main --config n1.toml`,
		PreRun: func(_ *cobra.Command, args []string) { files = args },
	}, func(ctx context.Context, cfg *config.Config) (any, error) {
		chain, err := backups.Find(ctx, &cfg.Backup, files)
		if err != nil {
			return nil, err
		}
		if chain.PassedOver != nil {
			t.Warn(fmt.Sprintf("%v. So an earlier backup is checked", chain.PassedOver))
		}
		if err := chain.CheckHasWholeLog(); err != nil {
			t.Warn(err.Error()) // engine.Verify refuses that, unless the nodes had deleted those entries anyway
		}
		pool, err := module.Open(ctx, cfg, cfg.CommandLogger(t.Err))
		if err != nil {
			return nil, err
		}
		defer pool.Close()

		chain.BeforeKeyUse = func(a backup.About) { noteBackupCheck(t, cfg.Node.DataDir, a) }
		about := chain.Newest()
		line := summarizeBackup(chain.Paths[len(chain.Paths)-1], about)
		err = chain.Read(ctx, pool, engine.Config{}, t.Say, func(engineConfig engine.Config, files []engine.BackupFile) error {
			return engine.Verify(engineConfig, files, machine.Bulk, func(r engine.Reader, signers []string) error {
				s := machine.State{Reader: r}
				line.SignedBy, about.Signers = signers, signers
				roster, _, failed := s.Roster()
				versions, err := module.WrappingVersions(ctx, pool)
				if err = errors.Join(failed, err); err == nil {
					_, err = s.Revised(&roster, versions) // refuses what an old version has sealed that was destroyed
				}
				if err != nil {
					return err
				}
				last, _ := (&datadir.Memory{Dir: cfg.Node.DataDir}).Last() // it only chooses the words of a refusal
				return backups.CheckSignedHere(ctx, pool, s, about, last.Tree)
			})
		})
		if err != nil {
			return nil, err
		}
		t.Say("the backup is good as far as this node can tell: it is whole, and its state is signed")
		t.Say("not checked: the seeds in it, the safe's keys and secrets, and the keys of the operators. A restore needs them all")
		t.Say("`strongroom backup verify --safe FOLDER BACKUP` tries the safe and the seeds")
		if chain.IsScheduled() {
			t.Warn(fmt.Sprintf("the nodes can delete this backup once they have made %d more (backup.keep). "+
				"Verify a newer one before then, or keep a copy of the files", cfg.Backup.Keep))
		}
		return line, nil
	})
	return c
}
