package cli

import (
	"crypto/ed25519"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/cluster/machine"
)

func newLogStartDeletingCommand(o *connection) *cobra.Command {
	var keepers []string
	var act *machine.StartDeleting
	c := &cobra.Command{
		Use:   "start-deleting DAYS --keeper NAME=KEY --keeper NAME=KEY",
		Short: "Have the nodes delete entries that are older than DAYS, once two keepers have copies",
		Long: `A keeper is a machine, other than a node, that runs strongroom audit keep. Ask its owner for the key before you
sign. To replace a keeper, run this again with all keepers. retention.md has the procedure.`,
		Example: "  strongroom log start-deleting 90 --keeper basement=basement.pub --keeper branch=branch.pub",
		PreRunE: func(c *cobra.Command, args []string) (err error) {
			if act, err = parseStartDeleting(args[0], keepers); err != nil {
				return usageError(c, err)
			}
			return nil
		},
		RunE: o.runRequest(func(q request) (any, error) {
			r := wire.NewLogDeletion{KeepDays: act.KeepDays}
			for _, k := range act.Keepers {
				r.Keepers = append(r.Keepers, wire.LogKeeper{Name: k.Name, Key: hex.EncodeToString(k.Key[:])})
			}

			o.expectedLines = append(act.KeeperLines(), fmt.Sprintf("keep_days: %d", act.KeepDays))
			return q.StartLogDeletion(q.ctx, r)
		}),
	}
	c.Flags().StringArrayVar(&keepers, "keeper", nil,
		"NAME=KEY: a name of your choice, and what strongroom audit keeper-key has printed, or a file with it; 2 to 8 times")
	return c
}

func parseStartDeleting(days string, keepers []string) (_ *machine.StartDeleting, err error) {
	act := &machine.StartDeleting{}
	if act.KeepDays, err = strconv.Atoi(days); err != nil {
		return nil, errors.New("DAYS must be a whole number")
	}

	for i, flag := range keepers {
		name, keyOrPath, _ := strings.Cut(flag, "=")
		key, err := readKeeperPublicKey(keyOrPath)
		if err != nil {
			return nil, fmt.Errorf("--keeper number %d must be NAME=FILE or NAME=KEY: %w", i+1, err)
		}
		act.Keepers = append(act.Keepers, machine.Keeper{Name: name, Key: [ed25519.PublicKeySize]byte(key)})
	}
	return act, act.Validate()
}

func readKeeperPublicKey(keyOrPath string) (ed25519.PublicKey, error) {
	digits := keyOrPath
	if isPath := strings.Trim(keyOrPath, "0123456789abcdefABCDEF") != ""; isPath {
		text, err := textfile.ReadPublic(keyOrPath, textfile.Small)
		if err != nil {
			return nil, err
		}
		digits = strings.TrimSpace(string(text))
	}

	key, err := hex.DecodeString(digits)
	if err != nil || len(key) != ed25519.PublicKeySize {
		return nil, errors.New("the public key is the 64 hexadecimal digits that `strongroom audit keeper-key` prints")
	}
	return key, nil
}

func newLogStopDeletingCommand(o *connection) *cobra.Command {
	return &cobra.Command{
		Use:   "stop-deleting",
		Short: "Stop the deletion of old entries; one operator is enough",
		Long: `This also cancels all open proposals that delete entries, and later ones mention the stop. The keepers
continue to copy. To resume, operators approve strongroom log start-deleting again.`,
		Example: "  strongroom log stop-deleting",
		RunE:    o.runRequest(func(q request) (any, error) { return q.StopLogDeletion(q.ctx) }),
	}
}

func newLogKeepCopiesFromCommand(o *connection) *cobra.Command {
	var keeper string
	c := &cobra.Command{
		Use:   "keep-copies-from DAY",
		Short: "Accept that the keepers' copies are missing the entries before a day",
		Long: `Use this before you delete old exports, or to accept a loss that can't be repaired. It deletes nothing, but
keepers and cluster status no longer warn about missing entries from before DAY (UTC). To undo it, set an earlier day.
If a keeper has a day of its own, the later of the two applies.`,
		Example: `  strongroom log keep-copies-from 2026-01-01
  strongroom log keep-copies-from 2026-04-01 --keeper branch`,
		PreRunE: func(c *cobra.Command, args []string) error {
			if _, err := time.Parse(time.DateOnly, args[0]); err != nil {
				return usageError(c, errors.New("give a day such as 2026-04-01"))
			}
			return nil
		},
		RunE: o.runRequest(func(q request) (any, error) {
			scope := "all"
			if keeper != "" {
				scope = "only " + keeper
			}

			o.expectedLines = []string{"keepers: " + scope, "day: " + q.args[0]}
			return q.PutLogCopyRetention(q.ctx, wire.LogCopyRetention{KeepFrom: q.args[0], Keeper: keeper})
		}),
	}
	c.Flags().StringVar(&keeper, "keeper", "", "Name of the one keeper to which this applies (default: all)")
	return c
}
