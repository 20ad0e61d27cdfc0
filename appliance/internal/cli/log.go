package cli

import (
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/machine"
)

func newLogCommand(o *connection) *cobra.Command {
	return o.addConnectionFlags(newCommandGroup("log", "Read, search, follow, prove and prune the audit log", `
The audit log records sign-ins, backups and changes. Auditors and operators read it. Operators set how long it is
kept, and who else signs it.`,
		&cobra.Command{
			Use:     "get",
			Short:   "Show the trees of the log, its witnesses and keepers, and how long entries are kept",
			Long:    "There is one tree for each year. The last one grows.",
			Example: "  strongroom log get",
			RunE:    o.runRequest(func(q request) (any, error) { return q.GetLog(q.ctx) }),
		},
		newLogEntriesCommand(o), newLogFollowCommand(o), newLogProofCommand(o), newLogRequestIDCommand(o),
		&cobra.Command{
			Use:     "set-retention DAYS",
			Short:   "Set the minimum number of days to keep entries; 0 keeps them for ever",
			Long:    "If automatic deletion is on, it follows the new number of days. 0 turns it off.",
			Example: "  strongroom log set-retention 730",
			RunE: o.runRequest(func(q request) (any, error) {
				days, err := strconv.Atoi(q.args[0])
				if err != nil {
					return nil, term.WithExit(term.ExitUsage, errors.New("DAYS must be a whole number"))
				}
				o.expectedLines = []string{fmt.Sprintf("keep_days: %d", days)}
				return q.PutLogRetention(q.ctx, wire.LogRetention{KeepDays: days})
			}),
		},
		newLogSetWitnessesCommand(o),
		newLogStartDeletingCommand(o), newLogStopDeletingCommand(o), newLogKeepCopiesFromCommand(o),
		newLogPruneCommand(o)))
}

// logRow is an entry in a table.
type logRow struct {
	Entry     int64     `json:"entry"`
	Time      time.Time `json:"time"`
	Operation string    `json:"operation"`
	Outcome   string    `json:"outcome"`
	Tenant    string    `json:"tenant"`
	Account   string    `json:"account"`
	Key       string    `json:"key"`
	Subject   string    `json:"subject"`
	Actor     string    `json:"actor"`
	Node      string    `json:"node"`
	Kind      string    `json:"kind"`
	What      string    `json:"what"`
}

// printEntries prints entries: as they are, or as a table.
func printEntries(t *term.Terminal, entries []string) error {
	rows := make([]logRow, len(entries))
	for i, text := range entries {
		e, err := audit.ParseEntry([]byte(text))
		if err != nil {
			return fmt.Errorf("reading an entry: %w: the node that answered must not be trusted", err)
		}
		if t.Format == "json" {
			if term.IsTerminal(t.Out) {
				text = term.Escape(text)
			}
			fmt.Fprintln(t.Out, text)
			continue
		}
		operation := audit.DescribeOperation(e.Operation)
		rows[i] = logRow{
			e.Index, time.UnixMilli(e.Time), e.Operation, e.Outcome, e.Tenant, e.Account, e.Key, e.Subject, e.Actor,
			e.Node, string(operation.Kind), operation.Words,
		}
	}
	if t.Format == "json" || len(rows) == 0 {
		return nil
	}
	return t.Print(rows)
}

func newLogFollowCommand(o *connection) *cobra.Command {
	var q wire.LogStreamQuery
	var count int
	var checkpoints bool
	c := &cobra.Command{
		Use:   "follow",
		Short: "Print entries as they are logged, until Ctrl-C",
		Long: `Prints each new entry, one JSON object per line: the exact text that was hashed. If a node fails, it
continues with another one, and no entry is missed or printed twice.`,
		Example: "  strongroom log follow | jq 'select(.outcome != \"accepted\")'",
		RunE: func(c *cobra.Command, _ []string) error {
			cluster, _, err := o.connect()
			if err != nil {
				return err
			}
			defer cluster.Close()
			from := int64(-1)
			if q.From != nil {
				from = *q.From
			}
			raw := *o.Terminal
			raw.Format = "json"
			left := count
			err = cluster.FollowLog(c.Context(), from, func(e client.LogEvent) error {
				if e.Entry == nil {
					if origin, rest, _ := strings.Cut(string(e.Checkpoint), "\n"); checkpoints {
						size, _, _ := strings.Cut(rest, "\n")
						o.Say("signed: %s, size %s", term.Quote(origin), term.Quote(size))
					}
					return nil
				}
				if err := printEntries(&raw, []string{string(e.Entry)}); err != nil {
					return err
				}
				if left--; left == 0 {
					return errCountReached
				}
				return nil
			})
			if errors.Is(err, errCountReached) || c.Context().Err() != nil {
				return nil
			}
			return err
		},
	}
	addFieldFlags(c, &q)
	c.Flags().IntVar(&count, "count", 0, "Stop after this many entries; 0 for no limit")
	c.Flags().BoolVar(&checkpoints, "checkpoints", false, "Say on stderr how far the log is signed")
	return c
}

var errCountReached = errors.New("stopped following the log, because the requested number of entries was printed")

func newLogProofCommand(o *connection) *cobra.Command {
	var r wire.LogProofQuery
	var out string
	return addOutFlag(addFieldFlags(&cobra.Command{
		Use:   "proof --entry N | --request ID",
		Short: "Prove that an entry is in the log",
		Long: `Writes a C2SP tlog-proof: the entry, its inclusion proof and a signed checkpoint. Anyone can check it
offline with strongroom audit receipt. If a request used several keys, it has several entries, and this is the proof
of the first.`,
		Example: "  strongroom log proof --entry 4711 --out proof",
		PreRunE: func(c *cobra.Command, _ []string) error {
			if (r.Entry == nil) == (r.Request == "") {
				return usageError(c, errors.New("give --entry or --request"))
			}
			return nil
		},
		RunE: o.runRequest(func(q request) (any, error) {
			proof, err := q.GetLogProof(q.ctx, r)
			return fileAnswer{out, proof}, err
		}),
	}, &r), &out)
}

func newLogRequestIDCommand(o *connection) *cobra.Command {
	var actor, key string
	c := &cobra.Command{
		Use:   "request-id --actor SPIFFE-ID --key KEY",
		Short: "Compute the id of a request from its Idempotency-Key",
		Long: `The id is a hash of the client's identity and the Idempotency-Key. It finds entries about an account
with --request-of, and other entries with --request.`,
		Example: `  strongroom log request-id --actor spiffe://strongroom.example/auditor/jo --key 8e03978e`,
		RunE: func(c *cobra.Command, _ []string) error {
			if actor == "" || key == "" {
				return usageError(c, errors.New("--actor and --key can't be empty"))
			}
			id := audit.RequestID(actor, key)
			_, err := fmt.Fprintln(o.Out, hex.EncodeToString(id[:]))
			return err
		},
	}
	c.Flags().StringVar(&actor, "actor", "", "SPIFFE ID of the client that sent the request")
	c.Flags().StringVar(&key, "key", "", "Idempotency-Key of the request")
	_ = c.MarkFlagRequired("actor")
	_ = c.MarkFlagRequired("key")
	return c
}

func newLogSetWitnessesCommand(o *connection) *cobra.Command {
	return &cobra.Command{
		Use:   "set-witnesses [KEY=URL...]",
		Short: "Replace the list of witnesses, which cosign the log",
		Long: `Witnesses are run by others, and cosign checkpoints (C2SP tlog-witness). KEY is a public key as C2SP
signed-note writes it, and URL the prefix of the witness's URLs. Without any, no witness is asked. A witness that
doesn't answer blocks nothing.

ML-DSA keys aren't supported. Nodes with a TPM, or with a module without EdDSA, sign with P-256, and witnesses that need
Ed25519 reject that. See witnesses.md.`,
		Example: "  strongroom log set-witnesses " +
			"witness.example/w+a9087eff+BDtqJ7zOtqQtYqOo0CpvDXNlMhV3HeJDpjrASKGLWdop=https://witness.example/w",
		RunE: o.runRequest(func(q request) (any, error) {
			list, witnesses := []wire.LogWitness{}, []audit.Witness{}
			for _, arg := range q.args {
				at := strings.Index(arg, "=http") // a key can end with = itself
				if at < 0 {
					return nil, term.WithExit(term.ExitUsage, fmt.Errorf("%s: must be KEY=URL", arg))
				}
				if _, err := audit.NewVerifier(arg[:at]); err != nil {
					return nil, term.WithExit(term.ExitUsage, fmt.Errorf("the key of %s: %w", arg[at+1:], err))
				}
				list = append(list, wire.LogWitness{Key: arg[:at], URL: arg[at+1:]})
				witnesses = append(witnesses, audit.Witness{VKey: arg[:at], URL: arg[at+1:]})
			}
			o.expectedLines = machine.Changes(map[string]any{}, map[string]any{"witnesses": witnesses})
			return q.PutLogWitnesses(q.ctx, wire.LogWitnesses{Witnesses: list})
		}),
	}
}

func addOutFlag(c *cobra.Command, out *string) *cobra.Command {
	c.Flags().StringVar(out, "out", "", "New file for it (default: stdout)")
	_ = c.MarkFlagFilename("out")
	return c
}

// writeFileAnswer creates the file, or writes to stdout if there is no path. It never replaces a file.
func writeFileAnswer(t *term.Terminal, n fileAnswer) error {
	if n.path == "" {
		_, err := t.Out.Write(n.text)
		return err
	}
	f, err := os.OpenFile(n.path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
	if err != nil {
		return fmt.Errorf("writing a new file: %w", err)
	}
	_, err = f.Write(n.text)
	return errors.Join(err, f.Close())
}
